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
	uint64_t serial; /* of the queue that a push went to; 0: not known yet */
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

/* Ask until the node answers, and let it wait until `until_ms`. `range`: NULL for the whole queue.
 */
static struct answer ask(const struct wait *w, const struct id_range *range, uint64_t until_ms)
{
	for (;;) {
		const uint64_t wait_ms = MIN(until_ms - MIN(ctl_now_ms(), until_ms), WAIT_MAX_MS);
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
		a = ask(&w, NULL, w.end_ms);
	}
	status = report(ctl, answer_u64(&a, "left"), MAX(answer_u64(&a, "died"), before) - before);
	answer_fini(&a);
	client_free(w.client);
	return status;
}

/* --- for a push ------------------------------------------------------------------------ */

/* Another queue of that name would not have the messages, as if they were done. */
static void check_queue(struct wait *w, const struct answer *a)
{
	const uint64_t serial = strtoull(ctl_text(a->json, "serial"), NULL, 10);

	if (serial == 0) {
		ctl_fail(CTL_FAILED, "--wait needs a newer coordd: run 'coordctl restart'");
	}
	if (w->serial != 0 && serial != w->serial) {
		ctl_fail(CTL_FAILED,
			"%s: the queue was renamed or removed, so the fate of the jobs is unknown",
			w->queue);
	}
	w->serial = serial;
}

int wait_for_pushed(
	const struct ctl *ctl, struct client *c, const struct id_range *ranges, size_t n)
{
	struct wait w = wait_of(ctl, c);
	uint64_t left = 0, died = 0;

	for (const struct id_range *range = ranges; range < ranges + n; range++) {
		struct answer a = {0};

		do {
			answer_fini(&a);
			a = ask(&w, range, w.serial != 0 ? w.end_ms : 0);
			check_queue(&w, &a);
		} while (goes_on(&w, &a));
		left += answer_u64(&a, "left");
		died += answer_u64(&a, "died");
		answer_fini(&a);
	}
	return report(ctl, left, died);
}
