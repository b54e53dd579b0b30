/*
 * mail.h - mail to the MAILTO of a job, by sendmail(8).
 */
#ifndef COORDFS_CTL_CRON_MAIL_H
#define COORDFS_CTL_CRON_MAIL_H

#include "ctl/cron/service.h"

/* Has the job a MAILTO, and this machine a sendmail? */
bool mail_is_possible(const struct crontab *tab, const struct cron_job *job);
/* Say so if a job has the first but not the second. */
void mail_check(const struct crontab *tab);

/* A file with the head of a mail, to which the body is appended; -1: there is no mail. */
int mail_begin(const struct cron_service *v, const struct cron_job *job, const char *subject);
/* Sends and closes it. false: a message has said that this has failed. Ends the process
 * if a signal has asked for that. */
bool mail_send(const struct cron_job *job, int mail);

#endif
