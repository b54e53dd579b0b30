/*
 * jobs.c - coordctl queue pause, resume, remove, requeue, purge and skip.
 */
#include <stdio.h>

#include "include/coordfs/queue.h"
#include "ctl/ctl.h"
#include "ctl/queues/id_ranges.h"
#include "ctl/queues/message.h"
#include "ctl/queues/missing.h"

/* --- pause, resume --------------------------------------------------------------------- */

static int set_paused(const struct ctl *ctl, bool paused)
{
	const char *queue = ctl->operands[0];
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	cJSON *body = message_queue(queue);
	struct answer a;

	/* Otherwise a wrong name would make a queue, and the one that was meant would go on. */
	a = message_ask(c, "/queue/wait", message_queue(queue), queue);
	answer_fini(&a);
	(void)cJSON_AddBoolToObject(body, "paused", paused);
	a = message_ask(c, "/queue/set", body, queue);
	if (ctl->json) {
		(void)fputs(a.text, stdout);
	}
	answer_fini(&a);
	return CTL_OK;
}

int ctl_queue_pause(const struct ctl *ctl)
{
	return set_paused(ctl, true);
}

int ctl_queue_resume(const struct ctl *ctl)
{
	return set_paused(ctl, false);
}

/* --- remove, requeue ------------------------------------------------------------------- */

/* Move as many ids as one request takes from `ids` into a body. */
static cJSON *take_ids(const char *queue, struct id_ranges *ids)
{
	cJSON *body = message_queue(queue);
	cJSON *list = cJSON_AddArrayToObject(body, "ids");

	for (size_t i = 0; i < CORE_MOVE_MAX && ids->count > 0; i++) {
		char id[24];

		(void)snprintf(id, sizeof id, "%llu", (unsigned long long)ids->all[ids->at].first);
		(void)cJSON_AddItemToArray(list, cJSON_CreateString(id));
		id_ranges_drop(ids, 1);
	}
	return body;
}

static void check_room(const struct answer *a, const char *queue, uint64_t before)
{
	if (ctl_is(a->json, "full")) {
		if (before > 0) {
			ctl_progress(
				"messages requeued before this: %llu", (unsigned long long)before);
		}
		ctl_fail(CTL_FAILED,
			"%s: the rest stays with the dead letters, because the queue is full: wait "
			"for its workers, or raise --max-depth",
			queue);
	}
}

static void print_count(const struct ctl *ctl, const char *verb, uint64_t count)
{
	if (ctl->json) {
		(void)printf("{\"%s\":%llu}\n", verb, (unsigned long long)count);
	} else {
		(void)printf("%llu message%s\n", (unsigned long long)count, count == 1 ? "" : "s");
	}
}

/* Report the dead letters that a requeue has left where they are. Returns their number. */
static uint64_t tell_kept(const struct answer *a, const char *queue)
{
	const unsigned long long n = (unsigned long long)ctl_number(a->json, "kept");

	if (n > 0) {
		(void)fprintf(stderr,
			"coordctl: %s: the queue has a message with the same key as %llu dead "
			"letter%s: not requeued. Try again when that is done, or use 'coordctl "
			"queue remove'\n",
			queue, n, n == 1 ? "" : "s");
	}
	return n;
}

/* The answer to a requeue says that the queue is full only if no message has moved. */
static _Noreturn void fail_for_the_rest(const char *queue, unsigned long long n, bool requeue)
{
	const char *plural = n == 1 ? "" : "s";

	if (requeue) {
		ctl_fail(CTL_NO,
			"%s: cannot requeue %llu message%s: either the queue is full, or it has no "
			"dead or delayed message with such an id. See 'coordctl queue show'",
			queue, n, plural);
	}
	ctl_fail(CTL_NO, "%s: cannot remove %llu message%s: the queue has no such id", queue, n,
		plural);
}

/* `words`: the queue, and at least one id. */
static int move_some(const struct ctl *ctl, char **words, bool requeue)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(id_ranges_fini) struct id_ranges ids = {0};
	uint64_t count = 0, kept = 0, n;

	id_ranges_read(&ids, words + 1);
	n = ids.count;
	while (ids.count > 0) {
		struct answer a = message_ask(c, requeue ? "/queue/requeue" : "/queue/remove",
			take_ids(words[0], &ids), words[0]);

		count += answer_u64(&a, "count");
		kept += tell_kept(&a, words[0]);
		check_room(&a, words[0], count);
		answer_fini(&a);
	}
	print_count(ctl, requeue ? "requeued" : "removed", count);
	if (count + kept < n) {
		fail_for_the_rest(words[0], n - count - kept, requeue);
	}
	return count == n ? CTL_OK : CTL_NO;
}

int ctl_queue_remove(const struct ctl *ctl)
{
	return move_some(ctl, ctl->operands, false);
}

int ctl_queue_requeue(const struct ctl *ctl)
{
	char **words = ctl->operands;
	CLEANUP(answer_fini) struct answer a = {0};
	struct client *c;
	uint64_t count = 0, kept = 0;

	if (words[1] != NULL) {
		return move_some(ctl, words, true);
	}
	c = client_new(ctl->socket);
	a = CALL(c, "/queue/requeue", message_queue(words[0]), .deadline_ms = CALL_NEVER);
	if (a.status != 404) { /* a queue that does not exist has no dead letters */
		message_expect_done(c, &a, words[0]);
		count = answer_u64(&a, "count");
		kept = tell_kept(&a, words[0]);
		check_room(&a, words[0], count);
	}
	if (count == 0) {
		(void)missing_tell(c, words[0]); /* the status is the same */
	}
	client_free(c);
	print_count(ctl, "requeued", count);
	return count > 0 && kept == 0 ? CTL_OK : CTL_NO;
}

/* --- purge, skip ----------------------------------------------------------------------- */

/* Send a request about the queue, which must succeed. It has no time limit: a long queue takes its
 * time. Returns the "count" of the answer. */
static uint64_t ask(const struct ctl *ctl, const char *path, cJSON *body)
{
	struct client *c = client_new(ctl->socket);
	CLEANUP(answer_fini)
	struct answer a = CALL(c, path, body, .deadline_ms = CALL_NEVER);

	message_expect_done(c, &a, ctl->operands[0]);
	client_free(c);
	return answer_u64(&a, "count");
}

int ctl_queue_purge(const struct ctl *ctl)
{
	const char *only = ctl->only_dead ? "dead" : ctl->only_delayed ? "delayed" : NULL;

	if (ctl->only_dead && ctl->only_delayed) {
		ctl_usage("--dead does not go with --delayed");
	}
	print_count(ctl, "removed",
		ask(ctl, "/queue/purge", body_add(message_queue(ctl->operands[0]), "only", only)));
	return CTL_OK;
}

int ctl_queue_skip(const struct ctl *ctl)
{
	const uint64_t count = ask(ctl, "/queue/skip", message_queue(ctl->operands[0]));

	print_count(ctl, "skipped", count);
	if (count == 0) {
		ctl_fail(CTL_NO,
			"%s: no messages are known to be lost; only all members together can know "
			"that",
			ctl->operands[0]);
	}
	return CTL_OK;
}
