/*
 * cli.h - command lines that follow from a table: parsing, errors, help and completion.
 *
 * Words are read as getopt_long(3) reads them: -nw5, --timeout=5, --timeout 5, --time 5. The tables
 * are in options.c for coordd, and in ctl/commands.c for coordctl.
 */
#ifndef COORDFS_COMMON_CLI_H
#define COORDFS_COMMON_CLI_H

#include "include/coordfs/quantity.h"

struct cli_choice {
	const char *name;
	int value;
};

/* A row. Without a name and a letter it is a heading of the help; {0} ends a table. */
struct cli_option {
	const char *name;
	char letter;
	/* What the help calls the value. FILE and DIR complete to paths. NULL: it takes none. */
	const char *value;
	const char *help; /* NULL: the option is not shown */
	struct cli_field {
		size_t offset, size; /* size 0: nothing is stored */
		bool is_text;
	} field;

	struct quantity range;            /* of a number; max 0: the value is no number */
	const struct cli_choice *choices; /* ends with {0}; NULL: the value is no choice */
	const char *otherwise;            /* the default, as it would be typed; NULL: none */
	bool clears;                      /* an option without a value stores 0, and not 1 */
	/* A value in this range, but not in `range`, is refused with `too_far` set; max 0: none. */
	struct quantity wider;
	/* Called with each value that was typed. false: the value "must be `expected`". */
	bool (*take)(void *into, const char *value);
	const char *expected;
	/* This beginning of the name, and longer ones, meant only this option in a release. */
	const char *abbreviation;
};

/* The member of `type` that gets the value: a text, a bool, or an integer of 32 or 64 bits. */
#define CLI_FIELD(type, member)                                                                      \
	{                                                                                            \
		offsetof(type, member), sizeof(((type *)0)->member),                               \
			_Generic(((type *)0)->member, const char *: true, default: false) \
	}

struct cli {
	const struct cli_option *options;
	const struct cli_option *shared; /* further options, never abbreviated; NULL: none */
	void *into;
	char **words;     /* not read yet; ends with NULL */
	bool takes_empty; /* a text may be empty */

	const struct cli_option *last; /* the option that was read last, and its value */
	const char *value;
	char error[1024];
	bool too_far; /* with `error`: see `wider` */
};

/* "-" and "--" are no options. */
bool cli_is_option(const char *word);
/* Store the default of each row. */
void cli_defaults(const struct cli_option *options, void *into);
/* Read the next word, which is an option, and its value. false: see `error`. */
bool cli_read(struct cli *c);
/* After cli_read() has failed: have the words ended where a value was to follow? */
bool cli_lacks_value(const struct cli *c);

void cli_help(const struct cli_option *options);

/*
 * `PROGRAM --complete WORD...` prints what the last word may become, for the scripts in
 * etc/completion/. Each line is one of:
 *   word <tab> WORD <tab> DESCRIPTION
 *   files
 *   command <tab> N      the last N words are the command line of another program
 */

/* Remove the last word from `words`, and return it. */
const char *cli_cut_last(char **words);
/* Offer the word `prefix` + `name`, if it begins with `begun`. */
void cli_offer(const char *begun, const char *prefix, const char *name, const char *description);
/* Offer options, or values of an option. false: `begun` is neither. */
bool cli_complete(const struct cli *c, const char *begun);

#endif
