/*
 * pushed.c - see pushed.h. A partly written record is detected by its checksum.
 */
#include "api/queues/pushed.h"

#include <stdio.h>
#include <sys/mman.h>

#include "include/coordfs/util.h"
#include "daemon/disk/mapped.h"
#include "core/wire.h"

#define STORE_EVERY_MS 1000u /* arbitrary: one job of the helper thread stores many records */

struct slot {
	uint64_t sum;
	uint64_t number; /* counts all records ever written, from 1 */
	struct pushed_record record;
};

struct pushed {
	struct slot *slots; /* mapped */
	uint64_t last;      /* number of the newest record */
	struct api_journal journal;
	struct dues *dues; /* borrowed; NULL: pushed_close() was called */
	struct due due;
	struct wire_buf waiting; /* slots that only the journal has */
	struct wire_buf storing; /* the same, which the helper thread has now */
	uv_work_t work;
};

#define FILE_BYTES (PUSHED_MAX * sizeof(struct slot))

static uint64_t sum_of(const struct slot *s)
{
	return XXH3_64bits(&s->number, sizeof *s - sizeof s->sum);
}

static bool is_whole(const struct slot *s, uint64_t number)
{
	return number != 0 && s->number == number && s->sum == sum_of(s);
}

static void store(struct pushed *p, const struct wire_buf *slots)
{
	struct slot s;

	for (size_t at = 0; at < slots->len; at += sizeof s) {
		memcpy(&s, slots->data + at, sizeof s);
		p->slots[s.number % PUSHED_MAX] = s;
	}
}

/* The file has these slots: remove them from the journal, unless it has newer ones there. */
static void forget(struct pushed *p, struct wire_buf *slots)
{
	struct slot s;

	for (size_t at = 0; at < slots->len; at += sizeof s) {
		memcpy(&s, slots->data + at, sizeof s);
		if (p->last - s.number < PUSHED_MAX) {
			p->journal.put(
				p->journal.ctx, JOURNAL_HTTP_PUSH, s.number % PUSHED_MAX, NULL, 0);
		}
	}
	wire_buf_fini(slots);
}

static void finish(struct pushed *p)
{
	store(p, &p->waiting);
	forget(p, &p->waiting);
	(void)munmap(p->slots, FILE_BYTES); /* cannot fail for a valid mapping */
	free(p);
}

static void on_work(uv_work_t *work)
{
	struct pushed *p = CONTAINER_OF(work, struct pushed, work);

	store(p, &p->storing);
}

static void on_due(struct due *d);

static void on_stored(uv_work_t *work, int status)
{
	struct pushed *p = CONTAINER_OF(work, struct pushed, work);

	forget(p, &p->storing);
	if (p->dues == NULL) {
		finish(p);
	} else if (p->waiting.len > 0) {
		due_set(p->dues, &p->due, STORE_EVERY_MS, on_due);
	}
}

static void on_due(struct due *d)
{
	struct pushed *p = CONTAINER_OF(d, struct pushed, due);

	p->storing = p->waiting;
	p->waiting = (struct wire_buf){0};
	(void)uv_queue_work(p->dues->loop, &p->work, on_work, on_stored); /* it has a function */
}

static void read_journal(struct pushed *p)
{
	size_t n;
	CLEANUP(freep)
	struct journal_record *records = p->journal.read(p->journal.ctx, JOURNAL_HTTP_PUSH, &n);

	for (size_t i = 0; i < n && records[i].len == sizeof(struct slot); i++) {
		wire_buf_append(&p->waiting, records[i].bytes, records[i].len);
	}
}

int pushed_open(const char *dir, const struct api_journal *journal, struct dues *dues,
	struct pushed **ret_pushed)
{
	struct pushed *p;
	void *map;
	char path[4096];
	int rc;

	(void)snprintf(path, sizeof path, "%s/pushes", dir);
	rc = map_file(path, FILE_BYTES, &map);
	if (rc < 0) {
		return rc;
	}
	p = xcalloc(1, sizeof *p);
	*p = (struct pushed){.slots = map, .journal = *journal, .dues = dues};
	read_journal(p);
	store(p, &p->waiting);
	for (size_t i = 0; i < PUSHED_MAX; i++) {
		const struct slot *s = &p->slots[i];

		if (s->number % PUSHED_MAX == i && s->number > p->last && is_whole(s, s->number)) {
			p->last = s->number;
		}
	}
	forget(p, &p->waiting);
	*ret_pushed = p;
	return 0;
}

void pushed_close(struct pushed *p)
{
	if (p == NULL) {
		return;
	}
	due_clear(TAKE(p->dues), &p->due);
	if (p->storing.len == 0) { /* else see on_stored() */
		finish(p);
	}
}

void pushed_put(struct pushed *p, const struct pushed_record *record)
{
	struct slot s = {.number = ++p->last, .record = *record};

	s.sum = sum_of(&s);
	p->journal.put(p->journal.ctx, JOURNAL_HTTP_PUSH, s.number % PUSHED_MAX, &s, sizeof s);
	if (p->waiting.len == 0 && p->storing.len == 0) {
		due_set(p->dues, &p->due, STORE_EVERY_MS, on_due);
	}
	if (p->waiting.len == 2 * FILE_BYTES) { /* the newer half would overwrite the older one */
		memcpy(p->waiting.data, p->waiting.data + FILE_BYTES, FILE_BYTES);
		p->waiting.len = FILE_BYTES;
	}
	wire_buf_append(&p->waiting, &s, sizeof s);
}

bool pushed_next(const struct pushed *p, uint64_t *cursor, struct pushed_record *ret_record)
{
	uint64_t number = MAX(*cursor, p->last - MIN(p->last, PUSHED_MAX));

	while (++number <= p->last) {
		const struct slot *s = &p->slots[number % PUSHED_MAX];

		*cursor = number;
		if (is_whole(s, number)) {
			*ret_record = s->record;
			return true;
		}
	}
	return false;
}
