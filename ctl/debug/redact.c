/*
 * redact.c - the lists of what a bug report may show, and the filters that use them: see redact.h.
 */
#include "ctl/debug/redact.h"

#include <ctype.h>
#include <stdbool.h>

#include "include/coordfs/util.h"

#define LOWER "abcdefghijklmnopqrstuvwxyz"
#define UPPER "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"

/* In each list, every word stands between spaces. */

/* Fields of reports with names, or with words that coordd has chosen. "command" and "client" are
 * missing on purpose: over HTTP, they have the id of a client or of a lease. */
static const char report_names[] =
	" addr advice commit delegate_host host key kind lease_owner mode name permissions pod "
	"problem rate role state takeover token token_name token_string type unit user version ";
static const char report_sentences[] = " reason text ";

/* Fields of the log with names or sentences. "token" is the name of a token. */
static const char log_fields[] = " addr advice cause connect copies dir effect error fault file "
				 "from host how key kind level listen lock "
				 "mount name needs next only path program queue reason role server "
				 "round_trips_ms settings status step store text to token "
				 "what which why ";

/* Options whose values are shown. Those for a file with a secret are missing on purpose: people
 * give the secret itself by mistake. */
static const char shown_options[] =
	" -o --cache-size --check-every --connect --deadlock --delegation --dir --election-timeout "
	"--heartbeat --http --http-cert --http-names --id --join --listen --log-level "
	"--lost-signal "
	"--mount --options-file --peers --snapshot-log --socket --store-ca --store-cert "
	"--store-inline --store-quota --timeo --ttl --weight --worry-after --writeback ";
static const char options_without_value[] = " --replace --supervise --take-over ";

/* A sentence ends after the first of these. coordd quotes wrong options, Redis quotes the commands
 * that it refuses, and the name of a secret's file may be the secret. */
static const char *const quotations[] = {
	" '", " `", "secret file ", "password file ", "token file ", "key file "};

/* How the lines of coordd, systemd and the C library begin, other than events and assertions. */
static const char *const line_starts[] = {"coordd: ", "coordd-guard: ", "coordd.service: ",
	"coordd@", "out of memory: ", "malloc(): ", "free(): ", "realloc(): ", "double free ",
	"corrupted ", "*** "};

/* --- texts ------------------------------------------------------------------------------------ */

static bool is_listed(const char *list, const char *word, size_t len)
{
	for (const char *at = list + 1; *at != '\0'; at += strcspn(at, " ") + 1) {
		if (strcspn(at, " ") == len && memcmp(at, word, len) == 0) {
			return true;
		}
	}
	return false;
}

static bool begins_with(const char *text, const char *start)
{
	return strncmp(text, start, strlen(start)) == 0;
}

/* The length of the text in double quotes, with them. Without the second quote, that of all. */
static size_t quoted_len(const char *text)
{
	size_t len = 1;

	while (text[len] != '\0' && text[len] != '"') {
		len += text[len] == '\\' && text[len + 1] != '\0' ? 2 : 1;
	}
	return len + (text[len] == '"');
}

/* Masks control characters, as the file may be shown on a terminal. */
static void put_text(FILE *out, const char *text, size_t len)
{
	for (size_t i = 0; i < len; i++) {
		(void)fputc(iscntrl((unsigned char)text[i]) ? '?' : text[i], out);
	}
}

static void put_sentence(FILE *out, const char *text, size_t len)
{
	const char *scheme_end = memmem(text, len, "://", 3);
	size_t shown = len;

	for (size_t i = 0; i < ARRAY_SIZE(quotations); i++) {
		const char *found = memmem(text, len, quotations[i], strlen(quotations[i]));

		if (found != NULL) {
			shown = MIN(shown, (size_t)(found - text) + strlen(quotations[i]));
		}
	}
	if (scheme_end != NULL && memchr(scheme_end, '@', len - (size_t)(scheme_end - text))) {
		shown = MIN(shown, (size_t)(scheme_end - text) + 3); /* a URL with a password */
	}
	put_text(out, text, shown);
	if (shown < len) {
		(void)fputs(REDACTED, out);
	}
}

/* --- reports ---------------------------------------------------------------------------------- */

void redact_report(FILE *out, const char *json)
{
	const char *field = "";
	size_t field_len = 0;

	while (*json != '\0') {
		const size_t len = *json == '"' ? quoted_len(json) : strcspn(json, "\"");

		if (*json == '"' && json[len + strspn(json + len, " \t\r\n")] == ':') {
			field = json + 1;
			field_len = len - 2;
			put_text(out, json, len);
		} else if (*json != '"' || is_listed(report_names, field, field_len)) {
			(void)fwrite(json, 1, len, out);
		} else if (is_listed(report_sentences, field, field_len)) {
			put_sentence(out, json, len - 1);
			(void)fputc('"', out);
		} else {
			(void)fputs("\"" REDACTED "\"", out);
		}
		json += len;
	}
}

/* --- options ---------------------------------------------------------------------------------- */

