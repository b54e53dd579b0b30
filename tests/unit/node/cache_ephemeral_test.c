/*
 * cache_ephemeral_test.c - ephemeral values go with their owners, in time, and only then.
 *
 * The owners here have leases, of a node or of the cluster; the simulator and the mount tests have
 * those of the mount.
 */
#include "core/state/internal.h"

#include "tests/unit/node/cache_node_fixture.h"

#include "include/coordfs/cache/ephemeral.h"
#include "include/coordfs/lease.h"
#include "core/cache/internal.h"

#define FIRST (CORE_MAKER_LEASED | 1)
#define SECOND (CORE_MAKER_LEASED | 2)
#define LONG_MS 3600000
#define CLIENT 5

static enum status try_hold(
	struct world *w, uint64_t id, uint64_t file, uint64_t owner, const char *text)
{
	const struct core_cache_change change = {.resize = true,
		.bytes = text,
		.len = strlen(text),
		.maker = &(struct core_maker){.owner = owner, .pid = 7, .name = "web"}};
	struct one o;

	begin(w, id, "", file, &change, &o);
	if (o.answers == 0) {
		settle(w);
	}
	assert_int_equal(o.answers, 1);
	assert_int_equal(
		core_ephemeral_renew(core_at(w, id), owner, LONG_MS, 0), o.status == ST_OK);
	a_while(w);
	return o.status;
}

/* Returns the value "x", which the node holds. */
static uint64_t held(struct world *w, uint64_t id, const char *text)
{
	uint64_t file = create(w, id, "x", true);

	assert_int_equal(try_hold(w, id, file, FIRST, text), ST_OK);
	return file;
}

static const struct value *x_at(struct world *w, uint64_t id)
{
	return state_value_named(node_at(w, id)->state, CORE_CACHE_ROOT, name_of("x"));
}

static uint64_t follower(struct world *w)
{
	return leader_of(w) % 3 + 1;
}

static void it_goes_within_a_second_of_its_maker(void **state)
{
	struct world *w = *state;

	(void)held(w, 1, "here");
	pass(w, 3 * TTL_MS);
	assert_value(w, "x", "here");
	assert_true(core_ephemeral_end(core_at(w, 1), FIRST));
	pass(w, SECOND_MS);
	assert_value(w, "x", "-");
}

static void it_goes_when_the_lease_is_over(void **state)
{
	struct world *w = *state;

	(void)held(w, 1, "here");
	assert_true(core_ephemeral_renew(core_at(w, 1), FIRST, 2000, 0));
	pass(w, 1900);
	assert_non_null(x_at(w, 2));
	pass(w, SECOND_MS);
	assert_value(w, "x", "-");
	assert_false(core_ephemeral_renew(core_at(w, 1), FIRST, 2000, 0));
}

static void a_silent_node_loses_it_in_time_and_makes_it_again_under_its_last_name(void **state)
{
	struct world *w = *state;
	const uint64_t leader = leader_of(w), id = follower(w);
	const uint64_t file = create(w, id, "tmp", true);

	assert_int_equal(try_hold(w, id, file, FIRST, "here"), ST_OK);
	rename_name(w, leader, "tmp", "x");
	isolate(w, id);
	pass(w, TTL_MS / 2);
	assert_non_null(x_at(w, leader));
	pass(w, TTL_MS / 2 + SECOND_MS);
	assert_null(x_at(w, leader));
	heal(w);
	pass(w, TTL_MS);
	assert_value(w, "x", "here");
	assert_value(w, "tmp", "-");
	assert_int_equal(x_at(w, leader)->mode, 0644);
}

static void isolate_all(struct world *w)
{
	for (uint64_t id = 1; id <= 3; id++) {
		isolate(w, id);
	}
}

