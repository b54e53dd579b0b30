/*
 * options_file.h - options of coordd in a file: /etc/coordfs/options.
 *
 * The file has the form of systemd's EnvironmentFile, and the options are the words of the variable
 * COORDD_OPTIONS. Quotes and backslashes group words and continue lines, and `export` is ignored. A
 * line that begins with an option needs no variable.
 */
#ifndef COORDFS_DAEMON_CONFIG_OPTIONS_FILE_H
#define COORDFS_DAEMON_CONFIG_OPTIONS_FILE_H

#include <stddef.h>

#include "common/paths.h"

struct option_word {
	char *text;    /* owned */
	unsigned line; /* of the file; 0: from elsewhere */
};

struct option_words {
	struct option_word *at; /* owned */
	size_t n;
};

void option_words_add(struct option_words *words, const char *text, unsigned line);
void option_words_fini(struct option_words *words);

/* Append the options in the file to `words`. If the file has none, they come from COORDD_OPTIONS in
 * the environment, as a drop-in of the unit may set it. Only the two files above may be missing.
 * `unused` gets the name and the line of each other variable, and "" with the first line of options
 * that a later assignment has replaced. Returns 0 or a negative errno, with one sentence in `err`.
 */
int options_file_read(const char *path, struct option_words *words, struct option_words *unused,
	char *err, size_t err_size);

#endif
