/*
 * pushed.c - see pushed.h. A partly written record is detected by its checksum.
 */
#include "core/daemon/api/pushed.h"

#include <stdio.h>
#include <sys/mman.h>

#include "coordfs/util.h"
#include "core/daemon/io/mapped.h"

struct slot {
	uint64_t sum;
	uint64_t number; /* counts all records ever written, from 1 */
	struct pushed_record record;
};

struct pushed {
	struct slot *slots; /* mapped */
	uint64_t last;      /* number of the newest record */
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

int pushed_open(const char *dir, struct pushed **ret_pushed)
{
	struct pushed p = {0};
	void *map;
	char path[4096];
	int rc;

	(void)snprintf(path, sizeof path, "%s/pushes", dir);
	rc = map_file(path, FILE_BYTES, &map);
	if (rc < 0) {
		return rc;
	}
	p.slots = map;
	for (size_t i = 0; i < PUSHED_MAX; i++) {
		const struct slot *s = &p.slots[i];

		if (s->number % PUSHED_MAX == i && s->number > p.last && is_whole(s, s->number)) {
			p.last = s->number;
		}
	}
	*ret_pushed = xmalloc(sizeof p);
	**ret_pushed = p;
	return 0;
}

void pushed_close(struct pushed *p)
{
	if (p != NULL) {
		(void)munmap(p->slots, FILE_BYTES); /* cannot fail for a valid mapping */
		free(p);
	}
}

void pushed_put(struct pushed *p, const struct pushed_record *record)
{
	struct slot *s = &p->slots[++p->last % PUSHED_MAX];

	s->number = p->last;
	s->record = *record;
	s->sum = sum_of(s);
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
