/*
 * makers.c - the table of this node's makers of ephemeral values, with a copy of each value.
 */
#include "core/cache/makers.h"

#include <utlist.h>

#include "core/state/leases/cluster_lease.h"

struct maker *maker_find(const struct node *n, uint64_t owner)
{
	return TABLE_FIND(n->caches->makers, owner);
}

/* Finds or adds the maker, and moves it to the file. Its former value may lack a maker then. */
static struct maker *maker_get(struct node *n, uint64_t owner, uint64_t file)
{
	struct maker *m = maker_find(n, owner);

	if (m == NULL) {
		m = TABLE_NEW(n->caches->makers, attr.maker.owner, owner);
		m->node = n;
	} else if (m->file != file) {
		DL_DELETE(m->of->makers, m);
		check_by(TAKE(m->of), n->now_ms);
	}
	if (m->of == NULL) {
		m->file = file;
		m->of = check_soon(n, file);
		DL_APPEND(m->of->makers, m);
	}
	return m;
}

void maker_set_name(struct maker *m, uint64_t dir, struct core_name name)
{
	m->dir = dir;
	m->name_len = name.len;
	memcpy(m->name, name.bytes, name.len);
}

void maker_save(const struct maker *m)
{
	Wire__SavedMaker w = WIRE__SAVED_MAKER__INIT;
	uint8_t bytes[CORE_EPHEMERAL_MAX];
	Wire__ValueAttr attr;

	value_attr_to_wire(&m->attr, &attr);
	w.file = m->file;
	w.made = m->made;
	w.dir = m->dir;
	w.name = wire_name(m->name, m->name_len);
	w.attr = &attr;
	w.data = wire_name(bytes, core_data_read(m->data, 0, bytes, sizeof bytes));
	w.until_ms = m->until_ms;
	w.bearer = m->bearer;
	w.reverted = m->reverted;
	node_save(m->node, JOURNAL_MAKER, m->attr.maker.owner, &w.base);
}

void makers_inherit(struct node *n, const Wire__SavedMaker *w)
{
	const struct core_name name = {w->name.data, w->name.len};
	struct maker *m;

	if (w->attr == NULL || !value_name_is_valid(name) || w->data.len > CORE_EPHEMERAL_MAX) {
		return;
	}
	m = maker_get(n, w->attr->maker_owner, w->file);
	m->made = w->made;
	m->until_ms = m->renewed_to_ms = w->until_ms;
	m->bearer = w->bearer;
	m->reverted = w->reverted;
	m->attr = value_attr_from_wire(w->attr);
	core_data_unref(m->data);
	m->data = core_data_new();
	(void)core_data_write(&m->data, 0, w->data.data, w->data.len); /* it is not too big */
	maker_set_name(m, w->dir, name);
}

static void maker_free(struct maker *m)
{
	HASH_DEL(m->node->caches->makers, m);
	DL_DELETE(m->of->makers, m);
	core_data_unref(m->data);
	free(m);
}

void maker_end(struct maker *m)
{
	struct node *n = m->node;

	if (m->op != NULL) {
		core_cache_forget(core_of_node(n), m->op);
	}
	core_cache_discard(core_of_node(n), m->made);
	node_unsave(n, JOURNAL_MAKER, m->attr.maker.owner);
	check_by(m->of, n->now_ms);
	maker_free(m);
}

void makers_clear(struct node *n, bool ends)
{
	struct maker *m, *next;

	HASH_ITER (hh, n->caches->makers, m, next) {
		(ends ? maker_end : maker_free)(m);
	}
}

bool caches_have_makers(const struct node *n)
{
	return n->caches->makers != NULL;
}

/* The client of a lease may have been unable to renew it while the node had no session. */
void makers_session_live(struct node *n)
{
	for (struct maker *m = n->caches->makers; m != NULL; m = m->hh.next) {
		m->until_ms = MAX(m->until_ms, n->now_ms + n->o.ttl_ms);
		check_by(m->of, n->now_ms);
	}
}

/* The node may still be reading the log of its predecessor, so its own session does not tell. */
bool mark_is_own(const struct node *n, const struct core_maker *mark)
{
	const struct session *s = state_maker_session(n->state, mark);

	return s != NULL && !s->is_lease && s->node == n->o.raft.id;
}

struct maker *maker_here(const struct node *n, uint64_t file, const struct core_maker *mark)
{
	struct maker *m = mark_is_own(n, mark) ? maker_find(n, mark->owner) : NULL;

	return m != NULL && m->file == file ? m : NULL;
}

bool maker_lives(const struct node *n, uint64_t file, const struct core_maker *mark)
{
	return mark_is_own(n, mark) ? maker_here(n, file, mark) != NULL
				    : state_maker_session(n->state, mark) != NULL;
}

bool mark_awaits_standby(const struct node *n, const struct core_maker *mark)
{
	return mark->standby != 0 && state_lease(n->state, mark->session) == NULL &&
	       state_lease(n->state, mark->standby) != NULL;
}

void makers_value_gone(struct node *n, const struct value *v)
{
	struct maker *m =
		v->rare->maker.session != 0 ? maker_here(n, v->file, &v->rare->maker) : NULL;

	if (m != NULL) {
		maker_end(m);
	}
	check_gone(n, v->file);
}

/* --- changes ---------------------------------------------------------------------------------- */

static uint64_t owner_of(const struct core_maker *maker, uint64_t file)
{
	return maker->owner != 0 ? maker->owner : file;
}

