/*
 * credentials.c - see credentials.h.
 */
#include "daemon/config/credentials.h"

#include <errno.h>
#include <inttypes.h>
#include <nettle/base64.h>
#include <nettle/memops.h>
#include <stdio.h>

#include "common/sha256.h"
#include "common/format.h"
#include "include/coordfs/token.h"
#include "include/coordfs/ranges.h"
#include "include/coordfs/util.h"
#include "api/httpd/httpd.h"
#include "common/textfile.h"

#define TOKEN_BYTES_MIN 16
#define PREFIX_CHARS (sizeof HTTP_TOKEN_PREFIX - 1)

_Static_assert(
	PREFIX_CHARS + (size_t)HTTP_TOKEN_RANDOM_BYTES / 3 * 4 == HTTP_TOKEN_CHARS, "base64");

static void hash_of(const char *text, uint8_t ret_hash[TOKEN_KEY_BYTES])
{
	static const uint8_t purpose[] = "coordfs http token";
	struct sha256_ctx ctx;

	sha256_init(&ctx);
	sha256_update(&ctx, sizeof purpose, purpose);
	sha256_update(&ctx, strlen(text), (const uint8_t *)text);
	sha256_finish(&ctx, ret_hash);
}

static uint64_t id_of(const uint8_t hash[TOKEN_KEY_BYTES])
{
	uint64_t id = 1; /* a bit above the hashed ones: no id is 0 */

	for (size_t k = 0; k < 7; k++) {
		id = id << 8 | hash[k];
	}
	return id;
}

/* The time of the search tells about hashes only, and nothing about the tokens. */
const struct core_token *credentials_find(const struct credentials *c, const char *text)
{
	uint8_t hash[TOKEN_KEY_BYTES];
	const struct core_token *t;

	if (text == NULL || c->n_tokens == 0) {
		return NULL;
	}
	hash_of(text, hash);
	t = core_tokens_search(c->tokens, c->n_tokens, id_of(hash));
	if (t == NULL) {
		t = core_tokens_search(c->tokens, c->n_tokens, id_of(hash) | BEARER_OF_CLUSTER);
	}
	return t != NULL && memeql_sec(t->keys.peer, hash, sizeof hash) ? t : NULL;
}

void http_token_make(const uint8_t random[HTTP_TOKEN_RANDOM_BYTES],
	char ret_text[HTTP_TOKEN_CHARS + 1], struct core_token *ret_record)
{
	struct base64_encode_ctx ctx;

	memcpy(ret_text, HTTP_TOKEN_PREFIX, PREFIX_CHARS);
	base64url_encode_init(&ctx);
	(void)base64_encode_update(&ctx, ret_text + PREFIX_CHARS, HTTP_TOKEN_RANDOM_BYTES, random);
	ret_text[HTTP_TOKEN_CHARS] = '\0';
	hash_of(ret_text, ret_record->keys.peer);
	ret_record->id = id_of(ret_record->keys.peer) | BEARER_OF_CLUSTER;
}

bool http_token_has_form(const char *text)
{
	return text != NULL && strncmp(text, HTTP_TOKEN_PREFIX, PREFIX_CHARS) == 0 &&
	       strlen(text) == HTTP_TOKEN_CHARS;
}

/* All lines with the same token count together. */
static struct core_token *add_token(struct credentials *c, enum api_role role, const char *text)
{
	uint8_t hash[TOKEN_KEY_BYTES];
	struct core_token *t;

	hash_of(text, hash);
	for (size_t i = 0; i < c->n_tokens; i++) {
		if (memcmp(c->tokens[i].keys.peer, hash, sizeof hash) == 0) {
			c->tokens[i].role = MAX(c->tokens[i].role, role);
			return &c->tokens[i];
		}
	}
	c->n_tokens++;
	c->tokens = xrealloc(c->tokens, c->n_tokens * sizeof *c->tokens);
	t = &c->tokens[c->n_tokens - 1];
	*t = (struct core_token){.id = id_of(hash), .http = true, .role = role, .is_unnamed = true};
	memcpy(t->keys.peer, hash, sizeof hash);
	(void)snprintf(t->name, sizeof t->name, "http-%012" PRIx64, t->id & 0xffffffffffff);
	return t;
}

