/*
 * messages.h - keeps a stalled reader of standard error from holding up the service.
 */
#ifndef COORDFS_CTL_CRON_MESSAGES_H
#define COORDFS_CTL_CRON_MESSAGES_H

/* From now on, this process and its forks drop a message that finds no room within a second. This
 * replaces stdio's `stderr`, so it covers the messages of shared code, but not those of commands.
 */
void cron_drop_stalled_messages(void);

#endif
