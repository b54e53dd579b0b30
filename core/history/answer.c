/*
 * answer.c - answers a question about histories from a server's state.
 *
 * The checks come in this order: is the path kept, may the asker read its history, does that have
 * the moment, and is the moment final? So only an asker with rights can cause a seal.
 */
#include "core/history/internal.h"

#include <stdio.h>

#include "include/coordfs/cache.h"
#include "core/state/author.h"
#include "core/state/values/data.h"

/* A moment that is so little ahead is waited for: the asker's clock is not the cluster's. */
#define AHEAD_MAX_US UINT64_C(100000)
#define PAGE_BYTES_MAX (1u << 20) /* arbitrary: a turn stays short */
#define PATH_BYTES_PER_NAME 32u   /* to walk a path takes about as long as to examine so many */
#define NAMES_PER_ITEM 16u        /* to list an item takes about as long as to examine so many */
#define LINKS_MAX 40u             /* as in Linux */
#define STEPS_MAX 16384u          /* parts of a path with its links; arbitrary */
/* Each step looks up the path so far; this limits the sum of their lengths. The longest path fits
 * if it has up to 250 parts. */
#define WALKED_BYTES_MAX (1u << 20)

/* --- parts of the answer ---------------------------------------------------------------------- */

void history_answer_add(struct wire_buf *answer, const Wire__HistoryAnswer *part)
{
	const size_t len = wire__history_answer__get_packed_size(part);

	if (len > 0) {
		answer->len += wire__history_answer__pack(part, wire_buf_reserve(answer, len));
	}
}

#define ADD(q, ...)                                                                                \
	history_answer_add((q)->answer,                                                            \
		&(Wire__HistoryAnswer){                                                            \
			.base = PROTOBUF_C_MESSAGE_INIT(&wire__history_answer__descriptor),        \
			__VA_ARGS__})

/* These two return false. */
static bool refuse(const struct history_inquiry *q, enum status st)
{
	ADD(q, .status = st);
	return false;
}

static bool miss(const struct history_inquiry *q, enum history_miss why)
{
	ADD(q, .status = ST_NOT_FOUND, .miss = why);
	return false;
}

static void add_setting(const struct history_inquiry *q, const struct history *h)
{
	Wire__HistorySetting w, *list = history_setting_to_wire(&h->setting, &w);

	ADD(q, .n_settings = 1, .settings = &list);
}

static void add_item(const struct history_inquiry *q, Wire__HistoryItem *item)
{
	*q->examined += NAMES_PER_ITEM;
	ADD(q, .n_items = 1, .items = &item);
}

static void add_name(
	const struct history_inquiry *q, struct core_name name, const struct history_view *view)
{
	Wire__HistoryItem item = WIRE__HISTORY_ITEM__INIT;
	char target[CORE_SYMLINK_MAX];
	Wire__HistoryStat w;

	item.name = wire_name(name.bytes, name.len);
	item.stat = history_stat_to_wire(&view->stat, &w);
	if (view->stat.type == HISTORY_SYMLINK && view->data != NULL && view->data->n_away == 0) {
		item.target =
			wire_name(target, core_data_read(view->data, 0, target, sizeof target));
	}
	add_item(q, &item);
}

static void add_change(const struct history_inquiry *q, const struct history_entry *e)
{
	Wire__HistoryItem item = WIRE__HISTORY_ITEM__INIT;
	struct history_path path;
	Wire__HistoryStat stat;
	Wire__Author author;

	history_path_of(e->name, &path);
	item.name = wire_name(path.bytes, path.len);
	item.stat = history_stat_to_wire(&(struct history_stat){e->type, .size = e->size}, &stat);
	item.time_us = e->time_us;
	item.change = e->change;
	item.author = author_to_wire(&e->author, &author);
	add_item(q, &item);
}

/* Count names or entries as examined, for this page and for the turn. */
static bool page_is_full(
	const struct history_inquiry *q, size_t *examined, size_t more, size_t listed)
{
	*examined += more;
	*q->examined += more;
	return *examined >= HISTORY_EXAMINED_MAX || listed == HISTORY_PAGE_MAX ||
	       q->answer->len >= PAGE_BYTES_MAX;
}

/* --- checks ----------------------------------------------------------------------------------- */

static struct core_name path_of(const struct history_inquiry *q)
{
	return (struct core_name){q->question->path.data, q->question->path.len};
}