static void it_stays_unchanged_through_an_outage(void **state)
{
	struct world *w = *state;
	const uint64_t file = held(w, 1, "here"), version = x_at(w, 1)->version;
	const uint64_t session = node_at(w, 1)->lease.session;

	isolate_all(w);
	pass(w, 3 * TTL_MS);
	heal(w);
	pass(w, 3 * TTL_MS);
	assert_true(node_at(w, 1)->lease.session > session);
	assert_int_equal(x_at(w, 2)->file, file);
	assert_int_equal(x_at(w, 2)->version, version);
	remove_name(w, 2, "x");
	pass(w, TTL_MS);
	assert_value(w, "x", "-");
}

static void it_goes_after_an_outage_in_which_its_maker_has_ended(void **state)
{
	struct world *w = *state;

	(void)held(w, 1, "here");
	isolate_all(w);
	pass(w, 2 * TTL_MS);
	assert_true(core_ephemeral_end(core_at(w, 1), FIRST));
	heal(w);
	pass(w, TTL_MS);
	assert_value(w, "x", "-");
}

static void a_lease_can_be_renewed_after_an_outage(void **state)
{
	struct world *w = *state;
	const uint64_t file = held(w, 1, "here");

	assert_true(core_ephemeral_renew(core_at(w, 1), FIRST, TTL_MS, 0));
	isolate_all(w);
	pass(w, 3 * TTL_MS);
	heal(w);
	pass(w, TTL_MS);
	assert_true(node_lives(node_at(w, 1)));
	assert_int_equal(x_at(w, 2)->file, file);
	pass(w, TTL_MS + SECOND_MS);
	assert_value(w, "x", "-");
}

/* Otherwise an instance that has died during the outage is listed again. */
static void only_a_renewal_brings_it_back_after_its_lease_has_run_out(void **state)
{
	struct world *w = *state;
	const uint64_t leader = leader_of(w), id = follower(w);

	(void)held(w, id, "here");
	assert_true(core_ephemeral_renew(core_at(w, id), FIRST, 2 * TTL_MS, 0));
	isolate(w, id);
	pass(w, 3 * TTL_MS);
	assert_null(x_at(w, leader));
	heal(w);
	pass(w, TTL_MS * 3 / 4);
	assert_true(node_lives(node_at(w, id)));
	assert_null(x_at(w, leader));
	assert_true(core_ephemeral_renew(core_at(w, id), FIRST, 2 * TTL_MS, 0));
	pass(w, SECOND_MS);
	assert_value(w, "x", "here");
}

/* The session outlives the pause, and the first tick comes before any renewal is read. */
static void a_lease_does_not_run_while_its_node_is_paused(void **state)
{
	struct world *w = *state;
	const uint64_t file = held(w, 1, "here"), session = node_at(w, 1)->lease.session;

	assert_true(core_ephemeral_renew(core_at(w, 1), FIRST, TTL_MS / 4, 0));
	sleep_ms(w, TTL_MS / 3);
	pass(w, TTL_MS / 8);
	assert_true(core_ephemeral_renew(core_at(w, 1), FIRST, TTL_MS / 4, 0));
	assert_int_equal(node_at(w, 1)->lease.session, session);
	assert_int_equal(x_at(w, 2)->file, file);
}

static void a_pause_of_its_node_does_not_renew_a_lease(void **state)
{
	struct world *w = *state;

	(void)held(w, 1, "here");
	assert_true(core_ephemeral_renew(core_at(w, 1), FIRST, TTL_MS / 4, 0));
	sleep_ms(w, TTL_MS / 3);
	pass(w, TTL_MS / 3);
	assert_false(core_ephemeral_renew(core_at(w, 1), FIRST, TTL_MS / 4, 0));
}

/* The others may have a leader again at any time, and would remove the value one TTL later. */
static void a_client_with_a_value_soon_leaves_a_server_without_a_leader(void **state)
{
	struct world *w = *state;

	start_client(w, CLIENT, 1);
	(void)settled_leader(w);
	(void)held(w, CLIENT, "here");
	cut(w, 1, 2);
	cut(w, 1, 3);
	for (unsigned attempt = 0; attempt < 6; attempt++) {
		w->boxes[CLIENT].seeks = false;
		pass(w, TTL_MS * 2 / 3);
		assert_true(w->boxes[CLIENT].seeks);
		node_client_down(node_at(w, 1), CLIENT);
		node_client_up(node_at(w, 1), CLIENT, 0);
		node_server_up(node_at(w, CLIENT), 1);
	}
}