static int by_id(const void *a, const void *b)
{
	const struct core_token *x = a, *y = b;

	return (x->id > y->id) - (x->id < y->id);
}

static void sort_tokens(struct credentials *c)
{
	if (c->n_tokens > 0) {
		qsort(c->tokens, c->n_tokens, sizeof *c->tokens, by_id);
	}
}

struct copying {
	struct credentials *to;
	size_t room; /* of its tokens */
};

static void copy_token(void *arg, const struct core_token *t)
{
	struct copying *c = arg;

	if (c->to->n_tokens == c->room) {
		c->room = 2 * c->room + 1;
		c->to->tokens = xrealloc(c->to->tokens, c->room * sizeof *t);
	}
	c->to->tokens[c->to->n_tokens++] = *t;
}

void credentials_copy_cluster(struct credentials *c, struct core *core, bool with_log)
{
	struct copying copying = {c, c->n_tokens};

	while (c->n_tokens > 0 && bearer_is_of_cluster(c->tokens[c->n_tokens - 1].id)) {
		c->n_tokens--; /* their ids are the largest */
	}
	core_http_tokens_each(core, with_log, copy_token, &copying);
	sort_tokens(c);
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

static bool begins_with_token(const char *text)
{
	return strcspn(text, TEXTFILE_BLANKS) >= TOKEN_BYTES_MIN;
}

/* The words "KEY=NUMBER" behind a token. */
static const struct setting {
	const char *key;
	struct quantity range;
	size_t at; /* of a uint64_t in struct core_token */
	const char *wrong;
} settings[] = {
	{"quota=", RANGE_QUOTA, offsetof(struct core_token, rights.quota),
		"quota= takes a size such as 64M"},
	{"max-ttl=", RANGE_MAX_TTL, offsetof(struct core_token, rights.max_ttl_ms),
		"max-ttl= takes a duration from 500ms to 1h"},
	{"expires=", {QUANTITY_TIME, 1, 10 * LONGEST_MS},
		offsetof(struct core_token, expires_unix_ms),
		"expires= takes a time with its zone, such as 2031-06-30T18:00Z"},
};

/* Add a rule or a setting. Returns NULL, or what is wrong with it. */
static const char *add_word(struct core_token *t, const char *word)
{
	const size_t key_len = strcspn(word, "=:") + 1;
	const char *value = word + key_len;

	if (word[key_len - 1] != '=') {
		return rights_add(&t->rights, word);
	}
	if (strncmp(word, "name=", key_len) == 0) {
		(void)snprintf(t->name, sizeof t->name, "%s", value);
		t->is_unnamed = false;
		return core_token_name_is_valid(value)
			       ? NULL
			       : "name= takes 1 to 63 letters, digits, '.', '_' and '-', with a "
				 "letter or digit first";
	}
	for (const struct setting *s = settings; s < settings + ARRAY_SIZE(settings); s++) {
		if (strncmp(word, s->key, key_len) == 0) {
			uint64_t *to = (uint64_t *)(void *)((char *)t + s->at);

			return quantity_parse(&s->range, value, to, NULL) ? NULL : s->wrong;
		}
	}
	return "the settings are name=, expires=, max-ttl= and quota=";
}

/* A template with an unset variable leaves such a word, which anybody can guess, as the token. */
static bool begins_with_rule_or_setting(const char *text)
{
	CLEANUP(freep) char *word = xstrdup(text);
	struct core_token scratch = {0};

	word[strcspn(word, TEXTFILE_BLANKS)] = '\0';
	return add_word(&scratch, word) == NULL;
}

/* A setting with a wrong value counts too. */
static bool has_rule_or_setting(const char *line)
{
	bool found = false;

	while (!found && *line != '\0') {
		line += strcspn(line, TEXTFILE_BLANKS);
		line += strspn(line, TEXTFILE_BLANKS);
		found = strncmp(line, "name=", strlen("name=")) == 0 ||
			begins_with_rule_or_setting(line);
		for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
			found = found ||
				strncmp(line, settings[i].key, strlen(settings[i].key)) == 0;
		}
	}
	return found;
}

