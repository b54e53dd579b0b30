/*
 * url_credentials.h - the only reader of --token-file and --ca.
 *
 * A pipe is read once, and replaced by a copy in memory, which serves all later connections and the
 * commands that coordctl runs.
 *
 * A lease ends with the token that has renewed it last. So a new token must be in use before the
 * old one is refused, and a file is read again each second. While the nodes refuse the file's
 * token, the last accepted one stands in, as it does while the file cannot be read. The user is
 * told of that once. Any thread may call these functions.
 */
#ifndef COORDFS_CTL_HTTP_URL_CREDENTIALS_H
#define COORDFS_CTL_HTTP_URL_CREDENTIALS_H

#include <stdbool.h>

/* Read the pipes, and put paths into the environment that work from any directory. Call this before
 * any thread or child starts. A second call does nothing. */
void url_credentials_open(void);

/* The files as the user has named them, for messages; NULL: none. */
const char *url_authority_name(void);
const char *url_token_name(void);

/* The file for libcurl; NULL: none. */
const char *url_authority(void);

enum token_standing {
	TOKEN_UNTRIED,   /* no node has accepted any token of this process */
	TOKEN_SUCCESSOR, /* another token was accepted last */
	TOKEN_ACCEPTED,
};

/* The token for the next request, which the caller frees; NULL: no file is named. Ends the process
 * if the file has never been readable. */
char *url_token(void);
enum token_standing url_token_standing(const char *token);
void url_token_accepted(const char *token);
/* Read the file again. Returns whether there is another token to try. `is_unknown`: the node lacks
 * the token. If another node has accepted it, the token before it then stands in. */
bool url_token_refused(const char *token, bool is_unknown);

#endif