static void it_passes_from_an_ended_maker_to_a_living_one_without_a_gap(void **state)
{
	struct world *w = *state;
	const uint64_t file = held(w, 1, "first");

	assert_int_equal(try_hold(w, 1, file, SECOND, "second"), ST_OK);
	assert_true(core_ephemeral_renew(core_at(w, 1), SECOND, 100, 0));
	pass(w, SECOND_MS);
	assert_value(w, "x", "first");
	assert_int_equal(x_at(w, 2)->file, file);
}

static void on_lease(void *serial, enum status st, const struct core_lease *l,
	const struct core_lease_lock *lock)
{
	assert_int_equal(st, ST_OK);
	*(uint64_t *)serial = l->serial;
}

/* Makes the lease, or renews it. */
static uint64_t lease_called(struct world *w, uint64_t id, const char *name, uint32_t ttl_ms)
{
	struct core_lease_ref ref = {.owner = "anonymous", .ttl_ms = ttl_ms};
	uint64_t serial = 0;

	(void)snprintf(ref.id, sizeof ref.id, "%s", name);
	(void)core_lease_renew(core_at(w, id), &ref, true, on_lease, &serial);
	a_while(w);
	assert_int_not_equal(serial, 0);
	return serial;
}

static uint64_t new_lease(struct world *w, uint64_t id, uint32_t ttl_ms)
{
	return lease_called(w, id, "l", ttl_ms);
}

static void hold_with_standby(struct world *w, uint64_t id, uint64_t serial, uint64_t standby)
{
	const struct core_cache_change change = {.resize = true,
		.bytes = "here",
		.len = 4,
		.maker = &(struct core_maker){
			.session = serial, .owner = CORE_MAKER_CLUSTER_LEASE, .standby = standby}};
	struct one o;

	begin(w, id, "", create(w, id, "x", true), &change, &o);
	a_while(w);
	assert_int_equal(o.answers, 1);
	assert_int_equal(o.status, ST_OK);
}

static void hold_by_lease(struct world *w, uint64_t id, uint64_t serial)
{
	hold_with_standby(w, id, serial, 0);
}

static void it_waits_only_one_ttl_for_a_standby_that_does_not_come_back(void **state)
{
	struct world *w = *state;
	const uint64_t standby = lease_called(w, 1, "standby", 10 * SECOND_MS);

	hold_with_standby(w, 1, new_lease(w, 1, 2 * SECOND_MS), standby);
	for (int i = 0; i < 4; i++) {
		assert_value(w, "x", "here");
		pass(w, 3 * SECOND_MS);
		assert_int_equal(lease_called(w, 1, "standby", 10 * SECOND_MS), standby);
	}
	pass(w, 2 * SECOND_MS);
	assert_value(w, "x", "-");
}

static void a_lease_of_the_cluster_keeps_it_beyond_the_death_of_its_node(void **state)
{
	struct world *w = *state;
	const uint64_t leader = leader_of(w), id = follower(w);

	hold_by_lease(w, id, new_lease(w, id, 3 * TTL_MS));
	crash(w, id);
	pass(w, 3 * TTL_MS - SECOND_MS);
	assert_non_null(x_at(w, leader));
	pass(w, 2 * SECOND_MS);
	assert_null(x_at(w, leader));
}

static void a_write_for_a_lease_that_has_just_ended_does_not_stay(void **state)
{
	struct world *w = *state;
	const uint64_t serial = new_lease(w, 1, SECOND_MS);

	pass(w, 3 * SECOND_MS);
	hold_by_lease(w, 1, serial);
	pass(w, SECOND_MS);
	assert_value(w, "x", "-");
}

static void a_revert_survives_a_kill(void **state)
{
	struct world *w = *state;
	const uint64_t id = follower(w);
	struct core_data *former = core_data_new();

	(void)held(w, id, "second");
	assert_int_equal(core_data_write(&former, 0, "first", 5), 0);
	core_ephemeral_revert(core_at(w, id), FIRST, former);
	core_data_unref(former);
	crash(w, id);
	restart(w, id);
	pass(w, 2 * TTL_MS);
	assert_value(w, "x", "first");
}

