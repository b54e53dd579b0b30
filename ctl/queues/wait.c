/*
 * wait.c - coordctl queue wait, and queue push --wait. Both go on while the node restarts.
 */
#include "ctl/queues/wait.h"

#include <poll.h>
#include <stdio.h>

#include "ctl/queues/message.h"
#include "ctl/table.h"
#include "include/coordfs/queue.h"

#define ROOM_POLL_MS 100u /* the longest pause between two looks at a full queue; arbitrary */

struct wait {
	struct client *client;
	const char *queue;
	uint64_t end_ms;
};

static struct wait wait_of(const struct ctl *ctl, struct client *c, uint64_t timeout_ms)
{
	return (struct wait){c, ctl->operands[0],
		timeout_ms == CTL_UNSET ? UINT64_MAX : ctl_now_ms() + timeout_ms};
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
		const uint64_t left_ms = ctl_left_ms(w->end_ms);
		const uint64_t wait_ms = client_slice(w->client, MIN(left_ms, max_ms));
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

/* What has become of the messages. */
struct fates {
	unsigned long long left, died, removed, unknown;
};

static void tell(const char *queue, unsigned long long n, const char *one, const char *many,
	const char *rest)
{
	if (n > 0) {
		(void)fprintf(
			stderr, "coordctl: %s: %llu %s%s\n", queue, n, n == 1 ? one : many, rest);
	}
}

/* Returns the exit status. */
static int report(const struct ctl *ctl, const struct fates *f)
{
	const char *queue = ctl->operands[0];

	if (ctl->json) {
		(void)printf("{\"left\":%llu,\"died\":%llu", f->left, f->died);
		if (f->removed + f->unknown > 0) {
			(void)printf(",\"removed\":%llu,\"unknown\":%llu", f->removed, f->unknown);
		}
		(void)puts("}");
	} else if (f->left > 0) {
		(void)fprintf(stderr, "coordctl: %s: %s%llu %s not done yet\n", queue,
			ctl->wait && f->left > 1 ? "up to " : "", f->left,
			f->left == 1 ? "message is" : "messages are");
	} else {
		tell(queue, f->died, "message has", "messages have",
			" died: see 'coordctl queue dead'");
	}
	tell(queue, f->removed, "message was", "messages were", " removed or purged, and not done");
	tell(queue, f->unknown, "message is", "messages are",
		" gone, perhaps without being done: the queue's record of removals does not go "
		"back so far");
	if (f->left > 0) {
		return CTL_OVERTIME;
	}
	return f->died > 0 ? CTL_NO : f->removed + f->unknown > 0 ? CTL_FAILED : CTL_OK;
}

/* --- for a queue ----------------------------------------------------------------------- */

static uint64_t growth(const struct answer *a, const char *field, uint64_t before)
{
	return MAX(answer_u64(a, field), before) - before;
}

int ctl_queue_wait(const struct ctl *ctl)
{
	const struct wait w = wait_of(ctl, client_new(ctl->socket), ctl->timeout_ms);
	struct answer a = message_ask(w.client, "/queue/wait", message_queue(w.queue), w.queue);
	const uint64_t died = answer_u64(&a, "died");
	const uint64_t removed =
		cJSON_HasObjectItem(a.json, "removed") ? answer_u64(&a, "removed") : UINT64_MAX;
	int status;

	tell(w.queue, (unsigned long long)ctl_number(a.json, "dead"), "message has",
		"messages have",
		" died before this wait, which the exit status does not show: see 'coordctl queue "
		"dead'");
	while (goes_on(&w, &a)) {
		answer_fini(&a);
		a = ask(&w, NULL, WAIT_MAX_MS);
	}
	tell(w.queue, growth(&a, "removed", removed), "message was", "messages were",
		" removed or purged during this wait, which the exit status does not show");
	status = report(ctl, &(struct fates){answer_u64(&a, "left"), growth(&a, "died", died)});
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

/* For older nodes, on which a dead letter that was removed leaves no trace but the count of deaths.
 * So jobs that are gone are known to be done only if each death since the push still has its dead
 * letter. */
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

/* Asking costs no entry of the log, as a refused push would. */
size_t wait_for_room(
	const struct ctl *ctl, struct client *c, const struct wait_mark *before, uint64_t *left_ms)
{
	const struct wait w = wait_of(ctl, c, *left_ms);
	uint64_t room = 0;

	for (uint64_t pause_ms = 1; room == 0; pause_ms = MIN(2 * pause_ms, ROOM_POLL_MS)) {
		CLEANUP(answer_fini) struct answer a = {0};

		(void)poll(NULL, 0, (int)pause_ms);
		a = ask(&w, NULL, 0);
		expect_same_queue(&w, &a, before->serial);
		if (cJSON_HasObjectItem(a.json, "room")) {
			room = answer_u64(&a, "room");
		} else { /* the limit is gone, or the node is older: try now and then */
			room = answer_u64(&a, "left") == 0 || pause_ms == ROOM_POLL_MS;
		}
		if (room == 0 && ctl_left_ms(w.end_ms) == 0) {
			ctl_fail(CTL_OVERTIME,
				"%s: the queue is still full, so not all messages were pushed",
				w.queue);
		}
	}
	*left_ms = *left_ms == CTL_UNSET ? CTL_UNSET : ctl_left_ms(w.end_ms);
	return room;
}

/* Print why `died` messages of the range are dead letters. These come after the place of its first
 * id, among those of other pushes. If the node does not list them, their count must do. */
static void tell_reasons(const struct wait *w, const struct id_range *range, uint64_t died)
{
	char dead[CORE_NAME_MAX + sizeof CORE_QUEUE_DEAD];

	(void)snprintf(dead, sizeof dead, "%s" CORE_QUEUE_DEAD, w->queue);
	for (uint64_t after = range->first - 1, before = 0;
		died > 0 && after != 0 && after != before;) {
		CLEANUP(answer_fini) struct answer a = {0};
		cJSON *body = message_queue(dead);
		const cJSON *m;

		add_id(body, "after", before = after);
		(void)client_ask(w->client, "/queue/peek", body, CLIENT_PATIENCE_MS, &a);
		cJSON_ArrayForEach(m, cJSON_GetObjectItemCaseSensitive(a.json, "messages"))
		{
			const uint64_t id = strtoull(ctl_text(m, "id"), NULL, 10);
			CLEANUP(freep) char *why = table_text(ctl_text(m, "reason"), true);

			if (id >= range->first && id <= range->last && died > 0) {
				(void)fprintf(stderr, "coordctl: %s: message %s is dead: %s\n",
					w->queue, ctl_text(m, "id"), why);
				died--;
			}
		}
		after = strtoull(ctl_text(a.json, "next"), NULL, 10);
	}
}

int wait_for_pushed(const struct ctl *ctl, struct client *c, const struct wait_mark *before,
	uint64_t left_ms, const struct id_range *ranges, size_t n)
{
	const struct wait w = wait_of(ctl, c, left_ms);
	struct fates f = {0};
	bool untold = false;

	for (const struct id_range *range = ranges; range < ranges + n; range++) {
		struct answer a = {0};

		do {
			answer_fini(&a);
			a = ask(&w, range, WAIT_MAX_MS);
			expect_same_queue(&w, &a, before->serial);
		} while (goes_on(&w, &a));
		tell_reasons(&w, range, answer_u64(&a, "died"));
		f.left += answer_u64(&a, "left");
		f.died += answer_u64(&a, "died");
		f.removed += answer_u64(&a, "removed");
		f.unknown += answer_u64(&a, "unknown");
		untold = untold || !cJSON_HasObjectItem(a.json, "removed");
		answer_fini(&a);
	}
	if (untold && f.left + f.died + f.removed + f.unknown == 0) {
		expect_no_hidden_death(&w, before);
		(void)fprintf(stderr,
			"coordctl: %s: the jobs have ended, but the node is too old to tell "
			"whether one was removed or purged: upgrade it\n",
			w.queue);
	}
	return report(ctl, &f);
}
