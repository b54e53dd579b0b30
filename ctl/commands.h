/*
 * commands.h - the table of commands, and the help that is made from it.
 */
#ifndef COORDFS_CTL_COMMANDS_H
#define COORDFS_CTL_COMMANDS_H

#include "ctl/ctl.h"

struct command {
	const char *name; /* "lock run" */
	const char *args;
	const char *does;
	const char *options; /* a line for each; NULL: none */
	int (*run)(const struct ctl *ctl, int argc, char **argv);
	bool offline; /* works without a node */
};

/* Find the command that `words`, which end with NULL, begin with. *ret_words: how many words its
 * name has. NULL: there is none; *ret_words is 1 if the first word begins names of commands. */
const struct command *command_find(char **words, int *ret_words);
/* Print the help of all commands, or of those whose names begin with this word. */
void commands_help(const char *word);
void command_help(const struct command *c);

#endif
