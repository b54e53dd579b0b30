/*
 * credentials.c - see credentials.h.
 */
#include "daemon/config/credentials.h"

#include <errno.h>
#include <stdio.h>

#include "include/coordfs/util.h"
#include "api/httpd/httpd.h"
#include "daemon/net/secret.h"
#include "common/textfile.h"

#define TOKEN_BYTES_MIN 16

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

static bool is_token(const char *text)
{
	return strlen(text) >= TOKEN_BYTES_MIN && strpbrk(text, TEXTFILE_BLANKS) == NULL;
}

/* A token without a role may be a phrase. But one word before a token is a misspelt role. */
static bool is_phrase(const char *line)
{
	const char *second = line + strcspn(line, TEXTFILE_BLANKS);

	return strlen(line) >= TOKEN_BYTES_MIN &&
	       !is_token(second + strspn(second, TEXTFILE_BLANKS));
}

/* The rules of all lines with the same token count together. */
static struct rights *rights_of(
	struct credentials *c, const char *token, enum api_role role, size_t number)
{
	struct limited_token *t;

	for (size_t i = 0; i < c->n_limited; i++) {
		if (strcmp(c->limited[i].text, token) == 0) {
			return &c->limited[i].rights;
		}
	}
	c->limited = xrealloc(c->limited, ++c->n_limited * sizeof *c->limited);
	t = &c->limited[c->n_limited - 1];
	*t = (struct limited_token){.text = xstrdup(token)};
	(void)snprintf(t->name, sizeof t->name, "http-%s-%zu", role_name(role), number);
	return &t->rights;
}

static bool begins_with_token(const char *text)
{
	return strcspn(text, TEXTFILE_BLANKS) >= TOKEN_BYTES_MIN;
}

/* Add "TOKEN RULE...". Returns NULL, or what is wrong with a rule. */
static const char *add_line(
	struct credentials *c, enum api_role role, const char *text, size_t number)
{
	CLEANUP(freep) char *words = xstrdup(text);
	const char *wrong = NULL, *rule;
	char *rest;
	const char *token = strtok_r(words, TEXTFILE_BLANKS, &rest);

	add_token(c, role, token);
	while (wrong == NULL && (rule = strtok_r(NULL, TEXTFILE_BLANKS, &rest)) != NULL) {
		wrong = rights_add(rights_of(c, token, role, number), rule);
	}
	return wrong;
}

static int read_tokens(struct credentials *c, const char *file, char *err, size_t err_size)
{
	CLEANUP(textfile_fini) struct textfile f = {"token", file, err, err_size};
	const char *line, *token;
	int rc = textfile_read(&f, 077);
	size_t n = 0;

	while (rc == 0 && (line = textfile_line(&f)) != NULL) {
		const struct textfile here = f;
		enum api_role role = role_of_line(line, &token);

		if (role != ROLE_NONE && begins_with_token(token)) {
			const char *wrong = add_line(c, role, token, n + 1);

			rc = wrong == NULL ? 0
					   : textfile_refuse(&here,
						     "must be ROLE TOKEN, and then only rules: %s",
						     wrong);
		} else if (role == ROLE_NONE && n == 0 && is_phrase(line) &&
			   textfile_line(&f) == NULL) {
			add_token(c, ROLE_ADMIN, line);
		} else {
			rc = textfile_refuse(&here,
				"must be ROLE TOKEN: read, work or admin, and at least %d "
				"characters. The only line of a file needs no role",
				TOKEN_BYTES_MIN);
		}
		n++;
	}
	return rc == 0 && n == 0 ? textfile_refuse_empty(&f) : rc;
}

static int read_pem(const char *what, const char *file, unsigned closed_to, char **ret_text,
	char *err, size_t err_size)
{
	CLEANUP(textfile_fini) struct textfile f = {what, file, err, err_size};
	int rc = textfile_read(&f, closed_to);

	if (rc == 0) {
		*ret_text = xstrdup(f.rest);
	}
	return rc;
}

static int read_certificate(
	struct credentials *c, const struct credentials_files *files, char *err, size_t err_size)
{
	/* Some systems have a group for programs that may read keys. */
	int rc = read_pem("key", files->key, 007, &c->key, err, err_size);
	const char *wrong;

	if (rc == 0) {
		rc = read_pem("certificate", files->certificate, 0, &c->certificate, err, err_size);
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
	for (size_t i = 0; i < c->n_limited; i++) {
		free(c->limited[i].text);
	}
	free(c->limited);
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

const struct limited_token *credentials_limits(const struct credentials *c, const char *token)
{
	const struct limited_token *found = NULL;

	for (size_t i = 0; i < c->n_limited; i++) {
		found = secret_among(c->limited[i].text, token) ? &c->limited[i] : found;
	}
	return found;
}