enum status makers_refusal(const struct node *n, const struct core_cache_info *is,
	const struct core_maker *maker, uint64_t size)
{
	if (size > CORE_EPHEMERAL_MAX &&
		(maker != NULL || maker_lives(n, is->file, &is->attr.maker))) {
		return ST_TOO_BIG;
	}
	if (maker == NULL ||
		maker->session != 0) { /* one of the table, or a lease of the cluster */
		return ST_OK;
	}
	if (HASH_COUNT(n->caches->makers) >= CORE_MAKERS_MAX &&
		maker_find(n, owner_of(maker, is->file)) == NULL) {
		return ST_NO_SPACE;
	}
	return ST_OK;
}

static void set_copy(struct maker *m, const struct core_cache_attr *attr, const struct core_data *d)
{
	struct core_data *former = m->data;

	m->attr = *attr;
	m->data = core_data_ref(d);
	m->reverted = false;
	core_data_unref(former);
	maker_save(m);
}

/* Add a maker for the value, or renew it. Sets `mark`. */
static struct maker *maker_add(
	struct node *n, uint64_t file, const struct core_maker *maker, struct core_maker *mark)
{
	struct maker *m = maker_get(n, owner_of(maker, file), file);

	*mark = *maker;
	mark->session = n->lease.session;
	mark->node = n->o.raft.id;
	mark->owner = m->attr.maker.owner;
	if (m->made != file) {
		core_cache_discard(core_of_node(n), m->made);
	}
	m->made = 0;
	return m;
}

/* The standby of a new mark is the living lease that has held the value first. */
static uint64_t standby_after(
	const struct node *n, const struct core_maker *former, const struct core_maker *maker)
{
	if (maker->standby == 0 || former->standby == 0) {
		return maker->standby;
	}
	if (state_lease(n->state, former->standby) != NULL) {
		return former->standby;
	}
	return state_lease(n->state, former->session) != NULL ? former->session : maker->standby;
}

void makers_changed(
	struct node *n, struct cache_image *im, const struct core_maker *maker, bool whole)
{
	struct core_maker *mark = &im->is.attr.maker;
	const uint64_t file = im->is.file;
	struct maker *m;

	check_if_ephemeral(n, file);
	if (maker != NULL && maker->owner == CORE_MAKER_CLUSTER_LEASE) {
		const uint64_t standby = standby_after(n, mark, maker);

		*mark = *maker; /* even if the lease has just ended: the value must not stay */
		mark->standby = standby;
		image_write(n, im);
		return;
	}
	m = maker != NULL ? maker_add(n, file, maker, mark) : maker_here(n, file, mark);
	if (m != NULL && (maker != NULL || (mark->owner & CORE_MAKER_LEASED) == 0)) {
		const struct value *v = state_value(n->state, file);

		maker_set_name(m, v->dir->file, value_name(v));
		set_copy(m, &im->is.attr, im->is.data);
	}
	if (whole && !maker_lives(n, file, mark) && !mark_awaits_standby(n, mark)) {
		*mark = (struct core_maker){0}; /* as if the removal had come before the write */
	}
	image_write(n, im);
}

/* --- for front-ends --------------------------------------------------------------------------- */

bool core_ephemeral_awaits_standby(struct core *c, const struct core_cache_info *info)
{
	return mark_awaits_standby(node_of_core(c), &info->attr.maker);
}

bool core_ephemeral_renew(struct core *c, uint64_t owner, uint64_t lease_ms, uint64_t bearer)
{
	struct maker *m = maker_find(node_of_core(c), owner);

	if (m != NULL) {
		m->until_ms = m->renewed_to_ms = m->node->now_ms + lease_ms;
		m->bearer = bearer;
		maker_save(m);
		check_by(m->of, m->until_ms);
	}
	return m != NULL;
}

bool core_ephemeral_end(struct core *c, uint64_t owner)
{
	struct maker *m = maker_find(node_of_core(c), owner);

	if (m == NULL) {
		return false;
	}
	maker_end(m);
	return true;
}

bool core_ephemeral_copy(struct core *c, uint64_t owner, struct core_cache_info *ret_copy)
{
	const struct maker *m = maker_find(node_of_core(c), owner);

	if (m != NULL) {
		*ret_copy = (struct core_cache_info){.attr = m->attr, .data = m->data};
	}
	return m != NULL;
}

enum status core_ephemeral_set_copy(struct core *c, const struct core_cache_info *copy)
{
	struct maker *m = maker_find(node_of_core(c), copy->file);

	if (m != NULL && copy->size > CORE_EPHEMERAL_MAX) {
		return ST_TOO_BIG;
	}
	if (m != NULL) {
		set_copy(m, &copy->attr, copy->data);
	}
	return ST_OK;
}

void core_ephemeral_revert(struct core *c, uint64_t owner, const struct core_data *data)
{
	struct maker *m = maker_find(node_of_core(c), owner);

	if (m != NULL) {
		set_copy(m, &m->attr, data);
		m->reverted = true;
		maker_save(m);
		check_by(m->of, m->node->now_ms);
	}
}

enum status core_ephemeral_add(struct core *c, const struct core_maker *maker, uint64_t dir,
	struct core_name name, const struct core_cache_info *copy)
{
	struct node *n = node_of_core(c);
	enum status st = node_lives(n) ? makers_refusal(n, copy, maker, copy->size) : ST_TIMEOUT;
	struct core_cache_attr attr = copy->attr;

	if (st == ST_OK) {
		struct maker *m = maker_add(n, copy->file, maker, &attr.maker);

		maker_set_name(m, dir, name);
		set_copy(m, &attr, copy->data);
	}
	return st;
}
