/*
 * redis.c - requests to the store, until they are answered: see redis.h.
 *
 *   WAITS --its server is up--> SENT --answered--> reported, freed
 *     ^                          | \--a put--> COPIES --all replicas have it, or one fails--> OVER
 *     +-- broken, moved, busy ---+                |                                            |
 *     ^                                           |                                        reported
 *     +----------------- broken ------------------+
 */
#include "daemon/net/redis/redis.h"

#include <inttypes.h>
#include <stdio.h>
#include <utlist.h>

#include "common/format.h"
#include "daemon/net/redis/internal.h"

#define TICK_MS 50
/* Pause before a server that is loading, or has no majority, is asked again. */
#define BUSY_MS 100
#define BUSY_TOLD_MS 10000
/* Limit of redirections in a row: servers with outdated maps may redirect in circles. */
#define HOPS_MAX 5
#define CHECK_MS 1000
/* A replica lags if a put waits so long for it. A link stays slow while it is idle, so that is
 * remembered for a while. Both arbitrary. */
#define LAG_MS 250
#define LAG_REMEMBERED_MS 300000
/* A full server has room again when it could take the refused put twice, and at least this. With
 * less, each next value would be accepted, and then go into the log. */
#define ROOM_BYTES (1u << 20)
/* How long one WAIT takes at most. Later commands on the same connection wait as well. */
#define COPY_MS 100
/* Further drops are ignored, and the sweep (core/store/sweep.c) deletes those things later.
 * Arbitrary. */
#define DROPS_MAX 65536u
#define LIST_COUNT "500"
#define PART_DIGITS_MAX 12
/* Checks repeat while parts are missing, and seldom make a new connection for that. Arbitrary. */
#define TRUSTED_BY_CHECKS_MS 60000

/* --- operations ----------------------------------------------------------------------------- */

static void move(struct redis_op *op, enum redis_op_state to)
{
	DL_DELETE(op->redis->ops[op->state], op);
	op->state = to;
	DL_APPEND(op->redis->ops[to], op);
}

static struct redis_op *op_new(struct redis *r, enum redis_op_kind kind,
	const struct store_key *key, int argc, const char **argv, const size_t *lens)
{
	struct redis_op *op = xcalloc(1, sizeof *op);
	long long len = redisFormatCommandArgv(&op->command, argc, argv, lens);

	NEED_MEMORY(len > 0);
	op->redis = r;
	op->kind = kind;
	op->key = *key;
	op->len = (size_t)len;
	op->slot = redis_slot(argv[1], lens[1]);
	DL_APPEND(r->ops[REDIS_OP_WAITS], op);
	return op;
}

/* Create a command such as "HGET": a word, the key, a part. */
static struct redis_op *op_of_part(struct redis *r, enum redis_op_kind kind, const char *word,
	const struct store_key *key, uint32_t part)
{
	char name[REDIS_KEY_MAX];
	char field[PART_DIGITS_MAX];
	const char *argv[] = {word, name, field};
	const size_t lens[] = {strlen(word), redis_key_format(key, name),
		(size_t)snprintf(field, sizeof field, "%" PRIu32, part)};

	return op_new(r, kind, key, part == STORE_ALL_PARTS ? 2 : 3, argv, lens);
}

/* Mark as forgotten: its result is not wanted any more. */
static void unlist(struct redis_op *op)
{
	struct redis *r = op->redis;

	if (op->forgotten) {
		return;
	}
	op->forgotten = true;
	if (op->kind == REDIS_PUT) {
		HASH_DEL(r->puts, op);
	} else if (op->kind == REDIS_GET) {
		HASH_DEL(r->gets, op);
	} else {
		r->n_drops--;
	}
}

static void op_free(struct redis_op *op)
{
	unlist(op);
	DL_DELETE(op->redis->ops[op->state], op);
	redisFreeCommand(op->command);
	free(op);
}

/* Free the operation, or if it is SENT, let its reply free it. */
static void forget(struct redis_op *op)
{
	unlist(op);
	if (op->state != REDIS_OP_SENT) {
		op_free(op);
	}
}

static void wait_for(struct redis_op *op, uint64_t ms)
{
	op->after_ms = uv_now(op->redis->loop) + ms;
	move(op, REDIS_OP_WAITS);
}

