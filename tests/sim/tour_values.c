/*
 * tour_values.c - the tours of a directory with one value, of a leaked secret, and of an ephemeral
 * value.
 */
#include "tests/sim/tours.h"

#include <stdio.h>

#include "core/base/base.h"
#include "core/state/values/value.h"

#define WATCH_MS 2000u /* arbitrary */
#define FIRST TOUR_NAME("first")
#define LINK TOUR_NAME("link")
#define MOVED TOUR_NAME("moved")

static bool has_name(const struct tour *t, uint64_t dir, struct core_name name)
{
	struct core_stored stored;

	return core_stored_name(t->core, dir, name, &stored);
}

static uint32_t mode_of_dir(const struct tour *t)
{
	struct core_stored stored;

	TOUR_CHECK(t, core_stored_file(t->core, t->dir, &stored));
	TOUR_CHECK(t, stored.directory && tour_is_named(t, stored.name));
	TOUR_CHECK(t, stored.changed <= core_stored_index(t->core));
	return stored.attr.mode;
}

/* --- a directory ------------------------------------------------------------------------------ */

static void make_dir(struct tour *t)
{
	const struct core_cache_create req = {
		.dir = CORE_CACHE_ROOT, .name = t->name, .directory = true, .attr.mode = 0755};

	(void)core_cache_create(t->core, &req, tour_answered, t);
}

static struct core_cache_op *close_dir(struct tour *t)
{
	return core_cache_set_attr(t->core, t->dir, CORE_CACHE_SET_MODE,
		&(struct core_cache_attr){.mode = 0700}, tour_answered, t);
}

/* core_cache_may_fn */
static enum status refuse(void *tour)
{
	const struct tour *t = tour;

	TOUR_CHECK(t, core_cache_has_not_begun(t->cache_op));
	return ST_DENIED;
}

static void chmod_refused(struct tour *t)
{
	t->dir = t->result;
	t->cache_op = close_dir(t);
	core_cache_ask_first(t->cache_op, refuse);
}

static void chmod_allowed(struct tour *t)
{
	TOUR_CHECK(t, mode_of_dir(t) == 0755);
	(void)close_dir(t);
}

static void create_hidden(struct tour *t)
{
	TOUR_CHECK(t, mode_of_dir(t) == 0700);
	(void)core_cache_create(t->core,
		&(struct core_cache_create){.dir = t->dir, .name = FIRST, .hidden = true},
		tour_answered, t);
}

static void discard(struct tour *t)
{
	TOUR_CHECK(t, has_name(t, t->dir, FIRST));
	core_cache_discard(t->core, t->result);
	tour_go_on(t);
}

static void await_discarded(struct tour *t)
{
	tour_await(t, !has_name(t, t->dir, FIRST));
}

static void create(struct tour *t)
{
	(void)core_cache_create(t->core,
		&(struct core_cache_create){.dir = t->dir, .name = FIRST, .exclusive = true},
		tour_answered, t);
}

/* core_cache_fn */
static void is_forgotten(void *tour, enum status st, uint64_t file)
{
	const struct tour *t = tour;

	sim_fail(t->node->sim, "tour", "a forgotten wait is answered with %s", status_name(st));
}

static void want(struct tour *t)
{
	struct core_cache_op *op;

	t->file = t->result;
	core_cache_forget(t->core, core_cache_want_file(t->core, t->file, true, is_forgotten, t));
	op = core_cache_want_file(t->core, t->file, true, tour_answered, t);
	core_cache_without_bytes(op);
	core_cache_will_write(op, t->name.len);
	TOUR_CHECK(t, !core_cache_waits_for_node(op) || core_cache_has_not_begun(op));
}

static void check_bytes(const struct tour *t, const struct core_data *written)
{
	struct core_cache_info info, peeked;
	const void *bytes;

	TOUR_CHECK(t, core_cache_info(t->core, t->file, &info) == ST_OK);
	TOUR_CHECK(t, core_data_span(info.data, 0, &bytes) == t->name.len);
	TOUR_CHECK(t, memcmp(bytes, t->text, t->name.len) == 0);
	TOUR_CHECK(t, core_data_same(info.data, written, t->name.len));
	TOUR_CHECK(t, core_cache_peek(t->core, t->file, &peeked) && peeked.version == t->version);
	TOUR_CHECK(t, core_cache_is_current(t->core, t->dir, FIRST));
}