static enum status refusal(const struct history_inquiry *q, const struct history *h)
{
	struct access need;

	if (!rights_allow(q->rights, history_access(h->setting.dir, &need))) {
		return ST_FORBIDDEN;
	}
	return history_admits(h, (struct history_user){q->question->uid, q->question->privileged})
		       ? ST_OK
		       : ST_DENIED;
}

/* The next history that the asker may read, or with NULL the first one. NULL: none. */
static const struct history *readable(const struct history_inquiry *q, const struct history *after)
{
	const struct history *h = after != NULL ? after->hh.next : state_histories(q->state);

	while (h != NULL && refusal(q, h) != ST_OK) {
		h = h->hh.next;
	}
	return h;
}

/* The history of the question's path. NULL: the answer says why not. */
static const struct history *history_asked(struct history_inquiry *q)
{
	const struct history *h = state_history(q->state, path_of(q));
	enum status st;

	if (h == NULL) {
		(void)miss(q, HISTORY_NOT_KEPT);
		return NULL;
	}
	st = refusal(q, h);
	q->is_forbidden = st == ST_FORBIDDEN;
	st = st == ST_OK ? history_path_check(path_of(q)) : st;
	return st == ST_OK || refuse(q, st) ? h : NULL;
}

/* Does a history begin at the moment, or have a change at it or just after it? */
static bool is_listed(const struct state *s, uint64_t at_us)
{
	for (const struct history *h = state_histories(s); h != NULL; h = h->hh.next) {
		const size_t n = history_ring_until(&h->entries, at_us + 1);

		if (h->setting.since_us == at_us ||
			(n > 0 && history_ring_at(&h->entries, n - 1)->time_us >= at_us)) {
			return true;
		}
	}
	return false;
}

/* A listed time names a change, and so means one tree whatever the clock has done. */
static bool is_unambiguous(const struct history_inquiry *q)
{
	const uint64_t at_us = q->question->at_us;

	return !state_history_passed_twice(q->state, at_us) || is_listed(q->state, at_us) ||
	       miss(q, HISTORY_CLOCK_SET_BACK);
}

/* HISTORY_MISSES_: the history has the moment, or will have it in an instant. */
static enum history_miss lack_of(const struct history_inquiry *q, const struct history *h)
{
	const uint64_t at_us = q->question->at_us;

	if (at_us > MAX(q->now_us + AHEAD_MAX_US, state_history_clock(q->state))) {
		return HISTORY_FUTURE;
	}
	return at_us < h->setting.since_us ? HISTORY_TOO_EARLY : HISTORY_MISSES_;
}

static bool has_moment(const struct history_inquiry *q, const struct history *h)
{
	const enum history_miss why = lack_of(q, h);

	if (why == HISTORY_TOO_EARLY) {
		add_setting(q, h);
	}
	return why == HISTORY_MISSES_ ? is_unambiguous(q) : miss(q, why);
}

static bool any_has_moment(const struct history_inquiry *q)
{
	enum history_miss why = HISTORY_NOT_KEPT;

	for (const struct history *h = state_histories(q->state);
		h != NULL && why != HISTORY_MISSES_; h = h->hh.next) {
		why = lack_of(q, h);
	}
	return why == HISTORY_MISSES_ ? is_unambiguous(q) : miss(q, why);
}

static bool is_final(const struct history_inquiry *q)
{
	return q->question->at_us <= state_history_clock(q->state);
}

/* --- a path at a moment ----------------------------------------------------------------------- */

static struct history_view view_of(
	const struct history_inquiry *q, const struct history *h, const struct history_path *path)
{
	*q->examined += 1 + path->len / 2; /* it may have so many parts */
	return history_view(q->state, h, history_path_name(path), q->question->at_us);
}

/* A path whose symbolic links are being followed, as in path_resolution(7). */
struct resolution {
	struct history_path *path;       /* the part that is resolved */
	char rest[2 * HISTORY_PATH_MAX]; /* the part that is not, from `at` on */
	size_t at;
	size_t walked_bytes;
	unsigned links;
};

