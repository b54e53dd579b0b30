/*
 * commands.h - the table of commands and their options, and the help that is made from it.
 */
#ifndef COORDFS_CTL_COMMANDS_H
#define COORDFS_CTL_COMMANDS_H

#include "common/cli.h"
#include "ctl/ctl.h"

/* What the first operand names, for completion. */
enum command_names {
	NAMES_NONE,
	NAMES_LOCK,
	NAMES_QUEUE,
	NAMES_FILE,
	NAMES_MESSAGE, /* a problem, or an event of the log */
};

/* What follows the first operand. */
enum command_rest {
	REST_OPERANDS, /* with options anywhere between them */
	REST_PROGRAM,  /* options, and then the command line of another program */
	REST_MESSAGES, /* no options */
};

struct command {
	const char *name; /* one word or two; NULL ends the table */
	/* For the help, and to count them: from a word that begins with "[" on, they are optional,
	 * and a last word with "..." repeats. */
	const char *operands;
	const char *does;
	int (*run)(const struct ctl *ctl);
	const struct cli_option *options; /* NULL: none */
	enum command_names names;
	enum command_rest rest;
	bool offline;        /* works without a node */
	bool any_name;       /* a single word is the operand, also if it begins with "-" */
	const char *heading; /* of the section of the help that begins with this command; or NULL */
};

extern const struct command commands[];
/* These may stand before the command, or among its own options. */
extern const struct cli_option commands_shared[];

/* Make the options of `queue set` from the table of settings, and mark their values as not given.
 */
void commands_init(struct ctl *ctl);
/* NULL: there is none. */
const struct command *command_find(const char *name);
/* If the name of the command goes on after the words of `group`, return the rest; otherwise NULL.
 * All commands are in the group "". */
const char *command_in_group(const struct command *c, const char *group);
/* Print the help of a command or a group. */
void commands_help(const char *name);

#endif
