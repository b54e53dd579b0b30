/*
 * token_file.h - the HTTP token of this process, which follows the file of --token-file.
 *
 * A lease ends with the token that has renewed it last. So a new token must be in use before the
 * old one is refused, and the file is read again each second. While the nodes refuse the file's
 * token, the last accepted one stands in. Any thread may call these functions.
 */
#ifndef COORDFS_CTL_HTTP_TOKEN_FILE_H
#define COORDFS_CTL_HTTP_TOKEN_FILE_H

#include <stdbool.h>

/* The token for the next request, which the caller frees; NULL: no file is named. Ends the process
 * if the file has never been readable. */
char *token_file_get(void);
void token_file_accepted(const char *token);
/* Read the file again. Returns whether there is another token to try. `is_unknown`: the node lacks
 * the token. If another node has accepted it, the token before it then stands in. */
bool token_file_refused(const char *token, bool is_unknown);

#endif
