/*
 * journal_model.c - keeps records in a hash table: see journal_model.h.
 */
#include "tests/lib/journal_model.h"

#include <uthash.h>

#include "include/coordfs/util.h"

struct model_record {
	uint64_t key[2]; /* kind, id */
	void *bytes;     /* owned */
	size_t len;
	UT_hash_handle hh;
};

static void record_free(struct journal_model *m, struct model_record *r)
{
	HASH_DEL(m->records, r);
	free(r->bytes);
	free(r);
}

static void put(void *ctx, uint32_t kind, uint64_t id, const void *bytes, size_t len)
{
	struct journal_model *m = ctx;
	const uint64_t key[2] = {kind, id};
	struct model_record *r;

	HASH_FIND(hh, m->records, key, sizeof key, r);
	if (m->frozen || (r == NULL && bytes == NULL)) {
		return;
	}
	if (bytes == NULL) {
		record_free(m, r);
		return;
	}
	ASSERT(len > 0); /* the real journal takes an empty record for a removal */
	if (r == NULL) {
		r = xcalloc(1, sizeof *r);
		memcpy(r->key, key, sizeof key);
		HASH_ADD(hh, m->records, key, sizeof key, r);
	}
	free(r->bytes);
	r->bytes = xmemdup(bytes, len);
	r->len = len;
}

static void set_lease(void *ctx, const struct journal_lease *lease)
{
	((struct journal_model *)ctx)->lease = *lease;
}

static void set_lost(void *ctx, bool lost)
{
	((struct journal_model *)ctx)->lost = lost;
}

static bool is_lost(void *ctx)
{
	return ((struct journal_model *)ctx)->lost;
}

struct journal_env journal_model_env(struct journal_model *m)
{
	return (struct journal_env){m, put, set_lease, set_lost, is_lost};
}

void journal_model_read(struct journal_model *m, struct predecessor *p)
{
	m->frozen = false;
	m->array = xrealloc(m->array, (HASH_COUNT(m->records) + 1) * sizeof *m->array);
	p->lease = m->lease;
	p->records = m->array;
	p->n_records = 0;
	for (const struct model_record *r = m->records; r != NULL; r = r->hh.next) {
		m->array[p->n_records++] =
			(struct journal_record){(uint32_t)r->key[0], r->key[1], r->bytes, r->len};
	}
}

void journal_model_clear(struct journal_model *m)
{
	struct model_record *r, *next;

	HASH_ITER (hh, m->records, r, next) {
		record_free(m, r);
	}
	free(m->array);
	*m = (struct journal_model){.lost = false};
}