static void put_ends(struct redis_op *op, enum status st)
{
	const struct stored_thing thing = op->key.thing;
	struct redis *r = op->redis;

	if (st == ST_OK) {
		redis_replicas_note_put(&op->link->replicas, op->before);
	}
	op_free(op);
	r->events.put(r->events.ctx, &thing, st);
}

/* --- sending -------------------------------------------------------------------------------- */

static void on_reply(void *arg, const redisReply *reply);
static void tell_busy(struct redis *r, struct redis_link *l, const char *text);

static void send_to(struct redis_op *op, struct redis_link *l)
{
	op->link = l;
	move(op, REDIS_OP_SENT);
	redis_link_ask(l, op->command, op->len, on_reply, op);
}

/* A server that refuses a kind of request gets one of them in BUSY_MS, however many wait. */
static bool takes_turn(struct redis_link *l, const struct redis_op *op)
{
	uint64_t *next_ms = &l->next_ms[op->kind];

	if (uv_now(l->loop) < *next_ms) {
		return false;
	}
	*next_ms = *next_ms != 0 ? uv_now(l->loop) + BUSY_MS : 0;
	return true;
}

/* Why the server may have been replaced before `since_ms`. NULL: it was still the master then. */
static const char *doubt_about(struct redis *r, struct redis_link *l, uint64_t since_ms)
{
	if (!redis_sentinels_confirm(r, since_ms)) {
		return "too few Sentinels name it";
	}
	if (!redis_map_confirm(r, l, since_ms)) {
		return "it says that its cluster is down";
	}
	return redis_replica_is_promoted(r, l) ? "one of its replicas was promoted" : NULL;
}

/* Must a get that has missed wait for its server to be confirmed? After REDIS_DOWN_MS it begins
 * anew: the present server may have the part, and that needs no confirmation. */
static bool awaits_confirmation(struct redis_op *op, struct redis_link *l)
{
	const char *doubt = op->missed_ms != 0 ? doubt_about(op->redis, l, op->missed_ms) : NULL;

	if (doubt == NULL) {
		return false;
	}
	if (uv_now(l->loop) < op->missed_ms + REDIS_DOWN_MS) {
		return true;
	}
	tell_busy(op->redis, l,
		FORMAT(128, "bytes were not found, and it may be a former master: %s", doubt));
	op->missed_ms = 0;
	return false;
}

static void start(struct redis_op *op)
{
	struct redis_link *l = redis_map_find(op->redis, op->slot);

	if (l == NULL || awaits_confirmation(op, l) || !takes_turn(l, op)) {
		return;
	}
	if (op->missed_ms != 0) {
		redis_link_ask_role(l);
	}
	send_to(op, l);
}

static void start_check(struct redis *r, uint64_t request, const struct store_key *key,
	uint32_t part, uint32_t len, bool measures)
{
	struct redis_op *op = op_of_part(r, REDIS_GET, measures ? "HSTRLEN" : "HGET", key, part);

	op->request = request;
	op->part = part;
	op->checks = true;
	op->measures = measures;
	op->least_len = len;
	HASH_ADD(hh, r->gets, request, sizeof op->request, op);
	start(op);
}

void redis_start_waiting(struct redis *r)
{
	uint64_t now_ms = uv_now(r->loop);
	struct redis_op *op, *next;
	size_t left = 0;

	/* Count first: an operation that fails at once is appended again. */
	DL_COUNT(r->ops[REDIS_OP_WAITS], op, left);
	for (op = r->ops[REDIS_OP_WAITS]; left > 0; op = next, left--) {
		next = op->next;
		if (now_ms >= op->after_ms) {
			start(op);
		}
	}
}

/* --- copies --------------------------------------------------------------------------------- */

static void copy(struct redis_link *l, struct redis *r);

struct copies_question {
	struct redis *redis;
	struct redis_link *link;
	uint64_t last;   /* the last put that the question covers */
	long long count; /* of the replicas that have them; -1: WAIT has failed */
};

/* Send the unconfirmed puts of `l` again: the server may have lost them with a failover. */
static void write_again(struct redis *r, const struct redis_link *l)
{
	struct redis_op *op, *next;

	DL_FOREACH_SAFE (r->ops[REDIS_OP_COPIES], op, next) {
		if (op->link == l) {
			wait_for(op, BUSY_MS);
		}
	}
}

/* Report the puts up to `last` with `st`. They move to OVER first, because the callback may drop
 * other operations, including those in this loop. */