static void a_node_that_returns_replaces_no_other_value(void **state)
{
	struct world *w = *state;
	const uint64_t leader = leader_of(w), id = follower(w);

	(void)held(w, id, "old");
	isolate(w, id);
	pass(w, TTL_MS + SECOND_MS);
	put(w, leader, create(w, leader, "x", false), "plain");
	heal(w);
	pass(w, TTL_MS);
	assert_value(w, "x", "plain");
}

static void a_removal_is_final(void **state)
{
	struct world *w = *state;

	(void)held(w, 1, "here");
	remove_name(w, 2, "x");
	pass(w, TTL_MS);
	assert_value(w, "x", "-");
	assert_false(core_ephemeral_end(core_at(w, 1), FIRST));
}

static void a_time_to_live_ends_it_too(void **state)
{
	struct world *w = *state;
	const struct core_cache_change ttl = {.set = CORE_CACHE_SET_TTL, .attr.ttl_ms = 500};
	struct one o;

	begin(w, 1, "", held(w, 1, "here"), &ttl, &o);
	pass(w, TTL_MS);
	assert_value(w, "x", "-");
}

static void a_removal_that_waits_for_the_line_spares_a_new_maker(void **state)
{
	struct world *w = *state;
	const uint64_t file = held(w, 1, "old");
	const struct core_cache_change empty = {.resize = true, .hold = true};
	struct one o;

	begin(w, 2, "", file, &empty, &o);
	a_while(w);
	assert_true(core_ephemeral_end(core_at(w, 1), FIRST));
	pass(w, CORE_CACHE_HOLD_MS / 2);
	assert_int_equal(try_hold(w, 2, file, SECOND, "new"), ST_OK);
	pass(w, TTL_MS);
	assert_value(w, "x", "new");
	assert_int_equal(x_at(w, 1)->file, file);
}

static void a_rewrite_after_the_end_makes_a_plain_value(void **state)
{
	struct world *w = *state;
	const uint64_t file = held(w, 1, "old");

	assert_true(core_ephemeral_end(core_at(w, 1), FIRST));
	put(w, 1, file, "plain");
	pass(w, TTL_MS);
	assert_value(w, "x", "plain");
}

static void it_survives_a_takeover_and_a_kill(void **state)
{
	struct world *w = *state;
	const uint64_t id = follower(w), file = held(w, id, "here");

	replace_process(w, id);
	crash(w, id);
	restart(w, id);
	pass(w, 2 * TTL_MS);
	assert_value(w, "x", "here");
	assert_int_equal(x_at(w, id)->file, file);
	assert_true(core_ephemeral_end(core_at(w, id), FIRST));
}

static void a_node_has_a_limit_of_makers(void **state)
{
	struct world *w = *state;
	const uint64_t file = held(w, 1, "here");
	struct core_maker maker = {.owner = FIRST};
	const struct core_cache_change change = {.maker = &maker};

	for (unsigned i = 0; i < CORE_MAKERS_MAX; i++, maker.owner++) {
		assert_int_equal(core_cache_change(core_at(w, 1), file, &change, NULL), ST_OK);
	}
	assert_int_equal(core_cache_change(core_at(w, 1), file, &change, NULL), ST_NO_SPACE);
}

/* --- beside many owners ----------------------------------------------------------------------- */

#define CROWD 2048u
#define REST_MS 10000u

static unsigned looks;

/* core_listener.cache_has_writer: a check asks once for each owner of the mount. */
static bool count_look(void *ctx, uint64_t file)
{
	looks++;
	return true;
}

static void on_crowd_made(void *files, enum status st, uint64_t file)
{
	assert_int_equal(st, ST_OK);
	*(uint64_t *)files = file;
}

