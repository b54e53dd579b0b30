/*
 * meter.c - computes the rate and the time that is left, and draws the line.
 *
 * After each line, the characters that erase it wait in the buffer of stderr. So they go out before
 * the next message, whichever part of coordctl prints that.
 */
#include "ctl/queues/meter.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#include "ctl/ctl.h"
#include "ctl/table.h"

/* These are arbitrary. */
#define SAMPLES 32u        /* of the progress, for the rate */
#define SAMPLE_MS 1000u    /* at least, between two of them */
#define NO_WORKER_MS 2000u /* workers that start with the sender need a moment */
#define READER_MS 10       /* in which the reader of a pipe prints what it has got */

struct sample {
	uint64_t at_ms;
	uint64_t ended;
};

struct meter {
	const char *queue; /* borrowed */
	char line[192];
	uint64_t due_ms;
	struct sample samples[SAMPLES]; /* a ring; each has more jobs than the one before */
	size_t n_samples;               /* so far */
	uint64_t worked_ms;             /* when a worker was last seen, or not needed */
	bool told_no_worker;
	bool output_is_shown; /* standard output is a terminal */
	bool output_is_piped;
};

struct meter *meter_new(const char *queue)
{
	static char buffer[BUFSIZ];
	struct meter m = {.queue = queue, .worked_ms = ctl_now_ms()};
	struct stat out;

	if (!isatty(STDERR_FILENO) || setvbuf(stderr, buffer, _IOLBF, sizeof buffer) != 0) {
		return NULL;
	}
	m.output_is_shown = isatty(STDOUT_FILENO);
	m.output_is_piped = fstat(STDOUT_FILENO, &out) == 0 && S_ISFIFO(out.st_mode);
	return xmemdup(&m, sizeof m);
}

/* --- the terminal ---------------------------------------------------------------------- */

/* A pager, or the prompt of a shell that runs coordctl in the background, reads single keys. The
 * process group would not tell that: timeout(1) in a script leaves the foreground, too. */
static bool is_free(void)
{
	struct termios t;

	return tcgetattr(STDERR_FILENO, &t) == 0 && (t.c_lflag & ICANON) != 0 &&
	       ((t.c_lflag & TOSTOP) == 0 || tcgetpgrp(STDERR_FILENO) == getpgrp());
}

static void draw(const struct meter *m)
{
	struct winsize size = {0};
	int len = (int)strlen(m->line);

	if (ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0) {
		len = MIN(len, size.ws_col - 1); /* a line that wraps cannot be erased */
	}
	if (len > 0 && is_free()) {
		(void)fprintf(stderr, "%.*s", len, m->line);
		(void)fflush(stderr);
		(void)fprintf(stderr, "\r%*s\r", len, "");
	}
}

static bool shares_terminal(const struct meter *m)
{
	return m != NULL && (m->output_is_shown || m->output_is_piped);
}

void meter_hide(struct meter *m)
{
	if (shares_terminal(m)) {
		(void)fflush(stderr);
	}
}

void meter_show(struct meter *m)
{
	if (shares_terminal(m)) {
		(void)poll(NULL, 0, m->output_is_piped ? READER_MS : 0);
		draw(m);
	}
}

void meter_free(struct meter *m)
{
	if (m != NULL && m->line[0] != '\0' && is_free()) {
		(void)fprintf(stderr, "%s\n", m->line);
	}
	free(m);
}

/* --- the text -------------------------------------------------------------------------- */

/* Jobs per second. Only progress makes a sample, so the slower the jobs, the longer the time over
 * which they are counted. */
static double note_progress(struct meter *m, struct sample now)
{
	const struct sample *last = &m->samples[(m->n_samples + SAMPLES - 1) % SAMPLES];
	const struct sample *first;

	if (m->n_samples == 0 ||
		(now.ended > last->ended && now.at_ms >= last->at_ms + SAMPLE_MS)) {
		m->samples[m->n_samples++ % SAMPLES] = now;
	}
	first = &m->samples[m->n_samples > SAMPLES ? m->n_samples % SAMPLES : 0];
	if (now.ended <= first->ended || now.at_ms == first->at_ms) {
		return 0;
	}
	return (double)(now.ended - first->ended) * 1000 / (double)(now.at_ms - first->at_ms);
}

