/*
 * main.h - the entry of coordctl, for the two programs that contain it: see coordctl.c.
 */
#ifndef COORDFS_CTL_MAIN_H
#define COORDFS_CTL_MAIN_H

/* With this first argument, coordd acts as coordctl. */
#define CTL_IN_COORDD "--as-coordctl"

/* The commands for which coordctl becomes coordd. */
#define CTL_COORDD_COMMANDS(X)                                                                     \
	X(ctl_init)                                                                                \
	X(ctl_join)                                                                                \
	X(ctl_leave)                                                                               \
	X(ctl_token) X(ctl_secret_rotate) X(ctl_backup) X(ctl_restore) X(ctl_queue_restore)

_Noreturn void ctl_main(int argc, char **argv);

#endif