/* Node 1 gets so many owners of the mount. */
static void add_crowd(struct world *w)
{
	const struct core_cache_change change = {.maker = &(struct core_maker){.pid = 7}};
	static uint64_t files[CROWD];
	char name[32];

	node_at(w, 1)->listener.cache_has_writer = count_look;
	notice(w, 1);
	for (unsigned i = 0; i < CROWD; i++) {
		struct core_cache_create req = {.dir = CORE_CACHE_ROOT, .attr = {.mode = 0644}};

		(void)snprintf(name, sizeof name, "up%u", i);
		req.name = name_of(name);
		(void)core_cache_create(core_at(w, 1), &req, on_crowd_made, &files[i]);
	}
	flush(w, 1);
	pass(w, SECOND_MS);
	for (unsigned i = 0; i < CROWD; i++) {
		assert_int_equal(core_cache_change(core_at(w, 1), files[i], &change, NULL), ST_OK);
	}
	flush(w, 1);
	pass(w, 3 * SECOND_MS);
}

static void await_pass(struct world *w)
{
	looks = 0;
	for (unsigned ms = 0; looks == 0; ms += 10) {
		assert_true(ms < REST_MS);
		pass(w, 10);
	}
}

static void many_makers_are_seldom_looked_at_and_yet_end_in_time(void **state)
{
	struct world *w = *state;

	add_crowd(w);
	(void)held(w, 1, "here");
	pass(w, SECOND_MS);
	looks = 0;
	pass(w, REST_MS);
	assert_in_range(looks, CROWD, 7 * CROWD); /* and not 50 passes */

	await_pass(w);
	assert_true(core_ephemeral_renew(core_at(w, 1), FIRST, 300, 0));
	pass(w, SECOND_MS);
	assert_null(x_at(w, 2));

	(void)held(w, 1, "again");
	pass(w, SECOND_MS);
	await_pass(w);
	assert_true(core_ephemeral_end(core_at(w, 1), FIRST));
	pass(w, SECOND_MS / 2);
	assert_null(x_at(w, 2));
}

/* The checks of all nodes within two seconds from `event`. The crowd is at rest meanwhile. */
static uint64_t checks_after(struct world *w, void (*event)(struct world *w))
{
	uint64_t count = 0;

	for (uint64_t id = 1; id <= 3; id++) {
		node_at(w, id)->caches->counters.checked = 0;
	}
	looks = 0;
	event(w);
	pass(w, 2 * SECOND_MS);
	for (uint64_t id = 1; id <= 3; id++) {
		count += node_at(w, id)->caches->counters.checked;
	}
	/* At rest, node 1 checks each of its owners every 1.8 s. */
	assert_in_range(looks, 0, 2 * CROWD);
	return count - looks;
}

static void hold_and_release(struct world *w)
{
	(void)held(w, 1, "here");
	assert_true(core_ephemeral_end(core_at(w, 1), FIRST));
}

static void hold_by_a_short_lease(struct world *w)
{
	hold_by_lease(w, 1, new_lease(w, 1, SECOND_MS));
}

static void move_a_directory(struct world *w)
{
	const struct core_cache_create req = {.dir = CORE_CACHE_ROOT,
		.name = name_of("old"),
		.directory = true,
		.attr = {.mode = 0755}};
	uint64_t dir;

	(void)core_cache_create(core_at(w, 1), &req, on_crowd_made, &dir);
	a_while(w);
	rename_name(w, 1, "old", "new");
}

static void add_a_client(struct world *w)
{
	start_client(w, CLIENT, 1);
}

static void an_event_checks_only_the_values_that_it_concerns(void **state)
{
	struct world *w = *state;

	add_crowd(w);
	assert_in_range(checks_after(w, hold_and_release), 1, 20);
	assert_null(x_at(w, 2));
	assert_in_range(checks_after(w, hold_by_a_short_lease), 1, 20);
	assert_null(x_at(w, 2));
	assert_int_equal(checks_after(w, move_a_directory), 0);
	assert_int_equal(checks_after(w, add_a_client), 0);
}

