/*
 * terminal.h - job control for a command that runs in a process group of its own.
 *
 * The command gets the terminal at the start if coordctl's group is in the foreground, and standard
 * input and output are terminals. In a pipeline another program, such as less(1), may need the
 * terminal; the command then gets it when it asks, which stops the command. The terminal sends its
 * signals to the foreground group, so coordctl passes the foreground to the command, and takes it
 * back when the command ends.
 */
#ifndef COORDFS_CTL_RUN_TERMINAL_H
#define COORDFS_CTL_RUN_TERMINAL_H

#include <stdbool.h>
#include <sys/types.h>

struct terminal {
	int fd;        /* of /dev/tty; -1: no terminal */
	bool in_front; /* the command's group is in the foreground */
};

/* `offer` false: the command gets the terminal only when it asks. */
void terminal_open(struct terminal *t, bool offer);
/* In the process of the command, which leads its group by now. */
void terminal_enter(const struct terminal *t);
/* The command's group was stopped by `sig`, but not coordctl's. Returns when both go on. */
void terminal_on_stopped(struct terminal *t, pid_t group, int sig);
/* The same event in a worker of a pool, which has no terminal to give, and which no shell would
 * continue. Kills a command that has asked for the terminal. */
void terminal_refuse(const struct terminal *t, pid_t group, int sig);
/* Take the terminal back from a command that has ended with this status. If Ctrl-C has ended it,
 * the signal is repeated for coordctl's group: a shell script that runs coordctl must receive it
 * too, and see that it has ended coordctl. */
void terminal_close(struct terminal *t, int status);

#endif
