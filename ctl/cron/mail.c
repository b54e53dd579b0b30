/*
 * mail.c - see mail.h.
 */
#include "ctl/cron/mail.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "ctl/run/signals.h"

#define SEND_MAX_MS 60000u    /* arbitrary */
#define SMALL_BYTES (1 << 20) /* above a job's log, which must get out when the disk is full */

static bool find_sendmail(char ret_file[PATH_MAX])
{
	static const char *const places[] = {"/usr/sbin/sendmail", "/usr/lib/sendmail"};

	if (run_find("sendmail", ret_file)) {
		return true;
	}
	for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
		if (access(places[i], X_OK) == 0) {
			(void)snprintf(ret_file, PATH_MAX, "%s", places[i]);
			return true;
		}
	}
	return false;
}

static bool is_wanted(const struct crontab *tab, const struct cron_job *job)
{
	return crontab_variable(tab, job, "MAILTO")[0] != '\0';
}

bool mail_is_possible(const struct crontab *tab, const struct cron_job *job)
{
	char file[PATH_MAX];

	return is_wanted(tab, job) && find_sendmail(file);
}

void mail_check(const struct crontab *tab)
{
	size_t i = 0;

	while (i < tab->n_jobs && !is_wanted(tab, &tab->jobs[i])) {
		i++;
	}
	if (i < tab->n_jobs && !mail_is_possible(tab, &tab->jobs[i])) {
		(void)fprintf(stderr,
			"coordctl: warning: MAILTO has no effect, as this machine has no "
			"sendmail: install one, or set CRON_NOTIFY\n");
	}
}

/* The output of a job may be large, so memory is only for systems without a place for it. */
static int new_file(void)
{
	const char *dir = getenv("TMPDIR");
	const int fd = open(dir != NULL ? dir : "/tmp", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

	return fd >= 0 ? fd : run_input("", 0, false);
}

int mail_new_body(const struct crontab *tab, const struct cron_job *job)
{
	return mail_is_possible(tab, job) ? new_file() : -1;
}

/* Neither a value of the crontab nor a name has a line end. false: see errno. */
static bool compose(int mail, const struct crontab *tab, const struct cron_job *job,
	const char *subject, int body)
{
	const char *from = crontab_variable(tab, job, "MAILFROM");
	const off_t size = lseek(body, 0, SEEK_END);
	off_t at = 0;

	if ((from[0] != '\0' && dprintf(mail, "From: %s\n", from) < 0) ||
		dprintf(mail,
			"To: %s\nSubject: Cron job %s %s\nAuto-Submitted: auto-generated\n"
			"MIME-Version: 1.0\nContent-Type: text/plain; charset=UTF-8\n"
			"Content-Transfer-Encoding: 8bit\n\n",
			crontab_variable(tab, job, "MAILTO"), job->is.name, subject) < 0) {
		return false;
	}
	while (at < size && sendfile(mail, body, &at, (size_t)(size - at)) > 0) {
	}
	return at == size;
}

static bool run_sendmail(const struct cron_job *job, int mail)
{
	char file[PATH_MAX] = "sendmail", keep_dots[] = "-i", read_recipients[] = "-t";
	struct run_end end;

	(void)find_sendmail(file); /* otherwise it cannot be started */
	(void)lseek(mail, 0, SEEK_SET);
	end = run_command(&(struct run){.argv = (char *[]){file, keep_dots, read_recipients, NULL},
		.input = mail,
		.max_time_ms = SEND_MAX_MS});
	(void)close(mail); /* it has no name */
	signals_resume();
	if (end.outcome != RUN_EXITED || end.status != 0 || end.stop_signal != 0) {
		cron_say(job->is.name, "sendmail has failed with status %d", end.status);
		return false;
	}
	return true;
}

bool mail_send(const struct crontab *tab, const struct cron_job *job, const char *subject, int body)
{
	const int mail =
		lseek(body, 0, SEEK_END) <= SMALL_BYTES ? run_input("", 0, false) : new_file();
	const bool is_whole = compose(mail, tab, job, subject, body);

	if (!is_whole) {
		cron_say(job->is.name, "no mail can be written: %m");
		(void)close(mail); /* it is given up */
	}
	(void)close(body); /* it has no name */
	return is_whole && run_sendmail(job, mail);
}
