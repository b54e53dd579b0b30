/*
 * rights_fixture.h - the test plays a client whose token has rules.
 */
#ifndef TESTS_RIGHTS_FIXTURE_H
#define TESTS_RIGHTS_FIXTURE_H

#include "tests/unit/node/client_fixture.h"

#include "include/coordfs/cache.h"

#define TOKEN 7
#define NAME(text) wire_name(text, sizeof(text) - 1)
#define NEW(Type, TYPE, ...)                                                                       \
	(&(Wire__##Type){.base = PROTOBUF_C_MESSAGE_INIT(&wire__##TYPE##__descriptor), __VA_ARGS__})
#define COMMAND(KIND, Type, field, ...) WIRE_COMMAND(KIND, field, NEW(Type, field, __VA_ARGS__))
#define FRAME(KIND, Type, field, ...) WIRE_FRAME(KIND, field, NEW(Type, field, __VA_ARGS__))

static inline const struct state *state_of(struct world *w)
{
	return node_state(node_at(w, 1));
}

static inline uint64_t outcome(struct world *w, const struct one *o)
{
	flush(w, 1);
	a_while(w);
	assert_answer(o, ST_OK);
	return o->result;
}

static inline void on_token(void *arg, enum status st)
{
	on_done(arg, st, 0);
}

static inline enum status add_token(struct world *w, const struct core_token *t)
{
	struct one o = {0};
	enum status st = core_token_add(core_at(w, 1), t, on_token, &o);

	if (st == ST_WAITING) {
		(void)outcome(w, &o);
	}
	return st;
}

static inline void use_token(struct world *w, uint64_t id, uint64_t quota)
{
	static const char *const rules[] = {"take:queues/ci-", "push:queues/ci-", "lock:locks/ci-",
		"read:cache/conf", "write:cache/ci-"};
	struct core_token t = {
		id, {'t', (char)('0' + id)}, .rights = {.max_ttl_ms = TTL_MS, .quota = quota}};

	for (size_t i = 0; i < ARRAY_SIZE(rules); i++) {
		assert_null(rights_add(&t.rights, rules[i]));
	}
	assert_int_equal(add_token(w, &t), ST_WAITING);
	client_end.token = client_end.limited_by = id;
	connect_client(w);
}

static inline uint64_t create(struct world *w, const char *name, bool directory)
{
	const struct core_cache_create req = {
		.dir = CORE_CACHE_ROOT, .name = name_of(name), .directory = directory};
	struct one o = {0};

	(void)core_cache_create(core_at(w, 1), &req, on_done, &o);
	return outcome(w, &o);
}

/* The frame goes to the owner and the home, whichever members these are. */
static inline void to_all(struct world *w, const Wire__Frame *f)
{
	for (uint64_t to = 1; to <= 3; to++) {
		route(w, to, f);
	}
}

static inline uint64_t epoch(struct world *w)
{
	return state_epoch(state_of(w));
}

static inline enum status result_of(struct world *w, Wire__Command *command)
{
	const struct session *s = session_of(w, CLIENT);
	const uint64_t seq = s->last_seq + 1;
	const struct outcome *o;

	propose(w, s, command);
	assert_int_equal(s->last_seq, seq);
	o = state_outcome(s, seq);
	return o != NULL ? o->status : ST_MAX_;
}

#define FORBIDDEN(...) assert_int_equal(result_of(w, COMMAND(__VA_ARGS__)), ST_FORBIDDEN)
#define ALLOWED(...) assert_int_equal(result_of(w, COMMAND(__VA_ARGS__)), ST_OK)
/* The command has no result, or the leader drops it. */
#define TRY(...) propose(w, session_of(w, CLIENT), COMMAND(__VA_ARGS__))

#endif