/* Is the text HOST:PORT[,HOST:PORT...], up to its end or a slash? */
static bool begins_with_servers(const char *text)
{
	do {
		const size_t host_len = *text == '[' ? strspn(text, "[]:.abcdef" DIGITS)
						     : strspn(text, LOWER UPPER DIGITS ".-_");
		const char *colon = memrchr(text, ':', host_len + (text[host_len] == ':'));
		const size_t port_len = colon != NULL ? strspn(colon + 1, DIGITS) : 0;

		if (colon == text || port_len == 0 || port_len > strlen("65535")) {
			return false;
		}
		text = colon + 1 + port_len;
	} while (*text++ == ',');
	return text[-1] == '\0' || text[-1] == '/';
}

/* Shows the scheme, and the servers if the URL has the form that coordd accepts. */
static void put_store(FILE *out, const char *url)
{
	size_t shown = strspn(url, LOWER "+");

	if (!begins_with(url + shown, "://")) {
		(void)fputs(REDACTED, out);
		return;
	}
	shown += strlen("://");
	if (strchr(url, '@') == NULL && begins_with_servers(url + shown)) {
		shown += strcspn(url + shown, "/");
		shown += url[shown] == '/';
	}
	put_text(out, url, shown);
	if (url[shown] != '\0') {
		(void)fputs(REDACTED, out);
	}
}

static void put_value(FILE *out, const char *option, size_t len, const char *value)
{
	(void)fputc(' ', out);
	if (is_listed(shown_options, option, len)) {
		put_sentence(out, value, strlen(value));
	} else if (is_listed(" --store ", option, len)) {
		put_store(out, value);
	} else {
		(void)fputs(REDACTED, out);
	}
}

void redact_options(FILE *out, char *const *words)
{
	while (*words != NULL) {
		const char *word = *words++;
		const size_t len = begins_with(word, "-o") ? 2 : strcspn(word, "=");

		if (word[0] != '-' || strspn(word, LOWER "-") < len) {
			(void)fputs(REDACTED "\n", out);
			continue;
		}
		put_text(out, word, len);
		if (word[len] != '\0') {
			put_value(out, word, len, word + len + (word[len] == '='));
		} else if (*words != NULL && !is_listed(options_without_value, word, len)) {
			put_value(out, word, len, *words++);
		}
		(void)fputc('\n', out);
	}
}

/* --- the log ---------------------------------------------------------------------------------- */

/* The length of "TIME LEVEL EVENT"; 0: the line is no event. */
static size_t event_head_len(const char *line)
{
	int len = 0;

	(void)sscanf(line, "%*[0-9-]T%*[0-9:.]Z %*[A-Z] %*[a-z0-9_.]%n", &len); /* sets `len` */
	return (size_t)len;
}

/* The path of a request that a node has refused is a stranger's text. */
static bool is_shown(const char *event, const char *field, size_t len)
{
	if (begins_with(event, "http.") || begins_with(event, "guest.")) {
		return is_listed(" addr reason ", field, len);
	}
	return is_listed(log_fields, field, len);
}

/* Copies the next word or field of an event, and returns its length. */
static size_t copy_field(FILE *out, const char *event, const char *text)
{
	const size_t name_len = strspn(text, LOWER DIGITS "_");
	const char *value = text + name_len + 1;
	size_t len;

	if (name_len == 0 || text[name_len] != '=') {
		len = MAX(strcspn(text, " "), 1);
		(void)fwrite(text, 1, len, out);
		return len;
	}
	len = *value == '"' ? quoted_len(value) : strcspn(value, " ");
	(void)fwrite(text, 1, name_len + 1, out);
	if (strspn(value, DIGITS "-") >= len || is_shown(event, text, name_len)) {
		(void)fwrite(value, 1, len, out);
		return name_len + 1 + len;
	}
	(void)fputs(REDACTED, out);
	/* Quotes within a sentence are not escaped, so its end is not known. */
	return is_listed(" text ", text, name_len) ? strlen(text) : name_len + 1 + len;
}

static void put_event(FILE *out, const char *line, size_t head_len)
{
	const char *event = (const char *)memrchr(line, ' ', head_len) + 1;
	CLEANUP(freep) char *fields = NULL;
	size_t len;
	FILE *copy = open_memstream(&fields, &len);

	NEED_MEMORY(copy != NULL);
	for (const char *at = line + head_len; *at != '\0';) {
		at += copy_field(copy, event, at);
	}
	NEED_MEMORY(fclose(copy) == 0);
	put_text(out, line, head_len);
	put_sentence(out, fields, len);
}

static bool is_known_line(const char *line)
{
	int len = 0;

	for (size_t i = 0; i < ARRAY_SIZE(line_starts); i++) {
		if (begins_with(line, line_starts[i])) {
			return true;
		}
	}
	(void)sscanf(line, "%*[^: ]:%*[0-9]: %*[^: ]: assertion failed:%n", &len); /* sets `len` */
	return len > 0;
}

void redact_log(FILE *out, const char *log)
{
	CLEANUP(freep) char *copy = xstrdup(log);
	char *rest = NULL;

	for (char *line = strtok_r(copy, "\n", &rest); line != NULL;
		line = strtok_r(NULL, "\n", &rest)) {
		const size_t head_len = event_head_len(line);

		if (head_len > 0) {
			put_event(out, line, head_len);
		} else if (is_known_line(line)) {
			put_sentence(out, line, strlen(line));
		} else {
			(void)fputs(REDACTED, out);
		}
		(void)fputc('\n', out);
	}
}