static void copies_end(struct redis *r, const struct redis_link *l, uint64_t last, enum status st)
{
	struct redis_op *op, *next;

	DL_FOREACH_SAFE (r->ops[REDIS_OP_COPIES], op, next) {
		if (op->link == l && op->copy <= last) {
			move(op, REDIS_OP_OVER);
		}
	}
	while (r->ops[REDIS_OP_OVER] != NULL) {
		put_ends(r->ops[REDIS_OP_OVER], st);
	}
}

static void on_waited(void *arg, const redisReply *reply)
{
	struct copies_question *q = arg;

	q->count = reply != NULL && reply->type == REDIS_REPLY_INTEGER ? reply->integer : -1;
	if (reply != NULL && reply->type == REDIS_REPLY_ERROR) { /* a replica, or it forbids WAIT */
		tell_busy(q->redis, q->link, reply->str);
		redis_map_doubt(q->redis);
	}
}

/* The last put that all replicas have by their offsets. A replica that is always a little behind
 * never satisfies a WAIT, which asks for the newest write. */
static uint64_t last_confirmed(const struct redis *r, const struct redis_link *l)
{
	struct redis_op *op;
	uint64_t last = 0;

	DL_FOREACH (r->ops[REDIS_OP_COPIES], op) {
		if (op->link != l) {
			continue;
		}
		op->offset = op->offset != 0 ? op->offset : l->replicas.master_offset;
		if (op->offset != 0 && op->offset <= l->replicas.confirmed) {
			last = op->copy;
		}
	}
	return last;
}

/* The oldest put that the replicas of `l` have not confirmed tells how slow they are. */
static void note_lag(struct redis *r, struct redis_link *l)
{
	const uint64_t now_ms = uv_now(r->loop);
	const struct redis_op *op;

	DL_SEARCH_SCALAR(r->ops[REDIS_OP_COPIES], op, link, l);
	if (op == NULL || op->offset == 0) {
		return;
	}
	if (now_ms >= op->copy_ms + LAG_MS) {
		r->lags_until_ms = now_ms + LAG_REMEMBERED_MS;
	}
	if (now_ms >= op->copy_ms + REDIS_DOWN_MS) {
		redis_replicas_note_slow(&l->replicas, op->offset, now_ms);
	}
}

/* WAIT only counts replicas. This reply to the ROLE behind it tells whether they are the right
 * ones: any replica that has confirmed is among the needed ones now. */
static void on_copied(void *arg, const redisReply *reply)
{
	const struct copies_question q = *(struct copies_question *)arg;
	struct redis_link *l = q.link;

	free(arg);
	l->copies = false;
	redis_link_take_role(l, reply);
	if (l->step != LINK_UP) {
		return; /* on_down() handles it */
	}
	redis_paired_save(q.redis, l);
	if (q.count < 0 || l->replica || !l->replicas.follow) {
		redis_link_set_alone(l);
		copies_end(q.redis, l, q.last, ST_BUSY);
	} else {
		const bool all = (size_t)q.count >= l->replicas.needed;

		l->alone_ms = 0;
		copies_end(q.redis, l, all ? q.last : last_confirmed(q.redis, l), ST_OK);
		note_lag(q.redis, l);
	}
	copy(l, q.redis);
}

static void ask_for_copies(struct redis_link *l, struct redis *r)
{
	struct copies_question *q;

	if (l->copies || l->step != LINK_UP) {
		return;
	}
	l->copies = true;
	q = xcalloc(1, sizeof *q);
	*q = (struct copies_question){.redis = r, .link = l, .last = r->last_copy};
	redis_link_askf(l, on_waited, q, "WAIT %d %d", (int)MAX(l->replicas.needed, 1), COPY_MS);
	redis_link_askf(l, on_copied, q, "ROLE");
}

/* Ask with one WAIT for all puts that are waiting for a replica of `l`. */
static void copy(struct redis_link *l, struct redis *r)
{
	struct redis_op *op;

	DL_SEARCH_SCALAR(r->ops[REDIS_OP_COPIES], op, link, l);
	if (op != NULL) {
		ask_for_copies(l, r);
	}
}

/* A master that is alone gets no puts, so only this notices that its replicas confirm again. */
static void check_replicas(struct redis *r)
{
	struct redis_link *l;

	DL_FOREACH (r->map.links, l) {
		redis_paired_save(r, l);
		if (l->alone_ms != 0 && !l->replica) {
			ask_for_copies(l, r);
		}
	}
}