static void the_values_of_a_dead_node_go_over_several_ticks(void **state)
{
	struct world *w = *state;
	struct caches *c = node_at(w, 2)->caches;

	add_crowd(w);
	crash(w, 1);
	for (unsigned ms = 0; state_values_ephemeral(node_at(w, 2)->state) != NULL; ms += 10) {
		assert_true(ms < 3 * TTL_MS);
		c->counters.checked = 0;
		pass(w, 10);
		assert_in_range(c->counters.checked, 0, CROWD / 4);
	}
	assert_null(c->ephemerals);
}

static void it_goes_when_its_directory_moves_beyond_the_rules_of_its_token(void **state)
{
	static struct core_token token = {1, "team"};
	struct world *w = *state;
	struct core_cache_create req = {.dir = CORE_CACHE_ROOT,
		.name = name_of("own"),
		.directory = true,
		.attr = {.mode = 0755}};
	uint64_t file = 0;

	assert_null(rights_add(&token.rights, "write:cache/own/"));
	core_set_bearers(core_at(w, 1), &token, 1);
	for (unsigned depth = 0; depth < 3; depth++) {
		(void)core_cache_create(core_at(w, 1), &req, on_crowd_made, &file);
		a_while(w);
		req.dir = file;
		req.directory = depth == 0;
	}
	add_crowd(w);
	assert_int_equal(try_hold(w, 1, file, FIRST, "here"), ST_OK);
	assert_true(core_ephemeral_renew(core_at(w, 1), FIRST, LONG_MS, token.id));
	pass(w, SECOND_MS / 4);
	assert_non_null(state_value(node_at(w, 2)->state, file));
	rename_name(w, 2, "own", "other");
	pass(w, SECOND_MS / 4);
	assert_null(state_value(node_at(w, 2)->state, file));
}

/* The name of an owner comes from a client, and need not end. */
static void a_long_name_of_a_maker_is_cut(void **state)
{
	static const char name[] = "a name that is longer than its field";
	Wire__ValueAttr w = WIRE__VALUE_ATTR__INIT;

	w.maker_name = wire_name(name, strlen(name));
	assert_string_equal(value_attr_from_wire(&w).maker.name, "a name that is long");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cache_test(it_goes_within_a_second_of_its_maker),
		cache_test(it_goes_when_the_lease_is_over),
		cache_test(a_silent_node_loses_it_in_time_and_makes_it_again_under_its_last_name),
		cache_test(it_stays_unchanged_through_an_outage),
		cache_test(it_goes_after_an_outage_in_which_its_maker_has_ended),
		cache_test(a_lease_can_be_renewed_after_an_outage),
		cache_test(only_a_renewal_brings_it_back_after_its_lease_has_run_out),
		cache_test(a_lease_does_not_run_while_its_node_is_paused),
		cache_test(a_pause_of_its_node_does_not_renew_a_lease),
		cache_test(a_client_with_a_value_soon_leaves_a_server_without_a_leader),
		cache_test(it_passes_from_an_ended_maker_to_a_living_one_without_a_gap),
		cache_test(a_lease_of_the_cluster_keeps_it_beyond_the_death_of_its_node),
		cache_test(a_write_for_a_lease_that_has_just_ended_does_not_stay),
		cache_test(it_waits_only_one_ttl_for_a_standby_that_does_not_come_back),
		cache_test(a_revert_survives_a_kill),
		cache_test(a_node_that_returns_replaces_no_other_value),
		cache_test(a_removal_is_final),
		cache_test(a_time_to_live_ends_it_too),
		cache_test(a_removal_that_waits_for_the_line_spares_a_new_maker),
		cache_test(a_rewrite_after_the_end_makes_a_plain_value),
		cache_test(it_survives_a_takeover_and_a_kill),
		cache_test(a_node_has_a_limit_of_makers),
		cache_test(many_makers_are_seldom_looked_at_and_yet_end_in_time),
		cache_test(an_event_checks_only_the_values_that_it_concerns),
		cache_test(the_values_of_a_dead_node_go_over_several_ticks),
		cache_test(it_goes_when_its_directory_moves_beyond_the_rules_of_its_token),
		cache_test(a_long_name_of_a_maker_is_cut),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