static void write_value(struct tour *t)
{
	struct core_data *data = core_data_new();
	struct core_cache_info info;
	struct core_keep keep = {0};
	enum status st;

	TOUR_CHECK(t, core_data_write(&data, 0, t->text, t->name.len) == 0);
	st = core_cache_change(t->core, t->file, &(struct core_cache_change){.data = data}, &info);
	if (st == ST_OK) {
		t->version = info.version;
		check_bytes(t, data);
		TOUR_CHECK(t, !core_cache_has(t->core, t->file, t->version));
		TOUR_CHECK(t,
			core_cache_writes_through(t->core) == (t->node->options.writeback_ms == 0));
		TOUR_CHECK(t, core_cache_reads_through(t->core, t->file) ==
				      core_cache_writes_through(t->core));
		TOUR_CHECK(t, core_cache_track(t->core, &keep, t->file));
		core_cache_dropped(t->core, &keep);
	}
	core_data_unref(data);
	tour_done(t, st);
}

static void follow(struct tour *t)
{
	(void)core_cache_follow(t->core, t->version, tour_answered, t);
}

static void link_value(struct tour *t)
{
	TOUR_CHECK(t, core_cache_has(t->core, t->file, t->version));
	TOUR_CHECK(t, !core_cache_report_loss(t->core, t->file));
	(void)core_cache_link(t->core, t->file, t->dir, LINK, tour_answered, t);
}

static void count_name(void *tour, const struct core_stored *name)
{
	struct tour *t = tour;

	TOUR_CHECK(t, name->dir == t->dir && name->file == t->file && name->links == 2);
	t->calls++;
}

static void count_entry(void *tour, const struct core_cache_entry *e)
{
	struct tour *t = tour;

	TOUR_CHECK(t, e->file == t->file && !e->directory);
	t->calls++;
}

/* Four ways to list them each give both names. */
static void list_names(struct tour *t)
{
	struct core_list_cursor after = {0};
	struct core_stored stored = {0};
	struct core_cache_entry entry;

	core_stored_names(t->core, t->file, count_name, t);
	TOUR_CHECK(t, t->calls == 2);
	while (core_stored_next(t->core, t->dir, &stored)) {
		count_name(t, &stored);
	}
	TOUR_CHECK(t, t->calls == 4);
	for (uint64_t cursor = 0; core_cache_next(t->core, t->dir, &cursor, &entry);) {
		count_entry(t, &entry);
	}
	TOUR_CHECK(t, t->calls == 6);
	TOUR_CHECK(t, core_cache_list(t->core, t->dir, &after, 1, count_entry, t));
	TOUR_CHECK(t, !core_cache_list(t->core, t->dir, &after, 1, count_entry, t));
	TOUR_CHECK(t, t->calls == 8);
	TOUR_CHECK(t, core_cache_may_have(t->core, t->dir, LINK));
	TOUR_CHECK(t, !core_cache_may_have(t->core, t->dir, MOVED));
	tour_go_on(t);
}

static void describe(struct tour *t)
{
	char lock[CORE_CACHE_LOCK_NAME_LEN], path[64];
	struct core_cache_usage usage;
	struct core_lock_path named;

	core_cache_lock_name(t->file, lock);
	named = core_lock_path(t->core, (struct core_name){lock, sizeof lock});
	(void)snprintf(path, sizeof path, CORE_LOCK_PATH_PREFIX "%s/first", t->text);
	TOUR_CHECK(t, strcmp(named.text, path) == 0);
	TOUR_CHECK(t, !mounts_has(t->node->sim, core_cache_home(t->core, t->file)));
	TOUR_CHECK(t, core_may_value(t->core, VERB_WRITE, t->file));
	core_cache_usage(t->core, &usage);
	TOUR_CHECK(t, usage.values >= 2 && usage.bytes >= t->name.len);
	tour_go_on(t);
}

static bool enters(void *tour, uint64_t dir)
{
	return true;
}

/* Notes the name that is gone in bit 0, and the new one in bit 1. */
static void note_change(void *tour, const struct core_cache_entry *e)
{
	struct tour *t = tour;

	TOUR_CHECK(t, e->file == 0 || e->file == t->file);
	t->calls |= e->file == 0 ? 1 : 2;
}

static bool list_changes(struct tour *t)
{
	t->calls = 0;
	return core_cache_changes(
		t->core, t->dir, &t->index, &(struct core_cache_visitor){enters, note_change, t});
}

static void rename_value(struct tour *t)
{
	t->index = core_stored_index(t->core);
	TOUR_CHECK(t, !list_changes(t) || t->calls == 0);
	(void)core_cache_rename(t->core, &(struct core_cache_rename){t->dir, FIRST, t->dir, MOVED},
		tour_answered, t);
}

