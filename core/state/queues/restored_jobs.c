/*
 * restored_jobs.c - a push of jobs from a backup, each of which has its own key, time or failure.
 *
 * The jobs of one push go to one place: NAME, NAME@delayed or NAME@dead. A delayed job whose time
 * is over waits in NAME@delayed too, until the queue's owner moves it.
 */
#include "core/state/internal.h"

static struct core_bytes bytes_of(ProtobufCBinaryData text)
{
	return (struct core_bytes){text.data, text.len};
}

static bool is_valid(const Wire__RestoredJob *job, bool delayed, bool dead)
{
	return (job->due_unix_ms != 0) == delayed && !(delayed && dead) &&
	       (dead || job->deliveries == 0) && job->key.len <= CORE_KEY_MAX &&
	       job->reason.len <= CORE_REASON_MAX && job->output.len <= CORE_OUTPUT_MAX;
}

bool restored_jobs_are_valid(const Wire__QueuePush *cmd)
{
	const Wire__QueueRestore *w = cmd->restore;
	const bool dead = cmd->name.len > 0 && memchr(cmd->name.data, '@', cmd->name.len) != NULL;

	if (cmd->queue != 0 || w->settings == NULL ||
		w->n_jobs != cmd->n_messages + cmd->n_stored) {
		return false;
	}
	for (size_t i = 0; i < w->n_jobs; i++) {
		if (!is_valid(w->jobs[i], w->jobs[0]->due_unix_ms != 0, dead)) {
			return false;
		}
	}
	return cmd->key.len == 0;
}

static struct label_texts texts_of(const Wire__RestoredJob *job)
{
	struct label_texts texts = {.key = bytes_of(job->key)};

	if (job->deliveries > 0 && job->reason.len > 0) {
		texts.reason = bytes_of(job->reason);
		texts.output = bytes_of(job->output);
		texts.failed_unix_ms = job->failed_unix_ms;
	}
	return texts;
}

uint64_t restored_jobs_add(struct state *s, struct queue *q, const Wire__QueuePush *cmd,
	const struct stored_thing *thing)
{
	const Wire__QueueRestore *w = cmd->restore;
	struct queue_event e = {.kind = QUEUE_PUSHED};

	for (size_t i = 0; i < w->n_jobs; i++) {
		const Wire__RestoredJob *job = w->jobs[i];
		struct queue *place;
		uint64_t id;

		if (label_of_key(q, bytes_of(job->key)) != NULL) {
			continue;
		}
		place = job->due_unix_ms != 0 ? queue_beside(s, q, CORE_QUEUE_DELAYED) : q;
		id = queue_append_pushed(s, place, cmd, thing, i, job->deliveries);
		retry_set(place, &(struct retry){.id = id, .delay_ms = job->due_unix_ms});
		label_change(s, place, id, texts_of(job));
		if (e.n++ == 0) {
			e.queue = place;
			e.id = id;
		}
	}
	if (e.n > 0) {
		removals_widen(s, q, e.id, e.id + e.n - 1);
		queue_tell(s, &e);
	}
	return e.n + (w->n_jobs - e.n) * RESTORED_KEY_TAKEN;
}
