/*
 * roles.c - reads the role at the start of a line of a token file.
 */
#include "common/roles.h"

#include <stdbool.h>
#include <strings.h>

#include "include/coordfs/util.h"
#include "common/textfile.h"

static const char *const roles[ROLES] = {"none", "read", "work", "admin"};

const char *role_name(enum api_role role)
{
	return roles[role];
}

enum api_role role_of_line(const char *line, const char **ret_token)
{
	size_t word = strcspn(line, TEXTFILE_BLANKS);

	*ret_token = line;
	for (enum api_role role = ROLE_READ; role < ROLES; role++) {
		if (line[word] != '\0' && strlen(roles[role]) == word &&
			strncasecmp(line, roles[role], word) == 0) {
			*ret_token = line + word + strspn(line + word, TEXTFILE_BLANKS);
			return role;
		}
	}
	return ROLE_NONE;
}

int credentials_first_token(const char *file, char **ret_token, char *err, size_t err_size)
{
	CLEANUP(textfile_fini) struct textfile f = {"token", file, err, err_size};
	const char *line, *token;
	int rc = textfile_read(&f, 0);
	bool has_role;

	if (rc < 0) {
		return rc;
	}
	line = textfile_line(&f);
	if (line == NULL) {
		return textfile_refuse_empty(&f);
	}
	has_role = role_of_line(line, &token) != ROLE_NONE; /* the node knows it, and the rules */
	*ret_token = xstrdup(token);
	if (has_role) {
		(*ret_token)[strcspn(token, TEXTFILE_BLANKS)] = '\0';
	}
	return 0;
}
