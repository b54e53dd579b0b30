/*
 * witness.h - finds out which signals a command has got from others.
 *
 * systemd signals every process of a service, and a terminal that hangs up signals both coordctl
 * and the command. Many programs take a second SIGTERM or SIGINT as an order to give up their
 * clean-up, so coordctl must not pass on such a signal. But the kernel does not say who else has
 * got a signal.
 *
 * The witness is a cat(1) in the command's process group, which reads a pipe that stays empty. A
 * signal for the whole group or service ends it, and its exit status names the signal. It is
 * another program than coordctl so that `killall coordctl` and the like do not reach it. Without
 * /bin/cat there is no witness, and every signal is passed on.
 *
 * A witness costs as much as a brief command. So a worker keeps one for all its commands, in a
 * group of its own, where it sees the signals for the whole service. A command gets its own witness
 * when it is no longer brief, or asks for the terminal.
 */
#ifndef COORDFS_CTL_RUN_WITNESS_H
#define COORDFS_CTL_RUN_WITNESS_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

/* Initialise with zeros. */
struct witness {
	pid_t pid;              /* 0: none */
	bool broken;            /* cat does not work here */
	int pipe;               /* the witness ends when this is closed */
	uint64_t seen_ms[NSIG]; /* when a witness was last ended by each signal; 0: never */
};

/* Start a witness, unless there is one. `group`: 0 for a new one. */
void witness_start(struct witness *w, pid_t group);
/* The caller has reaped the witness. */
void witness_ended(struct witness *w, int wait_status);
/* Forget a witness that has ended while SIGCHLD was ignored. */
void witness_forget_ended(struct witness *w);
/* End and reap the witness, if there is one. A signal that it has got before is noted. */
void witness_dismiss(struct witness *w);

#endif