bool redis_is_alone_for(const struct redis *r, const struct redis_link *l, uint64_t ms)
{
	return l->alone_ms != 0 && uv_now(r->loop) >= l->alone_ms + ms && redis_map_uses(r, l);
}

/* --- replies -------------------------------------------------------------------------------- */

static void on_asking(void *arg, const redisReply *reply)
{
	/* The reply to the next command shows the result. */
}

static void redirected(struct redis_op *op, const struct redis_redirection *to)
{
	struct redis_link *l = redis_map_redirected(op->redis, op->link, to);

	if (to->ask && l != NULL && l->step == LINK_UP) {
		redis_link_askf(l, on_asking, NULL, "ASKING");
		send_to(op, l);
	} else {
		wait_for(op, ++op->hops > HOPS_MAX ? BUSY_MS : 0);
	}
}

/* The text goes into reports, so it keeps only visible ASCII. */
static void on_trouble(void *ctx, const struct redis_link *l, const char *text)
{
	struct redis *r = ctx;

	if (l->wanted == REDIS_WANTS_SENTINEL && r->map.links != NULL) {
		return; /* the master's own trouble says more */
	}
	(void)snprintf(r->trouble, sizeof r->trouble, "%.100s: %.150s", l->addr, text);
	redis_make_visible(r->trouble);
}

/* Trace seldom: thousands of operations may get the same error. */
static void tell_busy(struct redis *r, struct redis_link *l, const char *text)
{
	uint64_t now_ms = uv_now(r->loop);

	on_trouble(r, l, text);
	if (now_ms >= l->told_ms + BUSY_TOLD_MS) {
		l->told_ms = now_ms;
		TRACE(&r->o.trace, TRACE_WARN, "store.busy", "server=%s text=\"%s\"", l->addr,
			text);
	}
}

static void refused(struct redis_op *op, const char *text)
{
	struct redis *r = op->redis;
	struct redis_redirection to;

	if (redis_redirection_parse(text, &to)) {
		redirected(op, &to);
		redis_start_waiting(r);
		return;
	}
	if (strncmp(text, "OOM ", 4) == 0 && op->kind == REDIS_PUT) {
		op->link->next_ms[REDIS_PUT] = 0; /* this put is not repeated */
		op->link->lacks_bytes = MAX(2 * op->len, ROOM_BYTES);
		put_ends(op, ST_NO_SPACE);
		return;
	}
	op->link->next_ms[op->kind] = uv_now(r->loop) + BUSY_MS;
	if (strncmp(text, "NOREPLICAS ", 11) == 0 && op->link->paired) { /* min-replicas-to-write */
		redis_link_set_alone(op->link);
		if (op->kind == REDIS_PUT) {
			put_ends(op, ST_BUSY);
		} else {
			op->busy = false;
			wait_for(op, CHECK_MS);
		}
		return;
	}
	tell_busy(r, op->link, text);
	redis_map_doubt(r);                /* an error such as READONLY, CLUSTERDOWN or LOADING */
	if (op->link->questions == NULL) { /* once for a run of errors */
		redis_link_ask_role(op->link);
	}
	op->busy = true;
	wait_for(op, BUSY_MS);
}

/* May the name in the URL lead to a promoted replica of the server that lacks the part? A recent
 * connection is trusted, so that many lost parts do not keep the link down. */
static bool may_be_replaced(const struct redis_op *op)
{
	return !op->redis->map.cluster && op->redis->sentinels == NULL && op->link->alone_ms != 0 &&
	       op->link->begun_ms + (op->checks ? TRUSTED_BY_CHECKS_MS : CHECK_MS) <= op->missed_ms;
}

/* A former master lacks what other nodes have put into the new one. So a part is missing only if
 * the server lacks it again, after its role has been confirmed: see start(). */
static void got(struct redis_op *op, const redisReply *reply)
{
	const struct redis_events *events = &op->redis->events;
	const uint64_t request = op->request;
	const bool checks = op->checks;
	const bool found =
		op->measures ? reply->type == REDIS_REPLY_INTEGER && reply->integer >= op->least_len
			     : reply->type == REDIS_REPLY_STRING && reply->len >= op->least_len;

	if (!found && op->missed_ms == 0) {
		op->missed_ms = uv_now(op->redis->loop);
		wait_for(op, 0);
		start(op);
		return;
	}
	if (!found && may_be_replaced(op)) {
		wait_for(op, 0);
		redis_link_reconnect(
			op->link, "it lacks data, and its replica may have taken over");
		return;
	}
	op_free(op);
	if (checks) {
		events->checked(events->ctx, request, found);
	} else if (found) {
		events->got(events->ctx, request, reply->str, reply->len);
	} else {
		events->got(events->ctx, request, NULL, 0);
	}
}