static bool lacks_worker(struct meter *m, const struct meter_counts *c, uint64_t now_ms)
{
	if (!c->knows_workers || c->has_worker || c->paused || c->left == 0) {
		m->worked_ms = now_ms;
	}
	return now_ms >= m->worked_ms + NO_WORKER_MS;
}

static void print_counts(FILE *line, const struct meter_counts *c)
{
	const uint64_t running = MIN(c->running, c->left);

	(void)fprintf(line, "%" PRIu64 " done, ", c->done);
	if (c->knows_workers) {
		(void)fprintf(line, "%" PRIu64 " running, %" PRIu64 " waiting, ", running,
			c->left - running);
	} else {
		(void)fprintf(line, "%" PRIu64 " running or waiting, ", c->left);
	}
	(void)fprintf(line, "%" PRIu64 " dead", c->dead);
}

static void print_rate(FILE *line, double per_s)
{
	if (per_s >= 1) {
		(void)fprintf(line, ", %.*f/s", per_s < 10, per_s);
	} else if (per_s * 60 >= 1) {
		(void)fprintf(line, ", %.1f/m", per_s * 60);
	} else {
		(void)fprintf(line, ", %.1f/h", per_s * 3600);
	}
}

static void print_time_left(FILE *line, double seconds)
{
	const uint64_t s = (uint64_t)MIN(seconds, 1e12) + 1;

	if (s < 60) {
		(void)fprintf(line, ", %" PRIu64 "s left", s);
	} else if (s < 3600) {
		(void)fprintf(line, ", %" PRIu64 "m%02" PRIu64 "s left", s / 60, s % 60);
	} else {
		(void)fprintf(line, ", %" PRIu64 "h%02" PRIu64 "m left", s / 3600, s / 60 % 60);
	}
}

static void tell_no_worker(const struct meter *m)
{
	CLEANUP(freep) char *name = table_text(m->queue, true);

	(void)fprintf(stderr,
		"coordctl: %s: the queue has no worker: start one with 'coordctl queue run'\n",
		name);
}

bool meter_is_due(const struct meter *m)
{
	return m != NULL && ctl_now_ms() >= m->due_ms;
}

void meter_update(struct meter *m, const struct meter_counts *counts)
{
	const uint64_t now_ms = ctl_now_ms();
	double per_s;
	bool no_worker;
	FILE *line;

	if (m == NULL) {
		return;
	}
	if (counts->left > 0 &&
		(counts->paused || (counts->knows_workers && !counts->has_worker))) {
		m->n_samples = 0; /* this time says nothing about the rate */
	}
	per_s = note_progress(m, (struct sample){now_ms, counts->done + counts->dead});
	no_worker = lacks_worker(m, counts, now_ms);
	line = fmemopen(m->line, sizeof m->line, "w");
	NEED_MEMORY(line != NULL);
	print_counts(line, counts);
	if (no_worker) {
		(void)fputs(", no worker", line);
	} else if (counts->paused && counts->left > 0) {
		(void)fputs(", paused", line);
	} else if (per_s > 0) {
		print_rate(line, per_s);
		if (counts->left > 0) {
			print_time_left(line, (double)counts->left / per_s);
		}
	}
	(void)fclose(line); /* the text fits */
	if (no_worker && !m->told_no_worker) {
		tell_no_worker(m);
	}
	m->told_no_worker = no_worker;
	m->due_ms = now_ms + METER_MS;
	draw(m);
}

void meter_update_sent(struct meter *m, uint64_t sent, uint64_t total)
{
	if (m == NULL) {
		return;
	}
	m->due_ms = ctl_now_ms() + METER_MS;
	(void)snprintf(
		m->line, sizeof m->line, "%" PRIu64 " of %" PRIu64 " jobs sent", sent, total);
	draw(m);
}
