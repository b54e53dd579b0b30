/*
 * job_files.c - writes the jobs of all queues to DIR/queues/.
 *
 * A queue becomes a file with a job on each line, which is what a write to the mount pushes. A job
 * that contains a newline would come back as several, so it gets a file of its own: NAME@whole/ID.
 */
#include "daemon/disk/extract/job_files.h"

#include <inttypes.h>

#include "common/files.h"
#include "common/format.h"
#include "core/state/backlog/backlog.h"
#include "core/state/queues/queue.h"

#define WHOLE "@whole"
#define NAME_BYTES (QUEUE_NAME_MAX + sizeof WHOLE)
#define PATH_OF(name) FORMAT(sizeof "queues/" + NAME_BYTES, "queues/%s", name)

struct queue_files {
	const struct queue *queue; /* borrowed */
	int dir;                   /* DIR/queues */
	struct output_attr attr;
	char name[NAME_BYTES], whole_name[NAME_BYTES];
	FILE *lines;
	int whole_dir; /* negative: not made yet */
	uint64_t n_lines, n_in_redis;
};

/* With its suffixes, the name of a queue can be too long for a file. No name begins with '@'. */
static void choose_name(
	struct extraction *x, const struct queue *q, const char *suffix, char ret_name[NAME_BYTES])
{
	if (snprintf(ret_name, NAME_BYTES, "%s%s", q->name, suffix) > NAME_MAX) {
		const char *path = PATH_OF(ret_name);

		(void)snprintf(ret_name, NAME_BYTES, "@%" PRIu64 "%s", q->serial, suffix);
		x->note(path,
			FORMAT(NAME_BYTES + 64, "the name is too long: see queues/%s", ret_name));
	}
}

/* The zeros before an id let a shell list the files in the order of the queue. */
static int write_whole(struct extraction *x, struct queue_files *files, const struct message *m)
{
	const char *name = FORMAT(24, "%020" PRIu64, m->id);
	FILE *f = NULL;
	int rc;

	if (files->whole_dir < 0) {
		choose_name(x, files->queue, WHOLE, files->whole_name);
		x->note(PATH_OF(files->whole_name), "these jobs contain newlines: push each with "
						    "'coordctl queue push --whole'");
		files->whole_dir = output_mkdir(files->dir, files->whole_name);
	}
	rc = files->whole_dir < 0 ? files->whole_dir : output_create(files->whole_dir, name, &f);
	if (rc < 0) {
		return rc;
	}
	rc = output_close(files->whole_dir, name, f, output_write(f, m->data, m->len));
	if (rc < 0) {
		return rc;
	}
	x->totals.jobs++;
	return output_set_attr(x, files->whole_dir, name, files->attr);
}

static int write_job(struct extraction *x, struct queue_files *files, const struct message *m)
{
	int rc;

	if (m->len > 0 && m->data == NULL) {
		files->n_in_redis++;
		return 0;
	}
	if (m->len > 0 && memchr(m->data, '\n', m->len) != NULL) {
		return write_whole(x, files, m);
	}
	files->n_lines++;
	rc = output_write(files->lines, m->data, m->len);
	return rc < 0 ? rc : output_write(files->lines, "\n", 1);
}

static int write_jobs(struct extraction *x, struct queue_files *files)
{
	struct message m = {0};
	int rc = 0;

	for (uint64_t i = 0; i < files->queue->messages.depth && rc == 0; i++) {
		if (!queue_message_from(files->queue, m.id + 1, &m)) {
			return -EIO; /* of a chunk file */
		}
		rc = write_job(x, files, &m);
		backlog_trim(x->backlog);
	}
	return rc;
}

static void write_queue(struct extraction *x, int dir, const struct queue *q)
{
	const struct core_queue_attr *a = q->of != NULL ? &q->of->attr : &q->attr;
	struct queue_files files = {.queue = q,
		.dir = dir,
		.attr = {a->mode, a->uid, a->gid, q->changed_unix_ms * 1000000},
		.whole_dir = -1};
	int rc;

	choose_name(x, q, "", files.name);
	rc = output_create(dir, files.name, &files.lines);
	if (rc == 0) {
		rc = output_close(dir, files.name, files.lines, write_jobs(x, &files));
	}
	if (rc == 0) {
		x->totals.jobs += files.n_lines;
		rc = output_set_attr(x, dir, files.name, files.attr);
	}
	if (rc < 0) {
		output_failed(x, PATH_OF(files.name), rc);
	}
	if (q->of != NULL) {
		x->note(PATH_OF(files.name),
			"this file lacks the times of its jobs, so they would "
			"run at once: 'coordctl queue restore' keeps the times");
	}
	if (files.n_in_redis > 0) {
		x->note(PATH_OF(files.name),
			FORMAT(64, "%" PRIu64 " %s in Redis", files.n_in_redis,
				files.n_in_redis == 1 ? "job is" : "jobs are"));
		x->totals.in_redis += files.n_in_redis;
	}
	close_if_open(files.whole_dir);
}

void job_files_write(struct extraction *x, int queues_dir)
{
	for (const struct queue *q = state_queues(x->state); q != NULL && !x->stopped;
		q = q->next) {
		if (q->messages.depth > 0 || strchr(q->name, '@') == NULL) {
			write_queue(x, queues_dir, q);
		}
	}
}