/* Another program has replaced the key, so the part is missing. */
static bool is_of_another_type(const struct redis_op *op, const redisReply *error)
{
	return op->kind != REDIS_PUT && strncmp(error->str, "WRONGTYPE ", 10) == 0;
}

/* The user may lack the right to HSTRLEN, which coordd 0.8.0 did not need. */
static void read_instead(struct redis_op *op, const char *refusal)
{
	const struct redis_op was = *op;

	if (!was.redis->hides_lengths) {
		was.redis->hides_lengths = true;
		TRACE(&was.redis->o.trace, TRACE_WARN, "store.check_reads", "server=%s text=\"%s\"",
			was.link->addr, refusal);
	}
	op_free(op);
	start_check(was.redis, was.request, &was.key, was.part, was.least_len, false);
}

static void on_reply(void *arg, const redisReply *reply)
{
	struct redis_op *op = arg;

	if (reply != NULL && reply->type != REDIS_REPLY_ERROR) {
		op->link->next_ms[op->kind] = 0;
		op->before = op->link->replicas.master_offset;
	}
	if (op->forgotten) {
		op_free(op);
	} else if (reply == NULL) {
		op->busy = true; /* a server that has paused writes still greets a new connection */
		wait_for(op, BUSY_MS);
	} else if (op->measures && redis_is_refusal(reply)) {
		read_instead(op, reply->str);
	} else if (reply->type == REDIS_REPLY_ERROR && !is_of_another_type(op, reply)) {
		refused(op, reply->str);
	} else if (op->kind == REDIS_GET) {
		got(op, reply);
	} else if (op->kind == REDIS_DROP) {
		op_free(op);
	} else if (!op->link->paired) {
		put_ends(op, ST_OK);
	} else {
		op->copy = ++op->redis->last_copy;
		op->copy_ms = uv_now(op->redis->loop);
		op->offset = 0;
		move(op, REDIS_OP_COPIES);
		copy(op->link, op->redis);
	}
}

static struct redis_link *full_master(const struct redis *r)
{
	struct redis_link *l = r->map.links;

	while (l != NULL && (l->lacks_bytes == 0 || l->step != LINK_UP || l->replica)) {
		l = l->next;
	}
	return l;
}

const char *redis_fault(const struct redis *r)
{
	if (r->down) {
		return r->trouble;
	}
	return full_master(r) != NULL
		       ? "it is full: raise its maxmemory, or remove messages and values"
		       : NULL;
}

enum store_state redis_state(const struct redis *r)
{
	for (const struct redis_link *l = r->map.links; l != NULL; l = l->next) {
		if (redis_is_alone_for(r, l, 0)) {
			return STORE_UNREPLICATED;
		}
	}
	if (r->down) {
		return STORE_AWAY;
	}
	return full_master(r) != NULL ? STORE_FULL : STORE_READY;
}

bool redis_lags(const struct redis *r)
{
	return uv_now(r->loop) < r->lags_until_ms;
}

uint64_t redis_certificate_end(const struct redis *r)
{
	return redis_trust_end(r->trust);
}

/* --- requests of the node ------------------------------------------------------------------- */

void redis_put(
	struct redis *r, const struct store_key *key, const struct core_bytes *parts, size_t n)
{
	char name[REDIS_KEY_MAX];
	int argc = (int)(2 + 2 * n); /* at most CORE_PUSH_MESSAGES_MAX */
	const char **argv = xcalloc((size_t)argc, sizeof(*argv));
	size_t *lens = xcalloc((size_t)argc, sizeof *lens);
	char(*fields)[PART_DIGITS_MAX] = xcalloc(n, sizeof *fields);
	struct redis_op *op;

