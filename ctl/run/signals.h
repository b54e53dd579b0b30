/*
 * signals.h - what signals do to coordctl itself.
 *
 * While coordctl holds nothing, a signal has its default action. From when it has a lock or a
 * message until it has given that back, signals are deferred, and the supervisor reads them.
 * Signals that the parent had ignored, as nohup(1) does, stay ignored.
 */
#ifndef COORDFS_CTL_RUN_SIGNALS_H
#define COORDFS_CTL_RUN_SIGNALS_H

#include <signal.h>
#include <stdbool.h>

/* Does the signal ask a program to end? */
bool signal_stops(int sig);
/* Handle those of these signals that are not ignored. */
void signals_on_stop(void (*handler)(int sig));

/* If this is the first process of a container: end on signals, for which the kernel has no default
 * action here, and reap orphans. */
void signals_act_as_init(void);

/* SIGUSR1 and SIGUSR2 are for the command: do not end on them while there is none. */
void signals_survive_user(void);

/* For --forward-hup: from now on, SIGHUP asks nothing to end. It is deferred for the command, even
 * if the parent had ignored it, and is dropped while there is no command. */
void signals_forward_hup(void);

/* Block SIGCHLD and the signals that are passed on to commands. May be repeated. */
void signals_defer(void);
/* Let deferred signals take effect, which may end the process. From here on, children that end are
 * reaped at once. */
void signals_resume(void);
/* In a new process that is about to run a command: restore what coordctl has inherited. */
void signals_restore(void);
/* In a new process that is about to run a helper: remove coordctl's handlers, and block nothing. */
void signals_reset(void);

/* If the exit status is that of an end by SIGTERM, SIGINT or SIGHUP, end by that signal. A shell
 * sees no difference, but for systemd only the signal is a clean stop. */
void signals_end_as(int status);

/* A deferred signal that asks coordctl to end; 0: none. It stays pending. */
int signals_pending_stop(void);
/* A signalfd(2) for the deferred signals. */
int signals_open(void);
/* Take the next signal from it; 0: none. */
int signals_read(int fd);

#endif
