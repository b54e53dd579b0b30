/*
 * main.h - the entry of coordctl, for the two programs that contain it: see coordctl.c.
 */
#ifndef COORDFS_CTL_MAIN_H
#define COORDFS_CTL_MAIN_H

/* With this first argument, coordd acts as coordctl. */
#define CTL_IN_COORDD "--as-coordctl"

_Noreturn void ctl_main(int argc, char **argv);

#endif