	argv[0] = "HSET";
	lens[0] = 4;
	argv[1] = name;
	lens[1] = redis_key_format(key, name);
	for (size_t i = 0; i < n; i++) {
		argv[2 + 2 * i] = fields[i];
		lens[2 + 2 * i] = (size_t)snprintf(fields[i], sizeof fields[i], "%zu", i);
		argv[3 + 2 * i] = parts[i].len > 0 ? parts[i].data : "";
		lens[3 + 2 * i] = parts[i].len;
	}
	op = op_new(r, REDIS_PUT, key, argc, argv, lens);
	HASH_ADD(hh, r->puts, key.thing, sizeof op->key.thing, op);
	free(fields);
	free(lens);
	free(argv);
	start(op);
}

void redis_get(struct redis *r, uint64_t request, const struct store_key *key, uint32_t part)
{
	struct redis_op *op = op_of_part(r, REDIS_GET, "HGET", key, part);

	op->request = request;
	HASH_ADD(hh, r->gets, request, sizeof op->request, op);
	start(op);
}

/* HSTRLEN does not tell an empty part from a missing one. */
void redis_check(
	struct redis *r, uint64_t request, const struct store_key *key, uint32_t part, uint32_t len)
{
	start_check(r, request, key, part, len, len > 0 && !r->hides_lengths);
}

void redis_forget(struct redis *r, uint64_t request)
{
	struct redis_op *op = TABLE_FIND(r->gets, request);

	if (op != NULL) {
		forget(op);
	}
}

void redis_drop(struct redis *r, const struct store_key *key, uint32_t part)
{
	struct redis_op *op = TABLE_FIND(r->puts, key->thing);
	const bool busy = op != NULL && op->busy; /* giving a put up does not end the trouble */

	if (op != NULL) {
		forget(op);
	}
	if (r->n_drops >= DROPS_MAX) {
		return;
	}
	r->n_drops++;
	op = op_of_part(r, REDIS_DROP, part == STORE_ALL_PARTS ? "UNLINK" : "HDEL", key, part);
	op->busy = busy;
	start(op);
}

/* --- listing -------------------------------------------------------------------------------- */

static bool take_key(const struct redis *r, const redisReply *from, struct stored_thing *ret_thing)
{
	struct store_key key;

	if (from->type != REDIS_REPLY_STRING || !redis_key_parse(from->str, from->len, &key) ||
		key.cluster != r->list.cluster) {
		return false;
	}
	*ret_thing = key.thing;
	return true;
}

/* Handle [cursor, [key...]]; cursor 0: this server has no more keys. After an error there is no
 * answer, and the sweep starts a new listing later. */
static void on_keys(void *arg, const redisReply *reply)
{
	struct redis *r = arg;
	CLEANUP(freep) struct stored_thing *things = NULL;
	const redisReply *keys;
	size_t n = 0;

	if (reply == NULL || reply->type != REDIS_REPLY_ARRAY || reply->elements != 2 ||
		reply->element[0]->type != REDIS_REPLY_STRING ||
		reply->element[1]->type != REDIS_REPLY_ARRAY ||
		reply->element[0]->len >= sizeof r->list.cursor) {
		return;
	}
	(void)snprintf(r->list.cursor, sizeof r->list.cursor, "%s", reply->element[0]->str);
	keys = reply->element[1];
	things = xcalloc(keys->elements, sizeof *things);
	for (size_t i = 0; i < keys->elements; i++) {
		n += take_key(r, keys->element[i], &things[n]);
	}
	if (strcmp(r->list.cursor, "0") == 0) {
		r->list.link = redis_map_next(r, r->list.link);
	}
	r->events.listed(r->events.ctx, things, n, r->list.link != NULL);
}

void redis_list(struct redis *r, uint64_t cluster, bool first)
{
	if (first) {
		r->list.cluster = cluster;
		r->list.link = redis_map_next(r, NULL);
		(void)snprintf(r->list.cursor, sizeof r->list.cursor, "0");
	}
	if (r->list.link == NULL || r->list.link->step != LINK_UP) {
		return;
	}
	redis_link_askf(r->list.link, on_keys, r,
		"SCAN %s MATCH coordfs:%016" PRIx64 ":* COUNT " LIST_COUNT, r->list.cursor,
		cluster);
}

/* --- life ----------------------------------------------------------------------------------- */

static void on_up(void *ctx, struct redis_link *l)
{
	struct redis *r = ctx;

	r->hides_lengths = false;
	redis_paired_save(r, l);
	redis_map_up(r, l);
	redis_start_waiting(r);
}

static void on_down(void *ctx, struct redis_link *l)
{
	redis_map_doubt(ctx);
	write_again(ctx, l);
}

