/*
 * table.c - locks and claims, and the lists and hashes that they are on.
 *
 * All changes of these lists are made here, together with the counters, the snapshot in progress
 * and the positions of listings.
 */
#include "core/state/internal.h"

/* The hash key of a claim: the first fields of struct claim. */
struct claim_key {
	uint64_t session;
	uint64_t owner;
};
_Static_assert(offsetof(struct claim, session) == offsetof(struct claim_key, session) &&
		       offsetof(struct claim, owner) == offsetof(struct claim_key, owner),
	"a claim begins with its key");

struct lock *lock_find(const struct state *s, const void *name, size_t name_len)
{
	return TABLE_FIND_BYTES(hh, s->locks_by_name, name, name_len);
}

struct lock *lock_new(struct state *s, const void *name, size_t name_len, uint64_t serial)
{
	/* Not sizeof *l + name_len: the name begins in the struct's padding. */
	struct lock *l = xmalloc(MAX(sizeof *l, offsetof(struct lock, name) + name_len + 1));

	*l = (struct lock){
		.serial = serial,
		.share = share_charge(s, SHARE_LOCKS),
		.snap_mark = s->snap_mark, /* not part of a snapshot in progress */
		.thin_mark = s->thin_mark,
		.name_len = (uint8_t)name_len,
	};
	memcpy(l->name, name, name_len);
	l->name[name_len] = '\0';
	DL_APPEND(s->locks, l);
	DL_APPEND2(l->share->locks, l, share_prev, share_next);
	HASH_ADD_KEYPTR(hh, s->locks_by_name, l->name, (unsigned)name_len, l);
	s->n_locks++;
	return l;
}

void lock_free(struct state *s, struct lock *l)
{
	ASSERT(l->holders == NULL);
	ASSERT(l->waiters == NULL);
	ASSERT(l->file == NULL);
	ASSERT(l->delegate == NULL);
	listing_forget(s, l);
	if (s->snap != NULL && s->snap->lock == l) {
		s->snap->lock = l->next;
	}
	if (s->thin_snap != NULL && s->thin_snap->lock == l) {
		s->thin_snap->lock = l->next;
	}
	if (s->digest_cursor.lock == l) {
		s->digest_cursor.lock = l->next;
	}
	HASH_DELETE(hh, s->locks_by_name, l);
	DL_DELETE(s->locks, l);
	s->n_locks--;
	lock_put_value(s, l, NULL, 0);
	DL_DELETE2(l->share->locks, l, share_prev, share_next);
	share_add(s, l->share, SHARE_LOCKS, -1);
	free(l);
}

void lock_put_value(struct state *s, struct lock *l, const void *bytes, size_t len)
{
	share_add(s, l->share, SHARE_LOCK_VALUES, (int64_t)len - (int64_t)l->value_len);
	free(l->value);
	l->value = len > 0 ? xmemdup(bytes, len) : NULL;
	l->value_len = len;
}

static void uncount_link(struct state *s, uint64_t id)
{
	struct file_links *f = TABLE_FIND(s->files, id);

	ASSERT(f != NULL);
	if (--f->n == 0) {
		TABLE_DROP(s->files, f);
	}
}

size_t state_links(const struct state *s, uint64_t id)
{
	const struct file_links *f = TABLE_FIND(s->files, id);

	return f != NULL ? f->n : 0;
}

void lock_set_file(struct state *s, struct lock *l, const struct lock_file *file)
{
	ASSERT(l->file == NULL);
	l->file = xmemdup(file, sizeof *file);
	if (file->id != 0) {
		TABLE_GET(s->files, id, file->id)->n++;
	}
}

void lock_clear_file(struct state *s, struct lock *l)
{
	if (l->file->id != 0) {
		uncount_link(s, l->file->id);
	}
	free(TAKE(l->file));
}

struct claim *claim_find(const struct state *s, uint64_t session, uint64_t owner)
{
	struct claim_key key = {.session = session, .owner = owner};

	return TABLE_FIND(s->claims, key);
}

struct claim *claim_new(struct state *s, struct session *of, uint64_t owner, uint64_t seq,
	struct lock *l, const struct core_range *range)
{
	struct claim *c = xmalloc(sizeof *c + (range != NULL ? sizeof *c->extent : 0));

