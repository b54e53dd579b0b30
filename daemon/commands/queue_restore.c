/*
 * queue_restore.c - coordctl queue restore: sends one queue of a backup to the running cluster.
 *
 * The whole backup is read and checked before the first request. The log takes each part only once,
 * so a request is repeated after any failure, and so may the whole command be.
 */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base64.h"
#include "common/files.h"
#include "include/coordfs/quantity.h"
#include "include/coordfs/shell_word.h"
#include "core/state/queues/queue.h"
#include "core/state/state.h"
#include "ctl/ctl.h"
#include "ctl/http/client.h"
#include "ctl/queues/meter.h"
#include "daemon/commands/backup.h"
#include "daemon/disk/backup.h"
#include "daemon/disk/backup_backlog.h"
#include "daemon/disk/backup_parts.h"

struct restorer {
	const struct queue *queue; /* borrowed: that of the backup */
	char *word;                /* owned: its name, for messages */
	struct client *client;     /* owned */
	struct meter *meter;       /* owned; or NULL */
	uint64_t total, sent;      /* jobs */
	uint64_t added[PLACES_];
	uint64_t earlier; /* jobs that an earlier restore has added */
	uint64_t key_taken, lost;
};

static struct answer send_part(struct restorer *r, const Wire__RestorePart *part)
{
	const size_t len = wire__restore_part__get_packed_size(part);
	CLEANUP(freep) uint8_t *packed = xmalloc(len);
	CLEANUP(freep) char *text = xcalloc(1, BASE64_LEN(len) + 1);
	struct answer a;

	base64_encode(text, packed, wire__restore_part__pack(part, packed));
	a = CALL(r->client, "/queue/restore",
		body_add(body_with("queue_name", r->queue->name), "part", text));
	client_need_status(r->client, &a);
	if (a.status != 200) {
		ctl_fail(CTL_FAILED, "%s: %s", r->word, answer_message(&a));
	}
	return a;
}

/* --- a queue that exists again --------------------------------------------------------- */

static bool is_listed(const cJSON *list, const char *text)
{
	const cJSON *item;

	cJSON_ArrayForEach(item, list)
	{
		if (cJSON_IsString(item) && strcmp(item->valuestring, text) == 0) {
			return true;
		}
	}
	return false;
}

static void print_option(const struct queue_setting *s, uint64_t value)
{
	(void)fputs(" --", stderr);
	for (const char *c = s->name; *c != '\0'; c++) {
		(void)fputc(*c == '_' ? '-' : *c, stderr);
	}
	if (s->range.type == QUANTITY_FLAG) {
		(void)fputs(value != 0 ? " yes" : " no", stderr);
	} else {
		(void)fprintf(stderr, " %s", quantity_print(s->range.type, value).text);
	}
}

/* `a` is the answer to the first part. */
static void tell_settings(const struct restorer *r, const struct answer *a)
{
	const cJSON *others = cJSON_GetObjectItemCaseSensitive(a->json, "other_settings");
	const struct core_queue_attr *saved = &r->queue->attr;

	if (cJSON_GetArraySize(others) > 0) {
		(void)fprintf(stderr,
			"coordctl: %s: the queue exists, and keeps its settings. For those of the "
			"backup: coordctl queue set",
			r->word);
		for (const struct queue_setting *s = queue_settings;
			s < queue_settings + QUEUE_SETTINGS_N; s++) {
			if (is_listed(others, s->name)) {
				print_option(s, queue_setting_get(s, saved));
			}
		}
		(void)fprintf(stderr, "%s %s\n", r->word[0] == '-' ? " --" : "", r->word);
	}
	if (ctl_is(a->json, "other_rights")) {
		(void)fprintf(stderr,
			"coordctl: %s: the queue exists, and keeps its rights. The backup has the "
			"owner %" PRIu32 ":%" PRIu32 " and the mode %04" PRIo32 "\n",
			r->word, saved->uid, saved->gid, saved->mode);
	}
	if (saved->paused && !is_listed(others, "paused")) {
		(void)fprintf(stderr,
			"coordctl: %s: the queue is paused, as in the backup: 'coordctl queue "
			"resume' ends that\n",
			r->word);
	}
}

/* --- jobs ------------------------------------------------------------------------------ */

static void tell_lost_job(
	const struct restorer *r, enum job_place place, const Wire__LookedMessage *job)
{
	static const char *const kinds[PLACES_] = {"job", "delayed job", "dead letter"};

	(void)fprintf(stderr, "coordctl: %s: Redis has dropped %s %" PRIu64, r->word, kinds[place],
		job->public_id);
	if (job->key.len > 0) {
		CLEANUP(freep) char *key = xcalloc(1, job->key.len + 1);
		CLEANUP(freep) char *word = shell_word(memcpy(key, job->key.data, job->key.len));

		(void)fprintf(stderr, ", with the key %s", word);
	}
	(void)fputc('\n', stderr);
}

/* `ids` are in the order of the part. */
static void tell_lost_jobs(
	const struct restorer *r, const struct backup_part *part, const cJSON *ids)
{
	const cJSON *id = ids != NULL ? ids->child : NULL;

	for (size_t i = 0; i < part->wire->n_jobs && cJSON_IsString(id); i++) {
		if (part->wire->jobs[i]->public_id == strtoull(id->valuestring, NULL, 10)) {
			tell_lost_job(r, part->place, part->wire->jobs[i]);
			id = id->next;
		}
	}
}

