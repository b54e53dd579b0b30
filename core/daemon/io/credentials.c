/*
 * credentials.c - see credentials.h.
 */
#include "core/daemon/io/credentials.h"

#include <errno.h>
#include <stdio.h>

#include "coordfs/util.h"
#include "core/daemon/io/httpd/httpd.h"
#include "core/daemon/io/secret.h"
#include "core/daemon/io/start.h"

#define TOKEN_BYTES_MIN 16

static const char *const roles[ROLES] = {"none", "read", "work", "admin"};

const char *role_name(enum api_role role)
{
	return roles[role];
}

static void add_token(struct credentials *c, enum api_role role, const char *token)
{
	char *former = c->tokens[role];
	size_t size = strlen(token) + 1 + (former == NULL ? 0 : strlen(former) + 1);
	char *all = xmalloc(size);

	(void)snprintf(all, size, "%s%s%s", former != NULL ? former : "",
		former != NULL ? "\n" : "", token);
	free(former);
	c->tokens[role] = all;
}

/* The role that a line begins with, if a blank follows. */
static enum api_role role_named(const char *line)
{
	size_t word = strcspn(line, " \t");

	for (enum api_role role = ROLE_READ; role < ROLES; role++) {
		if (line[word] != '\0' && strlen(roles[role]) == word &&
			strncmp(line, roles[role], word) == 0) {
			return role;
		}
	}
	return ROLE_NONE;
}

/* Is the line "ROLE TOKEN"? */
static bool take_line(struct credentials *c, const char *line)
{
	enum api_role role = role_named(line);
	const char *token = line + strcspn(line, " \t");

	token += strspn(token, " \t");
	if (role == ROLE_NONE || strlen(token) < TOKEN_BYTES_MIN || strpbrk(token, " \t") != NULL) {
		return false;
	}
	add_token(c, role, token);
	return true;
}

static int read_tokens(struct credentials *c, const char *file, char *err, size_t err_size)
{
	CLEANUP(freep) char *text = NULL;
	char *save = NULL, *line, *first = NULL;
	int n = 0, strange = 0;
	bool is_single;
	int rc = start_text("token", file, 077, &text, err, err_size);

	if (rc < 0) {
		return rc;
	}
	for (line = strtok_r(text, "\r\n", &save); line != NULL;
		line = strtok_r(NULL, "\r\n", &save)) {
		first = n++ == 0 ? line : first;
		if (!take_line(c, line) && strange == 0) {
			strange = n;
		}
	}
	is_single = n == 1 && role_named(first) == ROLE_NONE; /* the token of an administrator */
	if (is_single && strlen(first) >= TOKEN_BYTES_MIN) {
		add_token(c, ROLE_ADMIN, first);
		return 0;
	}
	if (!is_single && strange > 0) {
		(void)snprintf(err, err_size,
			"line %d of the token file %s must be ROLE TOKEN: read, work or admin, and "
			"at least %d characters",
			strange, file, TOKEN_BYTES_MIN);
		return -EINVAL;
	}
	if (n == 0 || strange > 0) {
		(void)snprintf(err, err_size, "the token in %s must have at least %d bytes", file,
			TOKEN_BYTES_MIN);
		return -EINVAL;
	}
	return 0;
}

static int read_certificate(
	struct credentials *c, const struct credentials_files *files, char *err, size_t err_size)
{
	/* Some systems have a group for programs that may read keys. */
	int rc = start_text("key", files->key, 007, &c->key, err, err_size);
	const char *wrong;

	if (rc == 0) {
		rc = start_text(
			"certificate", files->certificate, 0, &c->certificate, err, err_size);
	}
	if (rc < 0) {
		return rc;
	}
	wrong = httpd_tls_wrong(&(struct httpd_tls){c->certificate, c->key, NULL});
	if (wrong != NULL) {
		(void)snprintf(err, err_size,
			"%s and %s must be a certificate and its key, in PEM without a password: "
			"%s",
			files->certificate, files->key, wrong);
		return -EINVAL;
	}
	return 0;
}

int credentials_read(const struct credentials_files *files, struct credentials *ret_credentials,
	char *err, size_t err_size)
{
	struct credentials c = {0};
	int rc = files->tokens == NULL ? 0 : read_tokens(&c, files->tokens, err, err_size);

	if (rc == 0 && files->certificate != NULL) {
		rc = read_certificate(&c, files, err, err_size);
	}
	if (rc < 0) {
		credentials_fini(&c);
		return rc;
	}
	*ret_credentials = c;
	return 0;
}

void credentials_fini(struct credentials *c)
{
	for (size_t i = 0; i < ROLES; i++) {
		free(c->tokens[i]);
	}
	free(c->certificate);
	free(c->key);
	*c = (struct credentials){0};
}

enum api_role credentials_role(const struct credentials *c, const char *token)
{
	enum api_role found = ROLE_NONE;

	for (enum api_role role = ROLE_READ; role < ROLES; role++) {
		if (c->tokens[role] != NULL && secret_among(c->tokens[role], token)) {
			found = role;
		}
	}
	return found;
}
