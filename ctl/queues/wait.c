/*
 * wait.c - coordctl queue wait, which goes on while the node restarts.
 */
#include "ctl/queues/wait.h"

#include <stdio.h>

#include "ctl/queues/batch.h"
#include "ctl/queues/message.h"
#include "ctl/queues/resume.h"

struct wait wait_begin(const struct ctl *ctl, struct client *c)
{
	client_end_after(c, ctl->timeout_ms);
	return (struct wait){c, ctl->operands[0], call_in(ctl->timeout_ms)};
}

static void add_id(cJSON *body, const char *field, uint64_t id)
{
	(void)cJSON_AddStringToObject(body, field, quantity_print_plain(QUANTITY_COUNT, id).text);
}

struct answer wait_ask(
	const struct wait *w, const char *path, const struct id_range *range, uint64_t max_ms)
{
	const uint64_t until_ms = call_in(max_ms);
	cJSON *body = message_queue(w->queue);
	struct answer a;

	if (range != NULL) {
		add_id(body, "first_id", range->first);
		add_id(body, "last_id", range->last);
	}
	a = CALL(w->client, path, body, .deadline_ms = CALL_NEVER, .try_ms = CALL_PATIENCE_MS,
		.wait_until_ms = MIN(until_ms, w->end_ms), .persist_until_ms = w->end_ms);
	if (a.status == 404) {
		resume_end(); /* there are no jobs to wait for */
	}
	message_expect_done(w->client, &a, w->queue);
	return a;
}

/* A node lists only some of many workers. The jobs of the others count as ours. */
void wait_count_workers(
	const struct wait *w, const struct id_ranges *ids, struct meter_counts *counts)
{
	CLEANUP(answer_fini) struct answer a = {0};
	const cJSON *worker;
	uint64_t listed = 0, others = 0, running;

	a = CALL(w->client, "/queue/workers", message_queue(w->queue),
		.deadline_ms = call_in(WAIT_LOOK_MAX_MS));
	counts->knows_workers = a.status == 200;
	cJSON_ArrayForEach(worker, cJSON_GetObjectItemCaseSensitive(a.json, "workers"))
	{
		const uint64_t id = strtoull(ctl_text(worker, "id"), NULL, 10);

		listed += id != 0;
		others += id != 0 && ids != NULL && !id_ranges_have(ids, id);
	}
	running = MAX(listed, (uint64_t)ctl_number(a.json, "running"));
	counts->running = running - others;
	counts->has_worker = ctl_number(a.json, "total") > 0 || ctl_is(a.json, "expected");
}

static void tell(const char *queue, unsigned long long n, const char *one, const char *many,
	const char *rest)
{
	if (n > 0) {
		(void)fprintf(
			stderr, "coordctl: %s: %llu %s%s\n", queue, n, n == 1 ? one : many, rest);
	}
}

int wait_report(const struct ctl *ctl, const struct fates *f)
{
	const char *queue = ctl->operands[0];

	if (ctl->json && !ctl->results) {
		(void)printf("{\"left\":%llu,\"died\":%llu", f->left, f->died);
		if (f->removed + f->unknown > 0) {
			(void)printf(",\"removed\":%llu,\"unknown\":%llu", f->removed, f->unknown);
		}
		(void)puts("}");
	} else if (f->left > 0) {
		(void)fprintf(stderr, "coordctl: %s: %s%llu %s not done yet\n", queue,
			(ctl->wait || ctl->operands[1] != NULL) && f->left > 1 ? "up to " : "",
			f->left, f->left == 1 ? "message is" : "messages are");
	} else {
		tell(queue, f->died, "message has", "messages have",
			" died: see 'coordctl queue dead'");
	}
	tell(queue, f->removed, "message was", "messages were", " removed or purged, and not done");
	tell(queue, f->unknown, "message is", "messages are",
		" gone, perhaps without being done: the queue's record of removals does not go "
		"back so far, an older backup was restored, or it never had such an id");
	tell(queue, f->incomplete, "result is", "results are", " cut or missing");
	if (f->left > 0) {
		return CTL_OVERTIME;
	}
	if (f->died > 0) {
		return CTL_NO;
	}
	return f->removed + f->unknown + f->incomplete > 0 ? CTL_FAILED : CTL_OK;
}

/* --- for a queue ----------------------------------------------------------------------- */

static uint64_t growth(const struct answer *first, const struct answer *now, const char *field)
{
	const uint64_t before = answer_u64(first, field);

	return cJSON_HasObjectItem(first->json, field)
		       ? MAX(answer_u64(now, field), before) - before
		       : 0;
}

/* The jobs that are done are at least those by which the queue has shrunk. */
static void update_meter(
	struct meter *m, const struct wait *w, const struct answer *first, const struct answer *now)
{
	struct meter_counts counts = {.dead = growth(first, now, "died"),
		.left = answer_u64(now, "left"),
		.paused = ctl_is(now->json, "paused"),
		.knows_workers = true};
	const uint64_t not_done = counts.left + counts.dead + growth(first, now, "removed");

	counts.done = MAX(
		growth(first, now, "done"), MAX(answer_u64(first, "left"), not_done) - not_done);
	if (counts.left > 0) {
		wait_count_workers(w, NULL, &counts);
	}
	meter_update(m, &counts);
}

static int wait_for_queue(const struct ctl *ctl, struct client *c)
{
	const struct wait w = wait_begin(ctl, c);
	CLEANUP(answer_fini)
	struct answer first = message_ask(c, "/queue/wait", message_queue(w.queue), w.queue);
	CLEANUP(answer_fini) struct answer later = {0};
	const struct answer *now = &first;
	struct meter *meter = ctl_is(first.json, "empty") ? NULL : meter_new(w.queue);

	tell(w.queue, (unsigned long long)ctl_number(first.json, "dead"), "message has",
		"messages have",
		" died before this wait, which the exit status does not show: see 'coordctl queue "
		"dead'");
	resume_begin(ctl, NULL, 0);
	for (;; now = &later) {
		if (meter != NULL) {
			update_meter(meter, &w, &first, now);
		}
		if (ctl_is(now->json, "empty") || ctl_left_ms(w.end_ms) == 0) {
			break;
		}
		answer_fini(&later);
		later = wait_ask(&w, "/queue/wait", NULL, meter != NULL ? METER_MS : WAIT_MAX_MS);
	}
	resume_end();
	meter_free(meter);
	tell(w.queue, growth(&first, now, "removed"), "message was", "messages were",
		" removed or purged during this wait, which the exit status does not show");
	return wait_report(
		ctl, &(struct fates){answer_u64(now, "left"), growth(&first, now, "died")});
}

/* --- for some jobs --------------------------------------------------------------------- */

static int wait_for_ids(const struct ctl *ctl, struct client *c)
{
	CLEANUP(id_ranges_fini) struct id_ranges ids = {0};
	struct batch *b;

	id_ranges_read(&ids, ctl->operands + 1);
	b = batch_new(ctl, wait_begin(ctl, c));
	for (size_t i = 0; i < ids.n; i++) {
		batch_add(b, ids.all[i]);
	}
	return batch_finish(b);
}

int ctl_queue_wait(const struct ctl *ctl)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);

	if (ctl->operands[1] != NULL) {
		return wait_for_ids(ctl, c);
	}
	if (ctl->results || ctl->serial != NULL) {
		ctl_usage("%s needs the ids of the jobs, after the name of the queue",
			ctl->results ? "--results" : "--serial");
	}
	return wait_for_queue(ctl, c);
}
