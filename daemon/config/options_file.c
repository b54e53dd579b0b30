/*
 * options_file.c - splits the lines of the options file into words.
 */
#include "daemon/config/options_file.h"

#include <ctype.h>
#include <errno.h>
#include <stdbool.h>

#include "common/format.h"
#include "common/textfile.h"

#define VARIABLE "COORDD_OPTIONS"
#define NAME_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

struct reader {
	struct textfile file;
	struct option_words *words;
	struct option_words *unused;
	size_t first;   /* of `words`: those before it are not from the file */
	bool found;     /* the file has options, or sets the variable to nothing */
	bool foreign;   /* the value that is being read belongs to another variable */
	bool continued; /* the last line has ended with a backslash */
	char quote;     /* around the whole value, and not closed yet; 0: none */
	unsigned quote_line;
};

void option_words_add(struct option_words *words, const char *text, unsigned line)
{
	words->at = xrealloc(words->at, (words->n + 1) * sizeof *words->at);
	words->at[words->n++] = (struct option_word){xstrdup(text), line};
}

static void drop_from(struct option_words *words, size_t first)
{
	while (words->n > first) {
		free(words->at[--words->n].text);
	}
}

void option_words_fini(struct option_words *words)
{
	drop_from(words, 0);
	free(TAKE(words->at));
}

/* Copy the word at *at to `word`, without its quotes. false: a quote is not closed. */
static bool take_word(struct reader *r, const char **at, char *word)
{
	const char *c = *at;
	char quote = 0;

	for (; *c != '\0' && (quote != 0 || !isblank((unsigned char)*c)); c++) {
		if (*c == r->quote) {
			r->quote = 0;
		} else if (*c == '\\' && c[1] == '\0') {
			r->continued = true;
		} else if (*c == '\\' && c[1] == r->quote) {
			c++; /* an escaped quote groups words within the value */
			quote = (char)(quote == 0 ? *c : 0);
		} else if (*c == '\\') {
			*word++ = *++c;
		} else if (*c == quote || (quote == 0 && (*c == '"' || *c == '\''))) {
			quote = (char)(quote == 0 ? *c : 0);
		} else {
			*word++ = *c;
		}
	}
	*word = '\0';
	*at = c;
	return quote == 0;
}

static bool take_words(struct reader *r, const char *at)
{
	CLEANUP(freep) char *word = xstrdup(at);

	r->continued = false;
	for (;;) {
		at += strspn(at, TEXTFILE_BLANKS);
		if (*at == '\0' || (*at == '#' && r->quote == 0)) {
			return true;
		}
		if (!take_word(r, &at, word)) {
			return r->foreign;
		}
		if (word[0] != '\0' && !r->foreign) {
			option_words_add(r->words, word, r->file.line);
		}
	}
}

/* Read "[export] NAME=", and an opening quote; *at moves behind them. */
static int begin_value(struct reader *r, const char **at)
{
	const char *name = *at;
	const char *value;
	size_t len;

	if (strncmp(name, "export", 6) == 0 && isblank((unsigned char)name[6])) {
		name += 6 + strspn(name + 6, TEXTFILE_BLANKS);
	}
	len = strspn(name, NAME_CHARS);
	value = name + len + strspn(name + len, TEXTFILE_BLANKS);
	if (len == 0 || *value != '=') {
		return textfile_refuse(&r->file, "is neither " VARIABLE "=OPTIONS nor a comment");
	}
	value += 1 + strspn(value + 1, TEXTFILE_BLANKS);
	if (*value == '"' || *value == '\'') {
		r->quote = *value++;
		r->quote_line = r->file.line;
	}
	r->foreign = len != strlen(VARIABLE) || memcmp(name, VARIABLE, len) != 0;
	if (r->foreign && strncmp(value, "--", 2) == 0) {
		return textfile_refuse(
			&r->file, "has options in %.*s: only " VARIABLE " counts", (int)len, name);
	}
	if (r->foreign) {
		CLEANUP(freep) char *copy = xstrdup(name);

		copy[len] = '\0';
		option_words_add(r->unused, copy, r->file.line);
	} else if (r->words->n > r->first) {
		option_words_add(r->unused, "", r->words->at[r->first].line);
		drop_from(r->words, r->first); /* the last assignment counts, as in a shell */
	}
	*at = value;
	return 0;
}

static int take_line(struct reader *r, const char *line)
{
	if (r->quote == 0 && !r->continued) {
		int rc;

		if (line[0] == '#' || line[0] == ';') {
			return 0;
		}
		r->foreign = false;
		rc = line[0] == '-' ? 0 : begin_value(r, &line);
		if (rc < 0) {
			return rc;
		}
		r->found = r->found || !r->foreign;
	}
	return take_words(r, line) ? 0 : textfile_refuse(&r->file, "has a quote without its end");
}

int options_file_read(const char *path, struct option_words *words, struct option_words *unused,
	char *err, size_t err_size)
{
	struct reader r = {
		.file = {"options", path, err, err_size}, .words = words, .unused = unused};
	const char *inherited = getenv(VARIABLE);
	const char *line;
	int rc = textfile_read(&r.file, 0);

	r.first = words->n;
	r.found =
		strcmp(path, CLIENT_OPTIONS_FILE) == 0; /* the variable stands for the other file */
	if (rc == -ENOENT && (r.found || strcmp(path, OPTIONS_FILE) == 0)) {
		rc = 0;
	}
	while (rc == 0 && (line = textfile_line(&r.file)) != NULL) {
		rc = take_line(&r, line);
	}
	if (rc == 0 && r.quote != 0) {
		r.file.line = r.quote_line;
		rc = textfile_refuse(&r.file, "has a quote without its end");
	}
	textfile_fini(&r.file);
	if (rc == 0 && !r.found && inherited != NULL &&
		!take_words(&(struct reader){.words = words}, inherited)) {
		rc = fail_with(-EINVAL, err, err_size, VARIABLE " has a quote without its end");
	}
	return rc;
}