/* Put the link's target before the rest. */
static bool follow(
	const struct history_inquiry *q, struct resolution *r, const struct history_view *link)
{
	char target[CORE_SYMLINK_MAX + 1], rest[sizeof r->rest];
	int len;

	if (link->stat.erased) {
		return miss(q, HISTORY_ERASED);
	}
	if (link->data->n_away > 0) {
		return refuse(q, ST_BYTES_LOST); /* no release puts a target into the store */
	}
	target[core_data_read(link->data, 0, target, CORE_SYMLINK_MAX)] = '\0';
	len = snprintf(rest, sizeof rest, "%s/%s", target, r->rest + r->at);
	if (++r->links > LINKS_MAX || target[0] == '/' || len >= (int)sizeof rest) {
		return miss(q, HISTORY_BAD_LINK);
	}
	memcpy(r->rest, rest, (size_t)len + 1);
	r->at = 0;
	history_path_leave(r->path);
	return true;
}

static bool step(const struct history_inquiry *q, const struct history *h, struct resolution *r,
	struct core_name part)
{
	struct history_view view = view_of(q, h, r->path);
	Wire__HistoryStat dir, *way = history_stat_to_wire(&view.stat, &dir);

	if (view.stat.type != HISTORY_DIRECTORY) {
		return refuse(q, view.stat.type == HISTORY_NOTHING ? ST_NOT_FOUND : ST_NOT_DIR);
	}
	ADD(q, .n_way = 1, .way = &way);
	if (part.len == 2 && memcmp(part.bytes, "..", 2) == 0) {
		history_path_leave(r->path);
		return r->path->len > 0 || miss(q, HISTORY_BAD_LINK);
	}
	r->walked_bytes += r->path->len;
	if (r->walked_bytes > WALKED_BYTES_MAX || part.len > CORE_NAME_MAX ||
		!history_path_enter(r->path, part)) {
		return refuse(q, ST_TOO_BIG);
	}
	view = view_of(q, h, r->path);
	return view.stat.type != HISTORY_SYMLINK || follow(q, r, &view);
}

/* Get the path that the question means. false: the answer says why not. */
static bool resolve(
	const struct history_inquiry *q, const struct history *h, struct history_path *ret_path)
{
	const struct core_name asked = path_of(q);
	struct resolution r = {.path = ret_path, .at = h->setting.dir.len};

	memcpy(ret_path->bytes, asked.bytes, asked.len);
	memcpy(r.rest, asked.bytes, asked.len);
	ret_path->len = q->question->follow ? r.at : asked.len;
	for (size_t steps = 0; q->question->follow && r.rest[r.at] != '\0'; steps++) {
		const char *part = r.rest + r.at;
		const size_t len = strcspn(part, "/");

		r.at += len + (part[len] == '/');
		if (steps == STEPS_MAX) {
			return miss(q, HISTORY_BAD_LINK);
		}
		if ((len > 1 || (len == 1 && part[0] != '.')) &&
			!step(q, h, &r, (struct core_name){part, len})) {
			return false;
		}
	}
	return true;
}

static void list(const struct history_inquiry *q, const struct history *h, struct core_name dir)
{
	const ProtobufCBinaryData after = q->question->after_name;
	struct history_walk w = history_walk_begin(
		q->state, h, dir, q->question->at_us, (struct core_name){after.data, after.len});
	size_t examined = 0, listed = 0;
	struct history_view view;
	struct core_name name;

	while (history_walk_next(&w, &name, &view)) {
		if (view.stat.type != HISTORY_NOTHING) {
			add_name(q, name, &view);
			listed++;
		}
		if (page_is_full(q, &examined, 1, listed)) {
			ADD(q, .after_name = wire_name(name.bytes, name.len));
			return;
		}
	}
}

static void answer_path(struct history_inquiry *q, const struct history *h)
{
	const enum history_ask ask = (enum history_ask)q->question->ask;
	struct history_path path;
	struct history_view view;
	Wire__HistoryStat stat;

	if (!resolve(q, h, &path)) {
		return;
	}
	view = view_of(q, h, &path);
	ADD(q, .stat = history_stat_to_wire(&view.stat, &stat));
	if (view.stat.type == HISTORY_NOTHING) {
		(void)miss(q, HISTORY_ABSENT);
	} else if (ask == HISTORY_ASK_LIST && view.stat.type != HISTORY_DIRECTORY) {
		(void)refuse(q, ST_NOT_DIR);
	} else if (ask == HISTORY_ASK_LIST && path.len > HISTORY_DIR_PATH_MAX) {
		(void)refuse(q, ST_TOO_BIG);
	} else if (ask == HISTORY_ASK_LIST) {
		list(q, h, history_path_name(&path));
	} else if (ask == HISTORY_ASK_READ && view.stat.type == HISTORY_DIRECTORY) {
		(void)refuse(q, ST_IS_DIR);
	} else if (ask == HISTORY_ASK_READ && view.stat.erased) {
		(void)miss(q, HISTORY_ERASED);
	} else if (ask == HISTORY_ASK_READ) {
		q->data = view.data;
	}
}

