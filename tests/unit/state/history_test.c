/*
 * history_test.c - the past of values: against a model, through snapshots, and at the limits.
 */
#include "core/history/internal.h"
#include "include/coordfs/history/moment.h"
#include "tests/lib/history_model.h"
#include "tests/unit/state/command_fixture.h"
#include "tests/unit/state/history_fixture.h"
#include "tests/unit/state/snapshot_state_fixture.h"

/* --- questions -------------------------------------------------------------------------------- */

struct asked {
	enum history_ask ask;
	bool is_final;
	enum status status;
	enum history_miss miss;
	struct past_text text;
	char bytes[64];
	size_t n_items;
	char after_name[CORE_NAME_MAX + 1];
	uint64_t before_serial;
};

/* core_history_fn */
static void answered(void *arg, const struct history_answer *a)
{
	struct asked *got = arg;

	got->status = a->status;
	got->miss = a->miss;
	got->text = history_answer_text(got->ask, a);
	got->n_items = a->n_items;
	got->before_serial = a->before_serial;
	if (a->len > 0) {
		memcpy(got->bytes, a->data, MIN(a->len, sizeof got->bytes - 1));
	}
	if (a->after_name.len > 0) {
		memcpy(got->after_name, a->after_name.bytes, a->after_name.len);
	}
}

static struct asked inquire(struct state_fixture *f, const char *path, struct history_question q)
{
	struct asked got = {.ask = q.ask};
	struct wire_buf packed = {0};
	Wire__HistoryQuestion w;
	struct history_inquiry inquiry = {f->state, .now_us = f->unix_ms * 1000 + 999,
		.question = &w, .answer = &packed, .examined = &(size_t){0}};
	Wire__HistoryAnswer *answer;

	q.path = (struct core_name){path, strlen(path)};
	q.user.privileged = q.user.uid == 0;
	q.len = HISTORY_READ_MAX;
	w = history_question_to_wire(&q);
	got.is_final = history_inquire(&inquiry);
	if (inquiry.data != NULL) {
		struct history_read *r = history_read_begin(NULL, inquiry.data, 0, q.len);

		assert_int_equal(history_read_result(r, &packed), ST_OK);
		history_read_free(NULL, r);
	}
	answer = wire__history_answer__unpack(NULL, packed.len, packed.data);
	history_deliver(answer, 0, answered, &got);
	wire__history_answer__free_unpacked(answer, NULL);
	wire_buf_fini(&packed);
	return got;
}

