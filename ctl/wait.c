/*
 * wait.c - coordctl queue wait, and queue push --wait. Both go on while the node restarts.
 */
#include "ctl/wait.h"

#include <stdio.h>

#include "ctl/message.h"

struct wait {
	struct client *client;
	const char *queue;
	uint64_t end_ms;
};

static struct wait wait_of(const struct ctl *ctl, struct client *c)
{
	return (struct wait){c, ctl->operands[0],
		ctl->timeout_ms == CTL_UNSET ? UINT64_MAX : ctl_now_ms() + ctl->timeout_ms};
}

static void add_id(cJSON *body, const char *field, uint64_t id)
{
	(void)cJSON_AddStringToObject(body, field, quantity_print_plain(QUANTITY_COUNT, id).text);
}

/* Ask until the node answers. `range`: NULL for the whole queue. `max_ms`: how long the node may
 * wait. */
static struct answer ask(const struct wait *w, const struct id_range *range, uint64_t max_ms)
{
	for (;;) {
		const uint64_t wait_ms = MIN(w->end_ms - MIN(ctl_now_ms(), w->end_ms), max_ms);
		cJSON *body = message_queue(w->queue);
		struct answer a = {0};
		int rc;

		(void)cJSON_AddNumberToObject(body, "timeout", (double)wait_ms / 1000);
		if (range != NULL) {
			add_id(body, "first_id", range->first);
			add_id(body, "last_id", range->last);
		}
		rc = client_ask(w->client, "/queue/wait", body, client_limit(wait_ms), &a);
		if ((rc == 0 && a.status != 503) || ctl_now_ms() >= w->end_ms) {
			message_expect_done(w->client, rc, &a, w->queue);
			return a;
		}
		client_pause(w->client, rc, &a);
		answer_fini(&a);
	}
}

static bool goes_on(const struct wait *w, const struct answer *a)
{
	return !ctl_is(a->json, "empty") && ctl_now_ms() < w->end_ms;
}

/* Returns the exit status. */
static int report(const struct ctl *ctl, unsigned long long left, unsigned long long died)
{
	const char *queue = ctl->operands[0];

	if (ctl->json) {
		(void)printf("{\"left\":%llu,\"died\":%llu}\n", left, died);
	} else if (left > 0) {
		(void)fprintf(stderr, "coordctl: %s: %s%llu %s not done yet\n", queue,
			ctl->wait && left > 1 ? "up to " : "", left,
			left == 1 ? "message is" : "messages are");
	} else if (died > 0) {
		(void)fprintf(stderr, "coordctl: %s: %llu %s died: see 'coordctl queue dead'\n",
			queue, died, died == 1 ? "message has" : "messages have");
	}
	return left > 0 ? CTL_OVERTIME : died > 0 ? CTL_NO : CTL_OK;
}

/* --- for a queue ----------------------------------------------------------------------- */

static void warn_of_dead(const char *queue, unsigned long long dead)
{
	if (dead > 0) {
		(void)fprintf(stderr,
			"coordctl: %s: %llu %s died before this wait, which the exit status does "
			"not show: see 'coordctl queue dead'\n",
			queue, dead, dead == 1 ? "message has" : "messages have");
	}
}

int ctl_queue_wait(const struct ctl *ctl)
{
	const struct wait w = wait_of(ctl, client_new(ctl->socket));
	struct answer a = message_ask(w.client, "/queue/wait", message_queue(w.queue), w.queue);
	const uint64_t before = answer_u64(&a, "died");
	int status;

	warn_of_dead(w.queue, (unsigned long long)ctl_number(a.json, "dead"));
	while (goes_on(&w, &a)) {
		answer_fini(&a);
		a = ask(&w, NULL, WAIT_MAX_MS);
	}
	status = report(ctl, answer_u64(&a, "left"), MAX(answer_u64(&a, "died"), before) - before);
	answer_fini(&a);
	client_free(w.client);
	return status;
}

/* --- for a push ------------------------------------------------------------------------ */

static uint64_t serial_in(const struct answer *a)
{
	return strtoull(ctl_text(a->json, "serial"), NULL, 10);
}

static struct wait_mark mark_in(const struct answer *a)
{
	return (struct wait_mark){serial_in(a), answer_u64(a, "died"), answer_u64(a, "dead")};
}

struct wait_mark wait_mark_of(struct client *c, const char *queue)
{
	CLEANUP(answer_fini)
	struct answer a = message_ask(c, "/queue/wait", message_queue(queue), queue);

	if (serial_in(&a) == 0) {
		ctl_fail(CTL_FAILED, "--wait needs a newer coordd: run 'coordctl restart'");
	}
	return mark_in(&a);
}

/* Another queue would not have the messages, as if they were done. */
static void expect_same_queue(const struct wait *w, const struct answer *a, uint64_t serial)
{
	if (serial_in(a) != serial) {
		ctl_fail(CTL_FAILED,
			"%s: the queue was renamed or removed, so the fate of the jobs is unknown",
			w->queue);
	}
}

/* A dead letter that was removed leaves no trace but the count of deaths. So jobs that are gone
 * are known to be done only if each death since the push still has its dead letter. */
static void expect_no_hidden_death(const struct wait *w, const struct wait_mark *before)
{
	CLEANUP(answer_fini) struct answer a = ask(w, NULL, 0);
	const struct wait_mark now = mark_in(&a);

	expect_same_queue(w, &a, before->serial);
	if (now.died > before->died && now.dead < before->dead + (now.died - before->died)) {
		ctl_fail(CTL_FAILED,
			"%s: the jobs have ended, but one may have died: the queue has had a death "
			"meanwhile, and dead letters were removed or requeued",
			w->queue);
	}
}

int wait_for_pushed(const struct ctl *ctl, struct client *c, const struct wait_mark *before,
	const struct id_range *ranges, size_t n)
{
	const struct wait w = wait_of(ctl, c);
	uint64_t left = 0, died = 0;

	for (const struct id_range *range = ranges; range < ranges + n; range++) {
		struct answer a = {0};

		do {
			answer_fini(&a);
			a = ask(&w, range, WAIT_MAX_MS);
			expect_same_queue(&w, &a, before->serial);
		} while (goes_on(&w, &a));
		left += answer_u64(&a, "left");
		died += answer_u64(&a, "died");
		answer_fini(&a);
	}
	if (n > 0 && left == 0 && died == 0) {
		expect_no_hidden_death(&w, before);
	}
	return report(ctl, left, died);
}