/* core_cache_fn. A watch may time out only if nothing has changed. */
static void watched(void *tour, enum status st, uint64_t file)
{
	struct tour *t = tour;

	TOUR_CHECK(t, st != ST_TIMEOUT || has_name(t, t->dir, t->calls == 0 ? LINK : MOVED));
	tour_answered(t, st, file);
}

static void remove_link(struct tour *t)
{
	TOUR_CHECK(t, !list_changes(t) || t->calls == 3);
	TOUR_CHECK(t, core_cache_version_at_rename(t->core, t->file) > t->version);
	t->calls = 0;
	core_cache_watch_step(
		core_cache_watch(t->core, t->dir, TOUR_NAME(""), WATCH_MS, watched, t), t->dir,
		LINK);
	core_cache_remove_later(t->core, t->dir, LINK);
}

static void await_no_link(struct tour *t)
{
	tour_await(t, !has_name(t, t->dir, LINK));
}

static void remove_value(struct tour *t)
{
	t->calls = 1;
	(void)core_cache_watch_tree(t->core, t->dir, WATCH_MS, watched, t);
	core_cache_remove_later(t->core, t->dir, MOVED);
}

static void await_no_value(struct tour *t)
{
	tour_await(t, core_cache_version_at_rename(t->core, t->file) == 0);
}

static void remove_dir(struct tour *t)
{
	(void)core_cache_remove(t->core, CORE_CACHE_ROOT, t->name, true, tour_answered, t);
}

const struct tour_kind tour_of_values = {"values",
	(const struct tour_step[]){{make_dir}, {chmod_refused, ST_DENIED}, {chmod_allowed},
		{create_hidden}, {discard}, {await_discarded}, {create}, {want}, {write_value},
		{follow}, {link_value}, {list_names}, {describe}, {rename_value}, {remove_link},
		{await_no_link}, {remove_value}, {await_no_value}, {remove_dir}, {NULL}},
	.needs = WITH_VALUES, .on_clients = true};

/* --- a leaked secret -------------------------------------------------------------------------- */

#define KEEP_MS (1000u * 24 * 3600000ull) /* longer than any jump of a clock */

/* core_history_fn */
static void history_answered(void *tour, const struct history_answer *a)
{
	struct tour *t = tour;

	if (a->status == ST_NOT_FOUND &&
		(a->miss == HISTORY_CLOCK_SET_BACK || a->miss == HISTORY_FUTURE)) {
		TOUR_CHECK(t, t->node->sim->wall_clocks.misled);
		tour_done(t, ST_TIMEOUT);
		return;
	}
	TOUR_CHECK(t, a->status != ST_NOT_FOUND || a->miss == HISTORY_ERASED);
	tour_answered(t, a->status, a->n_items > 0 ? a->items[0].time_us : a->erased);
}

static void set_history(struct tour *t, uint64_t keep_ms)
{
	(void)core_history_set(t->core,
		&(struct history_setting){t->name, .keep_ms = keep_ms, HISTORY_BYTES_MIN},
		(struct history_user){.privileged = true}, history_answered, t);
}

static void begin_history(struct tour *t)
{
	t->dir = t->result;
	set_history(t, KEEP_MS);
}

static void make_subdir(struct tour *t)
{
	(void)core_cache_create(t->core,
		&(struct core_cache_create){
			.dir = t->dir, .name = TOUR_NAME("sub"), .directory = true},
		tour_answered, t);
}

static void link_into_subdir(struct tour *t)
{
	(void)core_cache_link(t->core, t->file, t->result, LINK, tour_answered, t);
}

static struct core_name path_of(struct tour *t, const char *below)
{
	(void)snprintf(t->second, sizeof t->second, "%s%s", t->text, below);
	return (struct core_name){t->second, strlen(t->second)};
}

static void ask(struct tour *t, enum history_ask what)
{
	(void)core_history_ask(t->core,
		&(struct history_question){what, {.privileged = true},
			path_of(t, t->serial % 2 == 0 ? "/first" : "/sub/link"), t->moment_us,
			.len = HISTORY_READ_MAX},
		history_answered, t);
}

static void find_moment(struct tour *t)
{
	ask(t, HISTORY_ASK_CHANGES);
}

static void want_again(struct tour *t)
{
	t->moment_us = t->result;
	(void)core_cache_want_file(t->core, t->file, true, tour_answered, t);
}

static void write_plainly(struct tour *t)
{
	tour_done(t, core_cache_change(t->core, t->file,
			     &(struct core_cache_change){.bytes = "new", .len = 3}, NULL));
}