#define ASK(f, what, path, ...)                                                                    \
	inquire((f), (path), (struct history_question){HISTORY_ASK_##what, __VA_ARGS__})
#define assert_was(f, path, at, expected)                                                          \
	assert_string_equal(ASK(f, READ, path, .at_us = (at)).bytes, (expected))

static void assert_miss(struct asked got, enum history_miss expected)
{
	assert_true(got.is_final);
	assert_int_equal(got.status, ST_NOT_FOUND);
	assert_int_equal(got.miss, expected);
}

static uint64_t now(struct state_fixture *f)
{
	return state_history_clock(f->state);
}

/* Keep app/, which has the value x. Returns the first moment. */
static uint64_t keep_app(struct state_fixture *f)
{
	make_dir(f, "app");
	create(f, "app/x");
	write_at(f, "app/x", "one");
	KEEP(f, "app", .keep_ms = HOUR_MS);
	assert_status(f, ST_OK);
	return now(f);
}

/* --- against the model ------------------------------------------------------------------------ */

static const char *const tops[] = {"a", "b", "out"}; /* the first two may be kept */

struct path {
	char text[32];
};

static struct path draw_path(uint64_t *seed)
{
	static const char *const below[] = {
		"", "/x", "/x", "/y", "/y", "/d", "/d", "/d/x", "/d/x", "/d/d", "/d/d/x", "/x/y"};
	struct path p;

	(void)snprintf(p.text, sizeof p.text, "%s%s", tops[draw_below(seed, ARRAY_SIZE(tops))],
		below[draw_below(seed, ARRAY_SIZE(below))]);
	return p;
}

static void change_value(struct state_fixture *f, const struct value *v, uint64_t *seed)
{
	Wire__ValueSetAttr op = WIRE__VALUE_SET_ATTR__INIT;
	Wire__ValueAttr attr = WIRE__VALUE_ATTR__INIT;
	Wire__Command cmd;
	char text[24];

	if (!v->directory) {
		const uint64_t offset = draw_below(seed, 3) * CORE_DATA_PIECE;

		(void)snprintf(text, sizeof text, "%u", (unsigned)draw(seed));
		write_part(f, 1 + draw_below(seed, 2), v->file, offset, text,
			offset + 10 + draw_below(seed, 5000),
			draw_below(seed, 4) > 0 ? ALL : 1 + (int)draw_below(seed, 2));
		return;
	}
	attr.mode = (uint32_t)draw_below(seed, 0777);
	attr.uid = (uint32_t)draw_below(seed, 3);
	op.file = v->file;
	op.set = CORE_CACHE_SET_MODE | CORE_CACHE_SET_UID;
	op.attr = &attr;
	cmd = command_of(f, 1);
	cmd.op_case = WIRE__COMMAND__OP_VALUE_SET_ATTR;
	cmd.value_set_attr = &op;
	apply(f, &cmd);
}

static void change_setting(struct state_fixture *f, uint64_t *seed)
{
	static const uint64_t keeps_ms[] = {0, 60, HOUR_MS, HOUR_MS, HOUR_MS, HOUR_MS};
	const char *dir = tops[draw_below(seed, 2)];
	const uint64_t keep_ms = keeps_ms[draw_below(seed, ARRAY_SIZE(keeps_ms))];

	KEEP(f, dir, .keep_ms = keep_ms, .max_entries = 1 + draw_below(seed, 100));
}

static void change_something(struct state_fixture *f, uint64_t *seed)
{
	const struct path p = draw_path(seed), to = draw_path(seed);
	const struct value *v = value_at(f, p.text);
	const char *last = strrchr(p.text, '/');
	const uint64_t dice = draw_below(seed, 100);
	Wire__ValueCreate op = WIRE__VALUE_CREATE__INIT;

	f->unix_ms -=
		draw_below(seed, 5) == 0 ? 2 : 0; /* commands carry the times of their senders */
	if (dice < 4) {
		change_setting(f, seed);
	} else if (dice < 6) {
		seal(f);
	} else if (dice < 7) { /* its hidden values and its drafts go */
		end_session(f, 2, true);
		open_session(f, 2, false);
	} else if (v == NULL && dice < 15) {
		symlink_at(f, p.text, "x");
	} else if (v == NULL) {
		op.directory = (last == NULL || last[1] == 'd') != (draw_below(seed, 20) == 0);
		op.hidden = !op.directory && draw_below(seed, 3) == 0;
		make(f, 2, p.text, op);
	} else if (dice < 45) {
		change_value(f, v, seed);
	} else if (dice < 55) {
		link_at(f, p.text, to.text);
	} else if (dice < 70 || (last == NULL && !v->directory)) {
		remove_at(f, p.text, v->directory, false);
	} else if (dice < 92) {
		rename_at(f, p.text, to.text, false);
	} else {
		exchange_at(f, p.text, to.text);
	}
}

/* Compare one moment from the first that the history claims to have. Returns how many names. */
static size_t compare_a_moment(
	struct state_fixture *f, const struct history_model *m, uint64_t *seed)
{
	const uint64_t since_us = history_at(f, m->dir)->setting.since_us;
	const struct past_tree *t = &m->trees[m->n - 1 - draw_below(seed, MIN(m->n, 30))];
	const uint64_t at_us = MAX(t->from_us - draw_below(seed, 2), since_us);

	for (size_t i = 0; i <= t->n; i++) {
		const struct path other = draw_path(seed);
		const char *path = i < t->n ? t->names[i].path : other.text;

		for (enum history_ask ask = 0; path[0] == m->dir[0] && ask <= HISTORY_ASK_LIST;
			ask++) {
			const struct asked got =
				inquire(f, path, (struct history_question){ask, .at_us = at_us});

			assert_true(got.is_final);
			assert_string_equal(
				got.text.text, history_model_answer(m, ask, path, at_us).text);
		}
	}
	assert_miss(ASK(f, STAT, m->dir, .at_us = since_us - 1), HISTORY_TOO_EARLY);
	return t->n;
}

/* A snapshot that is written in slices, between commands. */
struct slices {
	struct state_snapshot *snap;
	struct wire_buf bytes;
	uint64_t digest; /* of the state when it began */
};

static void take_a_slice(struct state_fixture *f, struct slices *s)
{
	struct state *restored;

	if (s->snap == NULL) {
		s->digest = state_digest(f->state);
		s->snap = state_snapshot_begin(f->state);
	}
	if (state_snapshot_next(s->snap, 2000, &s->bytes)) {
		return;
	}
	state_snapshot_free(TAKE(s->snap));
	assert_int_equal(restore(s->bytes.data, s->bytes.len, &restored), 0);
	assert_int_equal(state_digest(restored), s->digest);
	state_check(restored);
	state_free(restored);
	s->bytes.len = 0;
}

static void restart(struct state_fixture *f, struct slices *s)
{
	state_snapshot_free(TAKE(s->snap));
	s->bytes.len = 0;
	take(f->state, &s->bytes);
	state_free(f->state);
	assert_int_equal(restore(s->bytes.data, s->bytes.len, &f->state), 0);
	state_set_hooks(f->state, hooks_of(f));
	s->bytes.len = 0;
}

/* Checks V28, V29. */
static void each_moment_is_the_tree_of_that_time(void **state)
{
	size_t compared = 0;

	for (uint64_t run = 1; run <= 40; run++) {
		struct state_fixture *f = fixture_new(NULL, 2);
		struct history_model models[] = {{tops[0]}, {tops[1]}};
		struct slices slices = {0};
		uint64_t seed = run;

		for (unsigned step = 1; step <= 600; step++) {
			change_something(f, &seed);
			for (struct history_model *m = models; m < models + 2; m++) {
				assert_true(history_model_note(m, f->state));
				compared += m->n > 0 ? compare_a_moment(f, m, &seed) : 0;
			}
			(step % 200 == 0 ? restart : take_a_slice)(f, &slices);
		}
		history_model_fini(&models[0]);
		history_model_fini(&models[1]);
		wire_buf_fini(&slices.bytes);
		fixture_free(f);
	}
	assert_true(compared > 20000);
}

static void slices_lead_to_the_same_entries(void **state)
{
	for (uint64_t run = 1; run <= 40; run++) {
		struct state_fixture *whole = fixture_new(NULL, 2), *sliced = fixture_new(NULL, 2);
		uint64_t seeds[] = {run, run};

		sliced->slice = 1 + 5 * run;
		for (unsigned step = 1; step <= 600; step++) {
			change_something(whole, &seeds[0]);
			change_something(sliced, &seeds[1]);
			assert_int_equal(state_digest(sliced->state), state_digest(whole->state));
		}
		fixture_free(whole);
		fixture_free(sliced);
	}
}

/* --- moments ---------------------------------------------------------------------------------- */

/* Checks V28. */
static void a_late_write_does_not_change_a_moment_that_was_read(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t at_us = keep_app(f) + 5000;

	f->unix_ms += 10;
	assert_false(ASK(f, READ, "app/x", .at_us = at_us).is_final);
	seal(f);
	assert_was(f, "app/x", at_us, "one");
	f->unix_ms -= 10;
	write_at(f, "app/x", "two");
	assert_was(f, "app/x", at_us, "one");
	assert_was(f, "app/x", now(f), "two");
}

/* Checks V31. */
static void a_moment_that_is_not_there_is_an_error(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t since_us = keep_app(f);

	assert_miss(ASK(f, LIST, "app", .at_us = since_us - 1), HISTORY_TOO_EARLY);
	assert_miss(ASK(f, LIST, "app", .at_us = since_us + 1000000), HISTORY_FUTURE);
	assert_miss(ASK(f, LIST, "other", .at_us = since_us), HISTORY_NOT_KEPT);
}

/* Write app/x, and return the time that `date -Is` prints then. */
static uint64_t write_dated(struct state_fixture *f, const char *text)
{
	write_at(f, "app/x", text);
	return f->unix_ms / 1000 * 1000000;
}

static void restart_at_once(struct state_fixture *f)
{
	struct slices slices = {0};

	restart(f, &slices);
	wire_buf_fini(&slices.bytes);
}

static void assert_ambiguous(struct state_fixture *f, uint64_t at_us)
{
	assert_miss(ASK(f, READ, "app/x", .at_us = at_us), HISTORY_CLOCK_SET_BACK);
	assert_miss(ASK(f, LIST, "", .at_us = at_us), HISTORY_CLOCK_SET_BACK);
}

/* Checks V31. */
static void a_time_that_the_clock_has_passed_twice_is_an_error_unless_it_is_listed(void **state)
{
	static const uint64_t steps_ms[] = {3500, 30500, HOUR_MS / 4};
	struct state_fixture *f = *state;

	(void)keep_app(f);
	make_dir(f, "idle");
	KEEP(f, "idle", .keep_ms = HOUR_MS);
	for (size_t i = 0; i < ARRAY_SIZE(steps_ms); i++) {
		uint64_t early_us, twice_us, listed_us;

		f->unix_ms += 10000;
		early_us = write_dated(f, "early") + 1000000;
		f->unix_ms += 10000 + steps_ms[i];
		(void)write_dated(f, "before the step");
		f->unix_ms -= steps_ms[i];
		twice_us = write_dated(f, "after the step");
		listed_us = now(f);
		for (unsigned round = 0; round < 2; round++) { /* in the second, it has caught up */
			assert_ambiguous(f, twice_us);
			assert_ambiguous(f, listed_us - 500000);
			assert_was(f, "app/x", early_us, "early");
			assert_was(f, "app/x", listed_us - 1, "before the step");
			assert_was(f, "app/x", listed_us, "after the step");
			assert_int_equal(ASK(f, LIST, "idle", .at_us = listed_us).status, ST_OK);
			f->unix_ms += steps_ms[i] + 1;
			seal(f);
			assert_was(f, "app/x", f->unix_ms * 1000, "after the step");
			restart_at_once(f);
		}
	}
}

static void a_small_correction_of_the_clock_refuses_nothing(void **state)
{
	struct state_fixture *f = *state;
	uint64_t at_us;

	(void)keep_app(f);
	f->unix_ms += 10000;
	seal(f);
	f->unix_ms -= 1900;
	at_us = write_dated(f, "two");
	assert_int_equal(ASK(f, READ, "app/x", .at_us = at_us).status, ST_OK);
	assert_was(f, "app/x", now(f), "two");
}

static void no_number_of_set_backs_makes_a_time_unambiguous_again(void **state)
{
	struct state_fixture *f = *state;
	uint64_t twice_us[100];

	(void)keep_app(f);
	for (size_t i = 0; i < ARRAY_SIZE(twice_us); i++) {
		f->unix_ms += 20000;
		seal(f);
		f->unix_ms -= 5000;
		twice_us[i] = write_dated(f, "two");
	}
	restart_at_once(f);
	for (size_t i = 0; i < ARRAY_SIZE(twice_us); i++) {
		assert_ambiguous(f, twice_us[i]);
	}
	assert_was(f, "app/x", twice_us[ARRAY_SIZE(twice_us) - 1] - 5000000, "two");
}

static void moments_are_parsed_as_they_are_printed(void **state)
{
	const uint64_t at_us = UINT64_C(1700000000000042);
	struct quantity_error error;
	uint64_t parsed;

	assert_string_equal(moment_print(at_us, 0).text, "2023-11-14T22:13:20.000042+00:00");
	for (int64_t offset_s = -12 * 3600; offset_s <= 14 * 3600; offset_s += 900) {
		assert_true(moment_parse(moment_print(at_us, offset_s).text,
			&(struct time_context){0}, &parsed, &error));
		assert_int_equal(parsed, at_us);
	}
	assert_true(moment_parse(
		"2023-11-14T22:13:20,000042999+00:00", &(struct time_context){0}, &parsed, &error));
	assert_int_equal(parsed, at_us);
	assert_false(
		moment_parse("2023-11-14T22:13:20", &(struct time_context){0}, &parsed, &error));
}

/* --- limits ----------------------------------------------------------------------------------- */

/* Checks V32. */
static void a_full_history_drops_only_its_own_oldest_entries(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t first_us = keep_app(f);

	write_at(f, "app/x", "two");
	make_dir(f, "busy");
	create(f, "busy/x");
	KEEP(f, "busy", .keep_ms = HOUR_MS, .max_bytes = HISTORY_BYTES_MIN);
	for (unsigned i = 0; i < 20; i++) {
		write_part(f, 1, value_at(f, "busy/x")->file, 0, "x", 300000, ALL);
		assert_status(f, ST_OK);
	}
	assert_int_equal(history_at(f, "busy")->setting.entries, 3);
	write_part(f, 1, value_at(f, "busy/x")->file, 0, "x", 2 * HISTORY_BYTES_MIN, ALL);
	write_at(f, "busy/x", "small");
	assert_status(f, ST_OK);
	assert_int_equal(history_at(f, "busy")->setting.entries, 0);
	assert_miss(ASK(f, READ, "busy/x", .at_us = now(f) - 1), HISTORY_TOO_EARLY);
	assert_was(f, "busy/x", now(f), "small");
	assert_was(f, "app/x", first_us, "one");
}

static void a_history_knows_that_a_limit_has_shortened_it(void **state)
{
	struct state_fixture *f = *state;

	(void)keep_app(f);
	KEEP(f, "app", .keep_ms = HOUR_MS, .max_entries = 2);
	write_at(f, "app/x", "two");
	f->unix_ms += 2 * HOUR_MS;
	write_at(f, "app/x", "three");
	write_at(f, "app/x", "four");
	assert_false(history_at(f, "app")->shortened);
	write_at(f, "app/x", "five");
	restart_at_once(f);
	assert_true(history_at(f, "app")->shortened);
	KEEP(f, "app", .keep_ms = HOUR_MS);
	assert_false(history_at(f, "app")->shortened);
	KEEP(f, "app", .keep_ms = HOUR_MS, .max_entries = 1);
	assert_true(history_at(f, "app")->shortened);
	KEEP(f, "app", .keep_ms = HOUR_MS);
	rename_at(f, "app", "elsewhere", false); /* two paths, which it has no room for */
	assert_true(history_at(f, "app")->shortened);
}

static void an_entry_stays_as_long_as_was_asked(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t first_us = keep_app(f);

	write_at(f, "app/x", "two");
	f->unix_ms += HOUR_MS - 2;
	create(f, "elsewhere");
	assert_was(f, "app/x", first_us, "one");
	create(f, "elsewhere");
	assert_miss(ASK(f, READ, "app/x", .at_us = first_us), HISTORY_TOO_EARLY);
}

/* Checks V32. */
static void all_limits_together_have_a_limit(void **state)
{
	struct state_fixture *f = *state;

	(void)keep_app(f);
	make_dir(f, "big");
	KEEP(f, "big", .keep_ms = 1, .max_bytes = HISTORY_BYTES_TOTAL - HISTORY_BYTES_DEFAULT + 1);
	assert_status(f, ST_NO_SPACE);
	KEEP(f, "big", .keep_ms = 1, .max_bytes = HISTORY_BYTES_TOTAL - HISTORY_BYTES_DEFAULT);
	assert_status(f, ST_OK);
	KEEP(f, "app", .keep_ms = 1, .max_bytes = HISTORY_BYTES_DEFAULT + 1);
	assert_status(f, ST_NO_SPACE);
	KEEP(f, "big", .keep_ms = 0);
	KEEP(f, "app", .keep_ms = 1, .max_bytes = HISTORY_BYTES_TOTAL);
	assert_status(f, ST_OK);
}

static void one_command_makes_or_drops_a_limited_number_of_entries(void **state)
{
	struct state_fixture *f = *state;
	const struct history *app, *other;
	char path[32];

	(void)keep_app(f);
	KEEP(f, "app", .keep_ms = HOUR_MS, .max_entries = HISTORY_ENTRIES_MAX + 1);
	assert_status(f, ST_TOO_BIG);
	make_dir(f, "other");
	make_dir(f, "other/d");
	for (unsigned i = 0; i < 1000; i++) {
		(void)snprintf(path, sizeof path, "other/d/%u", i);
		create(f, path);
	}
	KEEP(f, "other", .keep_ms = HOUR_MS);
	app = history_at(f, "app");
	other = history_at(f, "other");
	while (app->entries.n + other->entries.n <= HISTORY_ENTRIES_MAX) {
		rename_at(f, "other/d", "app/d", false);
		rename_at(f, "app/d", "other/d", false);
	}
	f->unix_ms += HOUR_MS;
	seal(f);
	assert_in_range(app->entries.n + other->entries.n, 1, 2002);
	seal(f);
	assert_int_equal(app->entries.n + other->entries.n, 0);
}

static void names_and_changes_come_in_pages(void **state)
{
	struct state_fixture *f = *state;
	struct asked page;
	char path[32];

	(void)keep_app(f);
	f->unchecked = true;
	for (unsigned i = 0; i < HISTORY_PAGE_MAX + 6; i++) {
		(void)snprintf(path, sizeof path, "app/%u", i);
		create(f, path);
	}
	rename_at(f, "app", "gone", false);
	page = ASK(f, LIST, "app", .at_us = now(f) - 1);
	assert_int_equal(page.n_items, HISTORY_PAGE_MAX);
	page = ASK(f, LIST, "app", .at_us = now(f) - 1,
		.after_name = {page.after_name, strlen(page.after_name)});
	assert_int_equal(page.n_items, 7);
	assert_string_equal(page.after_name, "");
	page = ASK(f, CHANGES, "app", .before_serial = 0);
	page = ASK(f, CHANGES, "app", .before_serial = page.before_serial);
	assert_int_equal(page.n_items, HISTORY_PAGE_MAX);
	page = ASK(f, CHANGES, "app", .before_serial = page.before_serial);
	assert_int_equal(page.n_items, 6 + 7 + 1);
	assert_int_equal(page.before_serial, 0);
}

/* --- rights and secrets ----------------------------------------------------------------------- */

/* Checks V33. */
static void a_history_stays_with_its_first_owner(void **state)
{
	struct state_fixture *f = *state;
	uint64_t seed = 1;

	make_dir(f, "app"); /* of the user 7 */
	keep_with(f, "app", (Wire__HistorySet){.uid = 8, .keep_ms = HOUR_MS});
	assert_status(f, ST_DENIED);
	keep_with(f, "app", (Wire__HistorySet){.uid = 7, .keep_ms = HOUR_MS});
	assert_status(f, ST_OK);
	while (value_at(f, "app")->uid != 2) {
		change_value(f, value_at(f, "app"), &seed);
	}
	keep_with(f, "app", (Wire__HistorySet){.uid = 2, .keep_ms = 0});
	assert_status(f, ST_DENIED);
	forget_as(f, "app", 2);
	assert_status(f, ST_DENIED);
	assert_int_equal(ASK(f, LIST, "app", {2}, .at_us = now(f)).status, ST_DENIED);
	assert_int_equal(ASK(f, CHANGES, "app", {2}).status, ST_DENIED);
	assert_int_equal(ASK(f, MOMENTS, "", {2}).n_items, 0);
	assert_int_equal(ASK(f, LIST, "", {2}, .at_us = now(f)).n_items, 0);
	assert_int_equal(ASK(f, LIST, "", {7}, .at_us = now(f)).n_items, 1);
}

/* Checks V29. */
static void a_write_that_keeps_the_version_is_recorded(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t first_us = keep_app(f);
	const struct value *v = value_at(f, "app/x");
	Wire__ValueBytes bytes = WIRE__VALUE_BYTES__INIT, *list = &bytes;
	Wire__ValueWrite op = WIRE__VALUE_WRITE__INIT;
	Wire__ValueAttr attr = WIRE__VALUE_ATTR__INIT;

	bytes.data = bytes_of("two");
	attr.mode = v->mode;
	attr.mtime_ns = v->mtime_ns;
	op.file = v->file;
	op.begin = op.end = true;
	op.size = bytes.data.len;
	op.n_bytes = 1;
	op.bytes = &list;
	op.version = v->version;
	op.attr = &attr;
	for (unsigned i = 0; i < 2; i++) { /* the second one changes nothing */
		Wire__Command cmd = command_of(f, 1);

		op.revision = v->revision + 1;
		cmd.op_case = WIRE__COMMAND__OP_VALUE_WRITE;
		cmd.value_write = &op;
		apply(f, &cmd);
		assert_status(f, ST_OK);
		assert_int_equal(history_at(f, "app")->setting.entries, 1);
	}
	assert_was(f, "app/x", first_us, "one");
}

/* Checks V34. */
static void forgetting_finds_the_bytes_under_their_former_name(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t first_us = keep_app(f);
	struct wire_buf snapshot = {0};
	uint64_t entries, draft_us;

	create(f, "app/.new");
	write_at(f, "app/.new", "hunter2");
	draft_us = now(f);
	rename_at(f, "app/.new", "app/secret", false);
	write_at(f, "app/secret", "changed");
	write_at(f, "app/x", "two");
	entries = history_at(f, "app")->setting.entries;
	forget_as(f, "app/secret", 7);
	assert_int_equal(f->token, 2);
	assert_int_equal(history_at(f, "app")->setting.entries, entries);
	assert_miss(ASK(f, READ, "app/.new", .at_us = draft_us), HISTORY_ERASED);
	assert_was(f, "app/secret", now(f), "changed");
	assert_was(f, "app/x", first_us, "one");
	take(f->state, &snapshot);
	assert_null(memmem(snapshot.data, snapshot.len, "hunter2", 7));
	wire_buf_fini(&snapshot);
}

static void links_are_followed_only_within_the_kept_directory(void **state)
{
	struct state_fixture *f = *state;

	(void)keep_app(f);
	make_dir(f, "app/d");
	symlink_at(f, "app/d/up", "./../x");
	symlink_at(f, "app/out", "../app/x");
	symlink_at(f, "app/loop", "loop");
	assert_string_equal(ASK(f, READ, "app/d/up", .at_us = now(f), .follow = true).bytes, "one");
	assert_miss(ASK(f, READ, "app/out", .at_us = now(f), .follow = true), HISTORY_BAD_LINK);
	assert_miss(ASK(f, READ, "app/loop", .at_us = now(f), .follow = true), HISTORY_BAD_LINK);
}

static void a_command_of_an_older_format_begins_no_history(void **state)
{
	struct state_fixture *f = *state;
	Wire__Command *cmd = COMMAND(HISTORY_SET, HistorySet, history_set, bytes_of("app"),
		.privileged = true, .keep_ms = HOUR_MS);

	make_dir(f, "app");
	cmd->format = WIRE_FORMAT_HISTORY - 1;
	assert_int_equal(submit(f, cmd), ST_TOO_OLD);
	assert_null(history_at(f, "app"));
}

static void an_expiry_is_told_from_a_removal(void **state)
{
	struct state_fixture *f = *state;
	const struct history_ring *entries;

	(void)keep_app(f);
	assert_ok(SUBMIT(f, VALUE_CREATE, ValueCreate, value_create, value_at(f, "app")->file,
		bytes_of("y"), .attr = MESSAGE(ValueAttr, value_attr, .ttl_ms = 1000)));
	f->unix_ms += 2000;
	remove_at(f, "app/x", false, false);
	remove_at(f, "app/y", false, true);
	entries = &history_at(f, "app")->entries;
	assert_int_equal(history_ring_at(entries, entries->n - 2)->change, HISTORY_REMOVED);
	assert_int_equal(history_ring_at(entries, entries->n - 1)->change, HISTORY_EXPIRED);
}

static void set_backs_that_overlap_leave_all_their_times_ambiguous(void **state)
{
	struct state_fixture *f = *state;
	uint64_t first_us, second_us;

	(void)keep_app(f);
	f->unix_ms += 60000;
	seal(f);
	f->unix_ms -= 30000;
	first_us = write_dated(f, "two");
	f->unix_ms += 20000; /* still behind the clock of the history */
	second_us = write_dated(f, "three");
	f->unix_ms += 60000;
	seal(f);
	assert_ambiguous(f, first_us);
	assert_ambiguous(f, second_us);
}

static void paths_are_limited_and_have_no_empty_part(void **state)
{
	const struct core_name part = {"d", 1};
	struct history_path p = {0};

	assert_int_equal(history_path_check(history_path_name(&p)), ST_NOT_FOUND);
	assert_int_equal(history_path_check((struct core_name){"d/", 2}), ST_NOT_FOUND);
	while (p.len <= HISTORY_DIR_PATH_MAX) {
		assert_true(history_path_enter(&p, part));
	}
	assert_false(history_path_enter(&p, part));
	assert_int_equal(p.len, HISTORY_DIR_PATH_MAX + 2);
	assert_ok(history_path_check(history_path_name(&p)));
	p.bytes[p.len++] = '/';
	p.bytes[p.len++] = 'd';
	assert_int_equal(history_path_check(history_path_name(&p)), ST_TOO_BIG);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_moment_is_the_tree_of_that_time),
		cmocka_unit_test(slices_lead_to_the_same_entries),
		unit_test_with_state(a_late_write_does_not_change_a_moment_that_was_read),
		unit_test_with_state(a_moment_that_is_not_there_is_an_error),
		unit_test_with_state(
			a_time_that_the_clock_has_passed_twice_is_an_error_unless_it_is_listed),
		unit_test_with_state(a_small_correction_of_the_clock_refuses_nothing),
		unit_test_with_state(no_number_of_set_backs_makes_a_time_unambiguous_again),
		cmocka_unit_test(moments_are_parsed_as_they_are_printed),
		unit_test_with_state(a_full_history_drops_only_its_own_oldest_entries),
		unit_test_with_state(a_history_knows_that_a_limit_has_shortened_it),
		unit_test_with_state(an_entry_stays_as_long_as_was_asked),
		unit_test_with_state(all_limits_together_have_a_limit),
		unit_test_with_state(one_command_makes_or_drops_a_limited_number_of_entries),
		unit_test_with_state(names_and_changes_come_in_pages),
		unit_test_with_state(a_history_stays_with_its_first_owner),
		unit_test_with_state(a_write_that_keeps_the_version_is_recorded),
		unit_test_with_state(forgetting_finds_the_bytes_under_their_former_name),
		unit_test_with_state(links_are_followed_only_within_the_kept_directory),
		unit_test_with_state(a_command_of_an_older_format_begins_no_history),
		unit_test_with_state(an_expiry_is_told_from_a_removal),
		unit_test_with_state(set_backs_that_overlap_leave_all_their_times_ambiguous),
		cmocka_unit_test(paths_are_limited_and_have_no_empty_part),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