/* A directory whose history lacks the moment is listed, and fails when it is entered: to leave it
 * out would say that it did not exist. */
static void list_kept(const struct history_inquiry *q)
{
	for (const struct history *h = readable(q, NULL); h != NULL; h = readable(q, h)) {
		struct history_stat stat = {HISTORY_DIRECTORY};

		if (lack_of(q, h) == HISTORY_MISSES_) {
			stat = history_view(q->state, h, h->setting.dir, q->question->at_us).stat;
		}
		if (stat.type != HISTORY_NOTHING) {
			add_name(q, h->setting.dir, &(struct history_view){stat});
		}
	}
}

/* --- changes ---------------------------------------------------------------------------------- */

static void list_changes(const struct history_inquiry *q, const struct history *h)
{
	const struct history_name *top = history_name(h, path_of(q));
	const struct history_ring *entries;
	size_t examined = 0, listed = 0, i;

	add_setting(q, h);
	if (top == NULL) {
		return;
	}
	entries = top->children == NULL ? &top->entries : &h->entries;
	i = history_ring_until_serial(entries, q->question->before_serial - 1); /* 0 wraps around */
	while (i > 0) {
		const struct history_entry *e = history_ring_at(entries, --i);

		if (history_name_is_within(e->name, top)) {
			add_change(q, e);
			listed++;
		}
		if (i > 0 && page_is_full(q, &examined, 1 + e->name->path_len / PATH_BYTES_PER_NAME,
				     listed)) {
			ADD(q, .before_serial = e->serial);
			return;
		}
	}
}

/* The latest moment before this one at which a readable history has an entry; 0: none. */
static uint64_t moment_before(const struct history_inquiry *q, uint64_t time_us)
{
	uint64_t latest_us = 0;

	for (const struct history *h = readable(q, NULL); h != NULL; h = readable(q, h)) {
		const size_t n = history_ring_until(&h->entries, time_us - 1);

		if (n > 0) {
			latest_us = MAX(latest_us, history_ring_at(&h->entries, n - 1)->time_us);
		}
	}
	return latest_us;
}

static void list_moments(const struct history_inquiry *q)
{
	Wire__HistoryItem item = WIRE__HISTORY_ITEM__INIT;

	item.time_us = moment_before(q, UINT64_MAX);
	for (unsigned i = 0; i < HISTORY_LATEST && item.time_us != 0; i++) {
		add_item(q, &item);
		item.time_us = moment_before(q, item.time_us);
	}
}

/* --- questions -------------------------------------------------------------------------------- */

static bool inquire_of_all(const struct history_inquiry *q)
{
	if (q->question->ask == HISTORY_ASK_CHANGES) {
		for (const struct history *h = readable(q, NULL); h != NULL; h = readable(q, h)) {
			add_setting(q, h);
		}
	} else if (q->question->ask == HISTORY_ASK_MOMENTS) {
		list_moments(q);
	} else if (q->question->ask == HISTORY_ASK_READ) {
		(void)refuse(q, ST_IS_DIR);
	} else if (any_has_moment(q) && q->question->ask == HISTORY_ASK_LIST) {
		if (!is_final(q) && readable(q, NULL) != NULL) {
			return false;
		}
		list_kept(q);
	}
	return true;
}

bool history_inquire(struct history_inquiry *q)
{
	const struct history *h;

	if (q->question->path.len == 0 || q->question->ask == HISTORY_ASK_MOMENTS) {
		return inquire_of_all(q);
	}
	h = history_asked(q);
	if (h != NULL && q->question->ask == HISTORY_ASK_CHANGES) {
		list_changes(q, h);
	} else if (h != NULL && has_moment(q, h)) {
		if (!is_final(q)) {
			return false;
		}
		answer_path(q, h);
	}
	return true;
}
