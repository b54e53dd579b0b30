/*
 * keeper_name.h - the name of the process below which coordctl runs a command (ctl/run/run.h).
 * coordd finds the command by it (fs/proc/command.h).
 */
#ifndef COORDFS_COMMON_KEEPER_NAME_H
#define COORDFS_COMMON_KEEPER_NAME_H

#define KEEPER_NAME "coordfs-keeper"

#endif