/* Has a request been lost, or refused as with LOADING, and is still not answered? */
static bool has_busy(const struct redis *r)
{
	const struct redis_op *op;

	DL_SEARCH_SCALAR(r->ops[REDIS_OP_WAITS], op, busy, true);
	if (op == NULL) {
		DL_SEARCH_SCALAR(r->ops[REDIS_OP_SENT], op, busy, true);
	}
	return op != NULL;
}

static void check_health(struct redis *r)
{
	uint64_t now_ms = uv_now(r->loop);

	/* The time before the first check was the start of the node, which can be slow. */
	if (r->well_ms == 0 || (redis_map_is_whole(r) && !has_busy(r))) {
		if (r->down) {
			TRACE(&r->o.trace, TRACE_INFO, "store.ok", "store=%s", r->url.shown);
		}
		r->down = false;
		r->well_ms = now_ms;
	} else if (!r->down && now_ms >= r->well_ms + REDIS_DOWN_MS) {
		r->down = true;
		TRACE(&r->o.trace, TRACE_WARN, "store.down", "store=%s text=\"%s\"", r->url.shown,
			r->trouble);
	}
}

static void on_tick(uv_timer_t *timer)
{
	struct redis *r = timer->data;
	struct redis_link *full = full_master(r);

	if (full != NULL && full->questions == NULL) {
		redis_link_ask_memory(full);
	}
	redis_sentinels_tick(r);
	redis_map_tick(r);
	redis_replica_links_tick(r);
	if (r->map.changed) {
		r->map.changed = false;
		r->events.changed(r->events.ctx);
	}
	if (uv_now(r->loop) >= r->checked_ms + CHECK_MS) {
		r->checked_ms = uv_now(r->loop);
		check_health(r);
		redis_map_check(r);
		redis_replica_links_check(r);
		check_replicas(r);
	}
	redis_start_waiting(r);
}

static void on_closed(void *arg)
{
	struct redis *r = arg;
	void (*closed)(void *ctx) = r->closed;
	void *ctx = r->closed_ctx;

	if (--r->map.n_links > 0) {
		return;
	}
	redis_trust_unref(r->trust);
	free(r->map.by_slot);
	free(r);
	closed(ctx);
}

static void on_timer_closed(uv_handle_t *handle)
{
	on_closed(handle->data);
}

static void set_login(struct redis *r, const char *password)
{
	r->link_events.user = r->url.user[0] != '\0' ? r->url.user : r->o.user;
	r->link_events.password = r->url.password[0] != '\0' ? r->url.password : password;
	redis_replica_links_renew(r);
}

struct redis *redis_open(
	uv_loop_t *loop, const struct redis_options *o, const struct redis_events *events)
{
	struct redis *r = xcalloc(1, sizeof *r);

	r->loop = loop;
	(void)snprintf(r->trouble, sizeof r->trouble, "no master is known");
	r->o = *o;
	r->events = *events;
	r->link_events = (struct redis_link_events){.ctx = r,
		.trace = o->trace,
		.up = on_up,
		.down = on_down,
		.trouble = on_trouble,
		.closed = on_closed};
	(void)uv_timer_init(loop, &r->tick); /* these two cannot fail */
	r->tick.data = r;
	(void)uv_timer_start(&r->tick, on_tick, TICK_MS, TICK_MS);
	redis_map_init(r);
	set_login(r, o->password);
	return r;
}

bool redis_renew(struct redis *r, const char *password, char *err, size_t err_size)
{
	if (r->trust != NULL && !redis_trust_renew(&r->trust, &r->o.tls, err, err_size)) {
		return false;
	}
	r->link_events.trust = r->trust;
	set_login(r, password);
	return true;
}

static void free_all(struct redis_op **list)
{
	while (*list != NULL) {
		op_free(*list);
	}
}

void redis_close(struct redis *r, void (*closed)(void *ctx), void *ctx)
{
	r->closed = closed;
	r->closed_ctx = ctx;
	r->map.n_links++; /* count the timer as one more handle to close */
	redis_sentinels_close(r);
	redis_replica_links_close(r);
	redis_map_close(r);
	free_all(&r->ops[REDIS_OP_WAITS]);
	free_all(&r->ops[REDIS_OP_COPIES]);
	ASSERT(r->ops[REDIS_OP_SENT] == NULL); /* redis_map_close() moved them to WAITS */
	uv_close((uv_handle_t *)&r->tick, on_timer_closed);
}
