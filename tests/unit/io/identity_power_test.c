/*
 * identity_power_test.c - a power cut at any moment leaves the last identity that was stored, or
 * the one that was being stored.
 */
#include <errno.h>
#include <unistd.h>

#include "common/files.h"
#include "common/format.h"
#include "daemon/disk/identity.h"
#include "tests/unit/input/draw.h"
#include "tests/unit/io/power.h"

/* Identities are drawn by an initializer without names. So a new member stops the build here. */
#pragma GCC diagnostic error "-Wmissing-field-initializers"

#define STORES 6
#define CUTS 12 /* at each moment */

static char err[1024];

static void draw_uuid(uint8_t uuid[16])
{
	for (size_t i = 0; i < 16; i++) {
		uuid[i] = (uint8_t)draw(256);
	}
}

/* A condemned identity cannot be loaded: see identity_test.c. */
static struct identity draw_identity(uint64_t id)
{
	struct identity i = {id, {0}, draw(2) == 0, false, {0}, {{.id = 0}}, 0, {0}};

	draw_uuid(i.uuid);
	i.n_owners = 1 + draw(5);
	for (size_t k = 0; k < i.n_owners; k++) {
		const char *addr = FORMAT(64, "host%zu:%" PRIu64, k, 1 + draw(65535));

		i.owners[k] = (struct node_owner){id + k, {0}};
		draw_uuid(i.owners[k].uuid);
		assert_int_equal(
			identity_add_server(&i.servers, id + k, addr, draw(k + 1) == 0), 0);
	}
	if (draw(2) == 0) {
		raft_config_insert(&i.moves, &(struct raft_server){.id = id,
						     .addr = "moved:1",
						     .move = UINT32_MAX + draw(UINT32_MAX),
						     .arrived = draw(UINT32_MAX)});
	}
	return i;
}

static void assert_identity(const struct identity *got, const struct identity *stored)
{
	assert_memory_equal(got->uuid, stored->uuid, sizeof got->uuid);
	assert_int_equal(got->initialised, stored->initialised);
	assert_int_equal(got->n_owners, stored->n_owners);
	assert_memory_equal(got->owners, stored->owners, got->n_owners * sizeof *got->owners);
	assert_int_equal(got->servers.n, stored->servers.n);
	for (size_t k = 0; k < got->servers.n; k++) {
		assert_int_equal(got->servers.servers[k].id, stored->servers.servers[k].id);
		assert_int_equal(got->servers.servers[k].voter, stored->servers.servers[k].voter);
		assert_string_equal(got->servers.servers[k].addr, stored->servers.servers[k].addr);
	}
	assert_int_equal(got->moves.n, stored->moves.n);
	for (size_t k = 0; k < got->moves.n; k++) {
		assert_int_equal(got->moves.servers[k].id, stored->moves.servers[k].id);
		assert_int_equal(got->moves.servers[k].move, stored->moves.servers[k].move);
		assert_int_equal(got->moves.servers[k].arrived, stored->moves.servers[k].arrived);
		assert_string_equal(got->moves.servers[k].addr, stored->moves.servers[k].addr);
	}
}

static void empty(const char *dir)
{
	(void)unlink(PATH_IN(dir, "identity")); /* either may be missing */
	(void)unlink(PATH_IN(dir, "identity.tmp"));
}

/* `stored`: by id. `last`: the id of the last one whose store has returned; 0: none. */
static void cut_at(uint64_t moment, const char *dir, const struct identity *stored, uint64_t last)
{
	struct identity got;
	int rc;

	empty(dir);
	power_cut(moment, draw(UINT64_MAX), dir);
	rc = identity_load(dir, &got, err, sizeof err);
	if (rc == -ENOENT && last == 0) {
		return;
	}
	assert_int_equal(rc, 0);
	assert_in_range(got.id, last, last + 1);
	assert_identity(&got, &stored[got.id]);
	identity_fini(&got);
}

static void no_power_cut_loses_a_stored_identity(void **state)
{
	char dir[] = "/tmp/identity.XXXXXX";
	struct identity stored[STORES + 1];
	uint64_t returned[STORES + 1], last = 0;

	assert_non_null(mkdtemp(dir));
	power_record(dir);
	for (uint64_t id = 1; id <= STORES; id++) {
		stored[id] = draw_identity(id);
		assert_int_equal(identity_store(dir, &stored[id], err, sizeof err), 0);
		returned[id] = power_now();
	}
	power_stop();
	for (uint64_t moment = 0; last < STORES; moment++) {
		last += moment == returned[last + 1];
		for (unsigned i = 0; i < CUTS; i++) {
			cut_at(moment, dir, stored, last);
		}
	}
	for (uint64_t id = 1; id <= STORES; id++) {
		identity_fini(&stored[id]);
	}
	power_fini();
	empty(dir);
	assert_int_equal(rmdir(dir), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_power_cut_loses_a_stored_identity),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
