/*
 * client_fetch_test.c - a client with rules fetches a message that is in the store, while its
 * server cannot read the chunk that says where the message is.
 */
#include "tests/unit/node/rights_fixture.h"

#include "tests/unit/node/chunk_fixture.h"
#include "tests/unit/node/store_fixture.h"

#define SERVER 2
#define MESSAGES 24
#define LONG "a message that is worth the way to the store"

static struct {
	struct stored_thing thing;
	uint64_t queue;
	uint64_t first_id;
	uint64_t request;        /* the server's last one to the store; 0: none */
	unsigned found, missing; /* answers to the client */
} has;

static void env_put(
	void *ctx, const struct store_key *key, const struct core_bytes *parts, size_t n)
{
	has.thing = key->thing;
}

static void env_get(void *ctx, uint64_t request, const struct store_key *key, uint32_t part)
{
	has.request = request;
}

static void count_answers(void *ctx, uint64_t client, const void *frame, size_t len)
{
	struct wire_frame *decoded = NULL;
	const Wire__Frame *f;

	assert_int_equal(wire_decode_frame((const uint8_t *)frame + WIRE_FRAME_HEADER_BYTES,
				 len - WIRE_FRAME_HEADER_BYTES, &decoded),
		0);
	f = wire_frame_body(decoded);
	if (f->body_case == WIRE__FRAME__BODY_FETCHED) {
		has.found += f->fetched->found;
		has.missing += !f->fetched->found;
	}
	wire_frame_free(decoded);
}

static void push_stored(struct world *w)
{
	struct core_bytes jobs[MESSAGES];
	const struct core_push all = {.name = name_of("ci-jobs"), .messages = jobs, .n = MESSAGES};
	struct core_queue_info info;
	struct one o = {0};

	for (size_t i = 0; i < MESSAGES; i++) {
		jobs[i] = (struct core_bytes){LONG, strlen(LONG)};
	}
	(void)core_queue_push(core_at(w, 1), &all, on_done, &o);
	node_store_put_done(node_at(w, 1), &has.thing, ST_OK);
	has.first_id = outcome(w, &o);
	assert_true(core_queue_find(core_at(w, 1), all.name, &info));
	has.queue = info.queue;
}

/* The server's chunks are damaged, and the offers of the other members are kept back. */
static int setup_damage(void **state)
{
	struct world *w;

	(void)setup(state);
	w = *state;
	memset(&has, 0, sizeof has);
	for (uint64_t id = 1; id <= 3; id++) {
		struct env *env = &w->boxes[id].env;

		env->store_put = env_put;
		env->store_get = env_get;
		env->store_drop = env_drop;
		env->store_list = env_list;
	}
	restart_with_chunks(w, SERVER, 3);
	(void)settled_leader(w);
	use_token(w, TOKEN, 0);
	push_stored(w);
	take_snapshot(w, SERVER);
	w->boxes[SERVER].env.client_send = count_answers;
	keep(w, 1, SERVER, WIRE__FRAME__BODY_CHUNK_OFFER);
	keep(w, 3, SERVER, WIRE__FRAME__BODY_CHUNK_OFFER);
	damage(w, SERVER);
	return 0;
}

static int teardown_damage(void **state)
{
	(void)teardown(state);
	disks_fini();
	return 0;
}

/* The client names the message in the middle, and claims that this part has its bytes. */
static void fetch_while_damaged(struct world *w, uint32_t part)
{
	Wire__StoredBytes *place = NEW(StoredBytes, stored_bytes, has.thing.incarnation,
		has.thing.number, part, sizeof LONG - 1);

	send_frame(w, FRAME(FETCH, Fetch, fetch, 1, .stored = place, .queue = has.queue,
			      .id = has.first_id + MESSAGES / 2));
	a_while(w);
	assert_int_equal(has.missing, 0);
	assert_int_equal(has.request, 0);
}

static void repair(struct world *w)
{
	(void)release(w, 1, SERVER);
	(void)release(w, 3, SERVER);
	pass(w, TTL_MS);
	assert_int_equal(node_at(w, SERVER)->damage.chunks, 0);
}

/* The answer "missing" would count as a failed delivery, and could bury the job. */
static void a_fetch_waits_for_the_repair(void **state)
{
	struct world *w = *state;

	fetch_while_damaged(w, MESSAGES / 2);
	repair(w);
	node_store_got(node_at(w, SERVER), has.request, LONG, strlen(LONG));
	flush(w, SERVER);
	assert_int_equal(has.found, 1);
	assert_int_equal(has.missing, 0);
}

static void damage_gives_no_access_to_other_bytes(void **state)
{
	struct world *w = *state;

	fetch_while_damaged(w, 0);
	repair(w);
	assert_int_equal(has.request, 0);
	assert_int_equal(has.missing, 1);
}

static void a_waiting_fetch_ends_with_its_link(void **state)
{
	struct world *w = *state;

	fetch_while_damaged(w, MESSAGES / 2);
	connect_client(w);
	repair(w);
	assert_int_equal(has.request, 0);
	assert_int_equal(has.found + has.missing, 0);
}

#define DAMAGE_TEST(name) cmocka_unit_test_setup_teardown(name, setup_damage, teardown_damage)

int main(void)
{
	const struct CMUnitTest tests[] = {
		DAMAGE_TEST(a_fetch_waits_for_the_repair),
		DAMAGE_TEST(damage_gives_no_access_to_other_bytes),
		DAMAGE_TEST(a_waiting_fetch_ends_with_its_link),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
