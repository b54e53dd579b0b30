/*
 * resume.c - a signal comes in the midst of a request, so all of the command but the ids is
 * prepared, and the handler only writes.
 *
 * Each request of a push has its own range of ids, and jobs of other senders lie between them. So
 * many ranges cannot be shortened, and go to a file.
 */
#include "ctl/queues/resume.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "ctl/advice.h"
#include "ctl/queues/message.h"

#define RANGES_SHOWN_MAX 3u /* arbitrary */

static const int endings[] = {SIGINT, SIGHUP, SIGTERM};

/* The handler belongs to the process, and so does this. */
static struct {
	char *command;   /* owned: without the ids; NULL: there is no handler */
	char *file;      /* owned: the path for many ids */
	char *from_file; /* owned: the end of the command that reads them there */
	const struct id_ranges *ids;
	bool on_terminal;
	volatile sig_atomic_t pushing, held, interrupted;
	_Atomic size_t pushed, unanswered;
	struct sigaction before[ARRAY_SIZE(endings)];
} resume;

/* --- the handler ----------------------------------------------------------------------- */

static bool put(int fd, const char *text)
{
	return write(fd, text, strlen(text)) == (ssize_t)strlen(text);
}

static bool put_number(int fd, char before, uint64_t n)
{
	char text[24] = "";
	char *at = text + sizeof text - 1;

	do {
		*--at = (char)('0' + n % 10);
	} while ((n /= 10) != 0);
	*--at = before;
	return put(fd, at);
}

static bool put_ids(int fd)
{
	const struct id_ranges *ids = resume.ids;
	bool good = true;

	for (size_t i = ids->at; good && i < ids->n; i++) {
		const struct id_range r = ids->all[i];

		good = put_number(fd, ' ', r.first) &&
		       (r.last == r.first || put_number(fd, '-', r.last));
	}
	return good;
}

static void say(const char *text)
{
	(void)put(STDERR_FILENO, text); /* there is nowhere else to say it */
}

static void say_number(char before, uint64_t n)
{
	(void)put_number(STDERR_FILENO, before, n); /* likewise */
}

static bool save_ids(void)
{
	const int fd = open(resume.file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	const bool written = fd >= 0 && put_ids(fd);

	if (fd >= 0 && (close(fd) < 0 || !written)) {
		(void)unlink(resume.file); /* the ids are printed instead */
		return false;
	}
	return written;
}

static void say_command(void)
{
	const struct id_ranges *ids = resume.ids;

	say("coordctl: the jobs stay in the queue. To wait for them again:\n  ");
	say(resume.command);
	if (ids != NULL && ids->n - ids->at > RANGES_SHOWN_MAX && save_ids()) {
		say(resume.from_file);
	} else if (ids != NULL) {
		(void)put_ids(STDERR_FILENO); /* as in say() */
	}
	say("\n");
}

static void say_pushed(void)
{
	say("coordctl: the push was interrupted. Messages pushed before this:");
	say_number(' ', resume.pushed);
	if (resume.unanswered > 0) {
		say("; the next");
		say_number(' ', resume.unanswered);
		say(" may have been pushed too, or not: 'coordctl queue peek' shows those that "
		    "still wait");
	}
	say("\n");
}

static void on_interrupt(int sig)
{
	if (sig == SIGINT && resume.held && !resume.interrupted) {
		resume.interrupted = true;
		(void)signal(SIGPIPE, SIG_IGN); /* Ctrl-C may end the reader of the results too */
		return;
	}
	say(resume.on_terminal ? "\n" : "");
	if (resume.held) {
		say("coordctl: a result may have been printed in part, and would come again\n");
	}
	if (resume.pushing) {
		say_pushed();
	}
	if (resume.ids == NULL || resume.ids->at < resume.ids->n) {
		say_command();
	}
	(void)signal(sig, SIG_DFL);
	(void)raise(sig); /* a script that runs coordctl must see the signal */
	_exit(128 + sig); /* the first process of a container does not end by it */
}

/* --- the command ----------------------------------------------------------------------- */

static char *command_of(const struct ctl *ctl, uint64_t serial)
{
	char *text = NULL;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	NEED_MEMORY(f != NULL);
	advice_begin(f, ctl);
	(void)fprintf(
		f, "%s queue wait%s", ctl->json ? " --json" : "", ctl->results ? " --results" : "");
	if (serial != 0) {
		(void)fprintf(f, " --serial %" PRIu64, serial);
	}
	advice_operand(f, ctl->operands[0]);
	NEED_MEMORY(fclose(f) == 0);
	return text;
}

static void choose_file(void)
{
	const char *dir = getenv("TMPDIR");
	char id[MESSAGE_LEASE_BYTES];
	size_t len;
	FILE *f = open_memstream(&resume.from_file, &len);

	NEED_MEMORY(f != NULL);
	message_draw_id(id);
	NEED_MEMORY(asprintf(&resume.file, "%s/%.16s.ids",
			    dir != NULL && dir[0] == '/' ? dir : "/var/tmp", id) >= 0);
	(void)fputs(" - <", f);
	advice_word(f, resume.file);
	NEED_MEMORY(fclose(f) == 0);
}

void resume_say(void)
{
	if (resume.ids != NULL && resume.ids->count > 0) {
		(void)fflush(stderr); /* erases the meter's line */
		say_command();
	}
}

void resume_begin(const struct ctl *ctl, const struct id_ranges *ids, uint64_t serial)
{
	const struct sigaction action = {
		.sa_handler = on_interrupt, .sa_flags = SA_NODEFER | SA_RESTART};

	resume.command = command_of(ctl, serial);
	resume.ids = ids;
	resume.on_terminal = isatty(STDERR_FILENO);
	choose_file();
	ctl_at_failure(resume_say);
	for (size_t i = 0; i < ARRAY_SIZE(endings); i++) {
		if (sigaction(endings[i], NULL, &resume.before[i]) == 0 &&
			resume.before[i].sa_handler != SIG_IGN) {
			(void)sigaction(endings[i], &action, NULL); /* the signal is valid */
		}
	}
}

void resume_set_pushing(bool pushing)
{
	resume.pushing = pushing;
}

void resume_set_pushed(size_t pushed, size_t unanswered)
{
	resume.pushed = pushed;
	resume.unanswered = unanswered;
}

void resume_hold(void)
{
	resume.held = true;
}

void resume_release(void)
{
	resume.held = false;
	if (resume.interrupted) {
		on_interrupt(SIGINT);
	}
}

void resume_end(void)
{
	for (size_t i = 0; resume.command != NULL && i < ARRAY_SIZE(endings); i++) {
		(void)sigaction(endings[i], &resume.before[i], NULL);
	}
	ctl_at_failure(NULL);
	free(TAKE(resume.command));
	free(TAKE(resume.file));
	free(TAKE(resume.from_file));
}