	lock_touch(s, l);
	*c = (struct claim){
		.session = of->id,
		.owner = owner,
		.seq = seq,
		.since_unix_ms = s->unix_ms,
		.record = range != NULL,
		.name = owner == 0,
		.lock = l,
		.of = of,
		.share = share_charge(s, SHARE_LOCKS),
	};
	if (range != NULL) {
		c->extent->range = *range;
		l->n_records++;
	} else {
		HASH_ADD_KEYPTR(hh, s->claims, &c->session, sizeof(struct claim_key), c);
	}
	DL_APPEND2(of->claims, c, session_prev, session_next);
	of->n_claims++;
	return c;
}

void claim_move(struct state *s, struct claim *c, struct core_range range)
{
	lock_touch(s, c->lock);
	ranges_remove(c);
	c->extent->range = range;
	ranges_add(c);
}

void claim_split(struct state *s, struct claim *c, struct core_range range)
{
	struct claim *later = xmemdup(c, sizeof *c + sizeof *c->extent);

	lock_touch(s, c->lock);
	later->pod = c->pod != NULL ? xstrdup(c->pod) : NULL;
	later->extent->range = range;
	ranges_add(later);
	holds_count(later, true);
	DL_APPEND_ELEM(c->lock->holders, c, later);
	DL_APPEND_ELEM2(c->of->claims, c, later, session_prev, session_next);
	c->lock->n_holders++;
	c->lock->n_records++;
	c->of->n_claims++;
	share_add(s, c->share, SHARE_LOCKS, 1);
}

void claim_unlink(struct state *s, struct claim *c)
{
	struct lock *l = c->lock;

	lock_touch(s, l);
	if (c->name) {
		lock_clear_file(s, l);
	}
	if (c->record) {
		l->n_records--;
	} else {
		HASH_DELETE(hh, s->claims, c);
	}
	share_add(s, TAKE(c->share), SHARE_LOCKS, -1);
	blocked_clear(s, c);
	if (c->token != 0) {
		holds_count(c, false);
		if (c->record) {
			ranges_remove(c);
		} else {
			l->n_flocks--;
		}
		DL_DELETE(l->holders, c);
		l->n_holders--;
		l->left = c->token;
	} else {
		DL_DELETE(l->waiters, c);
		lock_count_waiters(s, l, l->n_waiters - 1);
		s->n_quiet += l->delegate != NULL && l->n_waiters == 0;
	}
}

void claim_delete(struct claim *c)
{
	free(c->blocked);
	free(c->revoked);
	free(c->client);
	free(c->pod);
	free(c->token_name);
	free(c->message);
	free(c);
}

void claim_free(struct state *s, struct claim *c)
{
	s->work += WORK_OF_OBJECT;
	claim_unlink(s, c);
	DL_DELETE2(c->of->claims, c, session_prev, session_next);
	c->of->n_claims--;
	claim_delete(c);
}

void claim_to_waiters(struct state *s, struct claim *c)
{
	struct lock *l = c->lock;

	ASSERT(c->token == 0);
	s->n_quiet -= l->delegate != NULL && l->n_waiters == 0;
	DL_APPEND(l->waiters, c);
	lock_count_waiters(s, l, l->n_waiters + 1);
}

void lock_count_waiters(struct state *s, struct lock *l, size_t n)
{
	if (l->n_waiters == 0 && n > 0) {
		DL_APPEND2(s->awaited, l, awaited_prev, awaited_next);
	} else if (l->n_waiters > 0 && n == 0) {
		DL_DELETE2(s->awaited, l, awaited_prev, awaited_next);
	}
	s->n_waiters = s->n_waiters - l->n_waiters + n;
	l->n_waiters = n;
}

void claim_to_holders(struct claim *c, uint64_t token)
{
	ASSERT(c->token == 0);
	ASSERT(token != 0);
	c->token = token;
	holds_count(c, true);
	if (c->record) {
		ranges_add(c);
	} else {
		c->lock->n_flocks++;
	}
	DL_APPEND(c->lock->holders, c);
	c->lock->n_holders++;
}

void claim_renew(struct claim *c, uint64_t seq)
{
	c->seq = seq;
	DL_DELETE2(c->of->claims, c, session_prev, session_next);
	DL_APPEND2(c->of->claims, c, session_prev, session_next);
}