static void count_part(struct restorer *r, const struct backup_part *part, const struct answer *a)
{
	const cJSON *ids = cJSON_GetObjectItemCaseSensitive(a->json, "lost");
	const uint64_t added = answer_u64(a, "added"), key_taken = answer_u64(a, "key_taken");
	const uint64_t lost = part->wire->n_jobs - added - key_taken;

	if (ctl_is(a->json, "repeated") && !a->repeated) {
		r->earlier += added;
	} else {
		r->added[part->place] += added;
	}
	r->key_taken += key_taken;
	r->lost += lost;
	r->sent += part->wire->n_jobs;
	if (lost == (uint64_t)cJSON_GetArraySize(ids)) {
		tell_lost_jobs(r, part, ids);
	} else if (lost > 0) { /* Redis has other jobs than it had then */
		(void)fprintf(stderr,
			"coordctl: %s: Redis had dropped %" PRIu64 " of the jobs from %" PRIu64
			" to %" PRIu64 " when an earlier restore added the others\n",
			r->word, lost, part->wire->jobs[0]->public_id,
			part->wire->jobs[part->wire->n_jobs - 1]->public_id);
	}
}

static void show_progress(struct restorer *r)
{
	ctl_progress("%" PRIu64 " of %" PRIu64 " jobs were sent before this. Repeat the command "
		     "within an hour of its start, and no job is added twice",
		r->sent, r->total);
	if (meter_is_due(r->meter)) {
		meter_update_sent(r->meter, r->sent, r->total);
	}
}

/* Returns 0 or -EIO. */
static int send_parts(struct restorer *r, struct backup_parts *parts)
{
	struct backup_part part;
	int rc;

	for (bool first = true; (rc = backup_parts_next(parts, &part)) > 0; first = false) {
		CLEANUP(answer_fini) struct answer a = send_part(r, part.wire);

		if (first) {
			tell_settings(r, &a);
		}
		count_part(r, &part, &a);
		show_progress(r);
	}
	return rc;
}

/* --- the command ----------------------------------------------------------------------- */

static void tell_left_out(const struct restorer *r, uint64_t n, const char *why)
{
	if (n > 0) {
		(void)fprintf(stderr, "coordctl: %s: %" PRIu64 " %s left out, as %s\n", r->word, n,
			n == 1 ? "job is" : "jobs are", why);
	}
}

static void print_result(const struct ctl *ctl, const struct restorer *r)
{
	const uint64_t *added = r->added;

	tell_left_out(r, r->earlier,
		"a restore of the last hour has added the same: "
		"see docs/reference/recovery.md#one-queue");
	tell_left_out(r, r->key_taken, "the queue has a job with the same key");
	tell_left_out(
		r, r->lost, "Redis lacks the bytes: see docs/reference/recovery.md#one-queue");
	if (ctl->json) {
		(void)printf("{\"waiting\":%" PRIu64 ",\"delayed\":%" PRIu64 ",\"dead\":%" PRIu64
			     ",\"earlier\":%" PRIu64 ",\"key_taken\":%" PRIu64 ",\"lost\":%" PRIu64
			     "}\n",
			added[PLACE_WAITING], added[PLACE_DELAYED], added[PLACE_DEAD], r->earlier,
			r->key_taken, r->lost);
	} else {
		(void)printf("restored jobs: %" PRIu64 " waiting, %" PRIu64 " delayed, %" PRIu64
			     " dead\n",
			added[PLACE_WAITING], added[PLACE_DELAYED], added[PLACE_DEAD]);
	}
}

int ctl_queue_restore(const struct ctl *ctl)
{
	const char *file = ctl->operands[0], *name = ctl->operands[1];
	struct restorer r = {.word = shell_word(name)};
	struct backup_backlog backlog = {0};
	CLEANUP(closep) const int spool = backup_spool(NULL);
	struct backup_parts *parts;
	struct state *s;
	struct snap_id id;
	char err[1024];

	if (strpbrk(name, "@/") != NULL) {
		ctl_usage("%s is not the name of a queue: give it without a directory, and without "
			  "a suffix such as @dead",
			r.word);
	}
	backup_backlog_init_spool(&backlog, spool);
	if (backup_load(backup_seekable(file), &backlog, &s, &id,
		    (struct snap_err){err, sizeof err}) < 0) {
		ctl_fail(CTL_FAILED, "%s", err);
	}
	r.queue = state_queue(s, name, strlen(name));
	if (r.queue == NULL) {
		ctl_fail(CTL_FAILED,
			"the backup has no queue %s: 'coordctl restore --to' shows those that it "
			"has",
			r.word);
	}
	parts = backup_parts_new(s, id, r.queue);
	r.total = backup_parts_jobs(parts);
	r.client = client_new(ctl->socket);
	r.meter = meter_new(name);
	if (send_parts(&r, parts) < 0) {
		ctl_fail(CTL_FAILED, "%s", backlog.damage);
	}
	meter_update_sent(r.meter, r.sent, r.total);
	meter_free(r.meter);
	print_result(ctl, &r);
	client_free(r.client);
	backup_parts_free(parts);
	state_free(s);
	backup_backlog_fini(&backlog, false);
	free(r.word);
	return r.lost > 0 ? CTL_NO : CTL_OK;
}
