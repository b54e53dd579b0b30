/*
 * title.h - how reports show a job, its command, or a crontab.
 */
#ifndef COORDFS_CTL_CRON_TITLE_H
#define COORDFS_CTL_CRON_TITLE_H

/* What follows the directory's fixed part in a key: NAME or CRONTAB/NAME. Other texts stay. */
const char *cron_name_of_key(const char *key);
/* For the key of a record or a mark: "cron job shop/backup" or "crontab shop on n1", safe for a
 * terminal. The caller frees it. */
char *cron_title(const char *key);
/* A command as plain text, with its quotes as they are. The caller frees it. */
char *cron_one_line(const char *command);

#endif