/* Add "TOKEN WORD...". Returns NULL, or what is wrong with a word. */
static const char *add_line(struct credentials *c, enum api_role role, const char *text)
{
	CLEANUP(freep) char *words = xstrdup(text);
	const char *wrong = NULL, *word;
	char *rest;
	struct core_token *t = add_token(c, role, strtok_r(words, TEXTFILE_BLANKS, &rest));

	while (wrong == NULL && (word = strtok_r(NULL, TEXTFILE_BLANKS, &rest)) != NULL) {
		wrong = add_word(t, word);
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

		if (begins_with_rule_or_setting(token)) {
			rc = textfile_refuse(&here, "has a rule or setting in the place of its "
						    "token: write ROLE TOKEN before it");
		} else if (role != ROLE_NONE && begins_with_token(token)) {
			const char *wrong = add_line(c, role, token);

			rc = wrong == NULL
				     ? 0
				     : textfile_refuse(&here,
					       "has a wrong rule or setting after its token: %s",
					       wrong);
		} else if (role == ROLE_NONE && has_rule_or_setting(line)) {
			rc = textfile_refuse(&here, "has a rule or setting, but no role: begin it "
						    "with read, work or admin");
		} else if (role == ROLE_NONE && n == 0 && is_phrase(line) &&
			   textfile_line(&f) == NULL) {
			(void)add_token(c, ROLE_ADMIN, line);
		} else {
			rc = textfile_refuse(&here,
				"is not ROLE TOKEN: give read, work or admin, and at least %d "
				"characters. The only line of a file needs no role",
				TOKEN_BYTES_MIN);
		}
		n++;
	}
	return rc == 0 && n == 0 ? textfile_refuse_empty(&f) : rc;
}

static int read_single_token(struct credentials *c, const char *file, char *err, size_t err_size)
{
	CLEANUP(textfile_fini) struct textfile f = {"token", file, err, err_size};
	const size_t known = c->n_tokens;
	struct core_token *token;
	const char *line;
	int rc = textfile_read(&f, 077);

	if (rc < 0) {
		return rc;
	}
	line = textfile_line(&f);
	if (line == NULL) {
		return textfile_refuse_empty(&f);
	}
	if (!is_token(line) || textfile_line(&f) != NULL) {
		return textfile_refuse(&f,
			"is not valid: give only one line, with a token of at least %d characters "
			"and no role",
			TOKEN_BYTES_MIN);
	}
	token = add_token(c, ROLE_READ, line);
	if (c->n_tokens > known) {
		token->rights.has_rules = true; /* and none, so it reads no value or message */
	}
	return 0;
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
		return fail_with(-EINVAL, err, err_size,
			"%s and %s are not a certificate and its key, in PEM without a password: "
			"%s",
			files->certificate, files->key, wrong);
	}
	return 0;
}

int credentials_read(const struct credentials_files *files, struct credentials *ret_credentials,
	char *err, size_t err_size)
{
	struct credentials c = {0};
	int rc = files->tokens == NULL ? 0 : read_tokens(&c, files->tokens, err, err_size);

	if (rc == 0 && files->metrics_token != NULL) {
		rc = read_single_token(&c, files->metrics_token, err, err_size);
	}
	sort_tokens(&c);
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
	free(c->tokens);
	free(c->certificate);
	free(c->key);
	*c = (struct credentials){0};
}
