/*
 * arguments.h - reads, checks and completes the command line of coordctl, by the table of commands.
 */
#ifndef COORDFS_CTL_ARGUMENTS_H
#define COORDFS_CTL_ARGUMENTS_H

#include "ctl/commands.h"

struct arguments {
	struct cli cli;
	char name[64];                 /* of the command or the group; "": none is named */
	const struct command *command; /* NULL: `name` is no whole command */
	const struct cli_option *own;  /* the last option that is not shared; NULL: none */
	size_t n_operands;
	bool options_ended; /* further words are operands */
	bool has_dashes;    /* "--" has ended the options */
};

/* Read `words`, which end with NULL, into `ctl`; up to --help or --version, if there is one. `a`
 * must be zeroed. Ends the process if there is no such command. false: an option is wrong, see
 * `a->cli.error`. */
bool arguments_read(struct arguments *a, char **words, struct ctl *ctl);
/* Ends the process unless there is a command with the right number of operands. */
void arguments_check(const struct arguments *a, const struct ctl *ctl);
/* Print what the last word may become: see cli.h. */
void arguments_complete(char **words, struct ctl *ctl);

#endif