static void erase(struct tour *t)
{
	/* Each of these covers the value. "/sub" has only its further name. */
	static const char *const paths[] = {"", "/first", "/sub/link", "/sub", "/sub"};

	(void)core_history_erase(t->core, path_of(t, paths[t->serial % ARRAY_SIZE(paths)]),
		(struct history_user){.privileged = true}, history_answered, t);
}

static void read_secret(struct tour *t)
{
	ask(t, HISTORY_ASK_READ);
}

static void end_history(struct tour *t)
{
	set_history(t, 0);
}

/* A client that changes its token may be refused for a moment. */
const struct tour_kind tour_of_secrets = {"secrets",
	(const struct tour_step[]){{make_dir}, {begin_history}, {create}, {want}, {write_value},
		{follow}, {make_subdir}, {link_into_subdir}, {find_moment}, {want_again},
		{write_plainly}, {erase}, {follow}, {read_secret, ST_NOT_FOUND}, {end_history},
		{NULL}},
	.needs = WITH_VALUES, .bars = WITH_NEW_TOKENS, .on_clients = true};

/* --- an ephemeral value of an HTTP client ----------------------------------------------------- */

#define MAKER_LEASE_MS 3600000u /* longer than any run */

static void create_at_top(struct tour *t)
{
	t->owner = CORE_MAKER_LEASED | t->serial;
	(void)core_cache_create(t->core,
		&(struct core_cache_create){.dir = CORE_CACHE_ROOT, .name = t->name}, tour_answered,
		t);
}

static void mark(struct tour *t)
{
	const struct core_cache_change change = {.bytes = t->text,
		.len = t->name.len,
		.maker = &(struct core_maker){.owner = t->owner}};
	struct core_cache_info info, copy;
	const enum status st = core_cache_change(t->core, t->file, &change, &info);

	if (st == ST_OK) {
		TOUR_CHECK(t, core_ephemeral_renew(t->core, t->owner, MAKER_LEASE_MS, 0));
		TOUR_CHECK(t, !core_ephemeral_awaits_standby(t->core, &info));
		TOUR_CHECK(t, core_ephemeral_copy(t->core, t->owner, &copy));
		TOUR_CHECK(t, core_data_same(copy.data, info.data, t->name.len));
		copy.file = t->owner;
		copy.size = CORE_EPHEMERAL_MAX + 1;
		TOUR_CHECK(t, core_ephemeral_set_copy(t->core, &copy) == ST_TOO_BIG);
	}
	tour_done(t, st);
}

/* A review must spare the value, as its maker has no token. */
static void revert(struct tour *t)
{
	struct core_data *data = core_data_new();

	core_ephemeral_review(t->core, false);
	TOUR_CHECK(t, core_data_resize(&data, 1) == 0);
	core_ephemeral_revert(t->core, t->owner, data);
	core_data_unref(data);
	tour_go_on(t);
}

static void await_one_byte(struct tour *t)
{
	const struct value *v =
		state_value_named(node_state(t->node->node), CORE_CACHE_ROOT, t->name);

	tour_await(
		t, v != NULL && core_data_size(v->data) == 1 && v->rare->maker.owner == t->owner);
}

static void end_maker(struct tour *t)
{
	TOUR_CHECK(t, core_ephemeral_end(t->core, t->owner) || t->node->node->stopping);
	tour_go_on(t);
}

static void await_gone(struct tour *t)
{
	tour_await(t, !has_name(t, CORE_CACHE_ROOT, t->name));
}

static void add_maker(struct tour *t)
{
	struct core_data *data = core_data_new();
	enum status st;

	TOUR_CHECK(t, core_data_resize(&data, 1) == 0);
	st = core_ephemeral_add(t->core, &(struct core_maker){.owner = t->owner}, CORE_CACHE_ROOT,
		t->name, &(struct core_cache_info){.file = t->file, .size = 1, .data = data});
	core_data_unref(data);
	TOUR_CHECK(t, core_ephemeral_renew(t->core, t->owner, MAKER_LEASE_MS, 0) == (st == ST_OK));
	tour_done(t, st);
}

static void leave_maker(struct tour *t)
{
	(void)core_ephemeral_end(t->core, t->owner); /* there may be none */
}

const struct tour_kind tour_of_ephemeral_values = {"ephemeral values",
	(const struct tour_step[]){{create_at_top}, {want}, {mark}, {follow}, {revert},
		{await_one_byte}, {end_maker}, {await_gone}, {add_maker}, {await_one_byte},
		{end_maker}, {await_gone}, {NULL}},
	.needs = WITH_VALUES, .on_clients = true, .leave = leave_maker};
