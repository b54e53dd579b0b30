/*
 * link.c - see redis/link.h.
 */
#include "daemon/net/redis/link.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <utlist.h>

#include "common/format.h"
#include "daemon/net/channel/resolver.h"
#include "daemon/net/listen.h"
#include "include/coordfs/util.h"
#include "daemon/net/redis/text.h"

/* A server that is silent for so long is treated as gone: another one may have taken over its
 * slots. Arbitrary; rewriting its append-only file can delay a busy server. */
#define SILENCE_MS 4000
#define PAUSE_LEAST_MS 50
#define PAUSE_MOST_MS 1000
#define READ_BYTES 65536
#define SAID_AGAIN_MS 60000 /* arbitrary: when to repeat the same text */

static void trace(
	const struct redis_link *l, enum trace_level level, const char *event, const char *text)
{
	TRACE(&l->events->trace, level, event, "server=%s text=\"%s\"", l->addr, text);
}

static void note_trouble(struct redis_link *l, const char *text)
{
	(void)snprintf(l->trouble, sizeof l->trouble, "%s", text);
	redis_make_visible(l->trouble);
	l->events->trouble(l->events->ctx, l, text);
}

void redis_link_tell(
	struct redis_link *l, enum trace_level level, const char *event, const char *text)
{
	uint64_t now_ms = uv_now(l->loop);

	note_trouble(l, text);
	if (strncmp(l->said, text, sizeof l->said - 1) != 0 ||
		now_ms >= l->said_ms + SAID_AGAIN_MS) {
		(void)snprintf(l->said, sizeof l->said, "%s", text);
		l->said_ms = now_ms;
		trace(l, level, event, text);
	}
}

/* --- the end of a connection ---------------------------------------------------------------- */

static void settle(struct redis_link *l)
{
	const struct redis_link_events *events = l->events;

	if (l->step == LINK_BREAKS) {
		return; /* a callback is still pending */
	}
	if (l->closing) {
		wire_buf_fini(&l->plain);
		wire_buf_fini(&l->out);
		wire_buf_fini(&l->writing);
		redis_replicas_fini(&l->replicas);
		free(l);
		events->closed(events->ctx);
	}
}

static void on_closed(uv_handle_t *handle)
{
	struct redis_link *l = handle->data;

	l->step = LINK_AWAY;
	l->writes = false;
	settle(l);
}

static void answer_all(struct redis_link *l)
{
	struct redis_question *q;

	while ((q = l->questions) != NULL) {
		DL_DELETE(l->questions, q);
		q->fn(q->arg, NULL);
		free(q);
	}
}

/* Close the connection. `why`: the reason to trace; NULL: it is traced already. */
static void lose(struct redis_link *l, const char *why)
{
	bool was_up = l->step == LINK_UP;

	if (l->step == LINK_AWAY || l->step == LINK_BREAKS) {
		return;
	}
	if (was_up && !l->closing) {
		trace(l, TRACE_WARN, "store.lost", why != NULL ? why : l->said);
	} else if (!l->closing && why != NULL) {
		redis_link_tell(l, TRACE_WARN, "store.unreached", why);
	}
	if (was_up && why != NULL) {
		note_trouble(l, why);
	}
	l->step = LINK_BREAKS;
	l->refuses = false;
	l->pause_ms = was_up ? PAUSE_LEAST_MS : MIN(2 * l->pause_ms, PAUSE_MOST_MS);
	l->retry_ms = uv_now(l->loop) + l->pause_ms;
	l->plain.len = 0;
	l->out.len = 0;
	redis_tls_free(TAKE(l->tls));
	if (l->reader != NULL) {
		redisReaderFree(TAKE(l->reader));
	}
	uv_close((uv_handle_t *)&l->tcp, on_closed);
	if (was_up) {
		l->events->down(l->events->ctx, l);
	}
	answer_all(l);
}

/* --- commands and replies ------------------------------------------------------------------- */

static void flush(struct redis_link *l);

static void on_written(uv_write_t *write, int status)
{
	struct redis_link *l = write->data;

	l->writes = false;
	if (status < 0) {
		lose(l, uv_strerror(status));
	} else {
		flush(l);
	}
}

static void count_sent(struct redis_link *l, size_t len)
{
	struct redis_question *q = l->questions != NULL ? l->questions->prev : NULL;

	l->sent_bytes += len;
	for (; q != NULL && q->end_bytes == 0; q = q->prev) { /* `prev` is a cycle */
		q->end_bytes = l->sent_bytes;
	}
}

/* Write everything queued at once. Commands added during a write go out together after it.
 * They also share records of TLS, because Redis syncs its disk after each record. */
static void flush(struct redis_link *l)
{
	struct wire_buf spare = l->writing;
	uv_buf_t buf;
	int rc;

	if (l->writes) {
		return;
	}
	if (l->plain.len > 0 && !redis_tls_send(l->tls, l->plain.data, l->plain.len)) {
		lose(l, "TLS: a command cannot be encrypted");
	}
	l->plain.len = 0;
	if (l->out.len == 0) {
		return;
	}
	count_sent(l, l->out.len);
	l->writing = l->out;
	l->out = spare;
	l->out.len = 0;
	l->writes = true;
	l->write.data = l;
	buf = uv_buf_init((char *)l->writing.data, (unsigned)l->writing.len);
	rc = uv_write(&l->write, (uv_stream_t *)&l->tcp, &buf, 1, on_written);
	if (rc < 0) {
		l->writes = false;
		lose(l, uv_strerror(rc));
	}
}

void redis_link_ask(
	struct redis_link *l, const char *command, size_t len, redis_reply_fn *fn, void *arg)
{
	struct redis_question *q;

	if (l->step != LINK_GREETS && l->step != LINK_UP) {
		fn(arg, NULL);
		return;
	}
	q = xcalloc(1, sizeof *q);
	if (l->questions == NULL) {
		l->heard_ms = uv_now(l->loop);
	}
	q->fn = fn;
	q->arg = arg;
	DL_APPEND(l->questions, q);
	wire_buf_append(l->tls != NULL ? &l->plain : &l->out, command, len);
	flush(l);
}

void redis_link_askf(struct redis_link *l, redis_reply_fn *fn, void *arg, const char *format, ...)
{
	char *command = NULL;
	va_list ap;
	int len;

	va_start(ap, format);
	len = redisvFormatCommand(&command, format, ap);
	va_end(ap);
	NEED_MEMORY(len > 0);
	redis_link_ask(l, command, (size_t)len, fn, arg);
	redisFreeCommand(command);
}

bool redis_is_refusal(const redisReply *reply)
{
	return reply->type == REDIS_REPLY_ERROR &&
	       (strncmp(reply->str, "ERR ", 4) == 0 || strncmp(reply->str, "NOPERM ", 7) == 0);
}

static void take_reply(struct redis_link *l, const redisReply *reply)
{
	struct redis_question *q = l->questions;

	if (q == NULL) {
		lose(l, "unexpected reply: no request is pending");
		return;
	}
	if (reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, "DENIED ", 7) == 0) {
		/* Protected mode: the server refuses the connection, not one command. */
		lose(l, reply->str);
		return;
	}
	DL_DELETE(l->questions, q);
	q->fn(q->arg, reply);
	free(q);
}

static void greet(struct redis_link *l);

/* The reader's errors show up when it is asked for replies. */
static void feed(struct redis_link *l, const char *data, size_t len)
{
	CLEANUP(wire_buf_fini) struct wire_buf plain = {0};
	const char *wrong;

	if (l->tls == NULL) {
		(void)redisReaderFeed(l->reader, data, len);
		return;
	}
	wrong = redis_tls_feed(l->tls, data, len, &plain);
	if (wrong != NULL) {
		lose(l, wrong);
		return;
	}
	(void)redisReaderFeed(l->reader, (const char *)plain.data, plain.len);
	if (l->step == LINK_CONNECTS && redis_tls_is_open(l->tls)) {
		greet(l);
	}
	flush(l);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
	struct redis_link *l = stream->data;
	void *reply = NULL;

	if (n > 0) {
		l->heard_ms = uv_now(l->loop);
		feed(l, buf->base, (size_t)n);
	}
	free(buf->base);
	if (n < 0) {
		lose(l, uv_strerror((int)n));
	}
	while (l->reader != NULL) {
		if (redisReaderGetReply(l->reader, &reply) != REDIS_OK) {
			lose(l, "the server does not speak the Redis protocol");
			return;
		}
		if (reply == NULL) {
			return;
		}
		take_reply(l, reply);
		freeReplyObject(reply);
	}
}

static void on_alloc(uv_handle_t *handle, size_t size, uv_buf_t *buf)
{
	*buf = uv_buf_init(xmalloc(READ_BYTES), READ_BYTES);
}

/* --- greetings ------------------------------------------------------------------------------ */

/* A Sentinel may need no password although the store does. If it needs one, ROLE fails. */
static void on_password(void *arg, const redisReply *reply)
{
	const struct redis_link *l = arg;

	if (reply != NULL && reply->type == REDIS_REPLY_ERROR &&
		l->wanted != REDIS_WANTS_SENTINEL) {
		/* The answer to an unknown command quotes its arguments. */
		const bool quotes = strstr(reply->str, "unknown command") != NULL;

		redis_link_tell(arg, TRACE_ERROR, "store.refused",
			quotes ? "it does not know the command AUTH" : reply->str);
		if (strncmp(reply->str, "WRONGPASS ", 10) == 0) { /* otherwise it needs none */
			lose(arg, NULL);
		}
	}
}

static void set_unsafe(struct redis_link *l, bool unsafe)
{
	if (unsafe && !(l->unsafe && l->step == LINK_UP)) {
		trace(l, TRACE_ERROR, "store.unsafe",
			"a crash of this server loses what was acknowledged: set appendonly yes, "
			"appendfsync always and no-appendfsync-on-rewrite no with CONFIG SET, not "
			"by "
			"a restart: see 'coordctl explain store_unsafe'");
	}
	l->unsafe = unsafe;
}

static void on_durability(void *arg, const redisReply *reply)
{
	struct redis_link *l = arg;

	if (reply == NULL) {
		return;
	}
	l->shows_settings = reply->type == REDIS_REPLY_ARRAY && reply->elements > 0;
	if (!l->shows_settings) {
		trace(l, TRACE_WARN, "store.unknown",
			"it does not tell its settings: make sure that it has appendonly yes "
			"and appendfsync always, as 'coordctl explain store_unsafe' says");
		return;
	}
	set_unsafe(
		l, strcmp(redis_field(reply, "appendonly", ""), "yes") != 0 ||
			   strcmp(redis_field(reply, "appendfsync", ""), "always") != 0 ||
			   strcmp(redis_field(reply, "no-appendfsync-on-rewrite", ""), "yes") == 0);
}

static bool is_loading(const redisReply *info)
{
	return redis_info_field(info, "loading")[0] == '1' ||
	       redis_info_field(info, "async_loading")[0] == '1';
}

/* Where CONFIG is disabled, INFO still says whether there is an append-only file. A replica has
 * none while it loads the data of its master. */
static void on_persistence(void *arg, const redisReply *reply)
{
	struct redis_link *l = arg;

	if (reply != NULL && !l->shows_settings &&
		(l->wanted != REDIS_WANTS_ROLE || !is_loading(reply))) {
		set_unsafe(l, reply->type == REDIS_REPLY_STRING &&
				      strstr(reply->str, "aof_enabled:0") != NULL);
	}
}

/* Refuse a server whose maxmemory-policy may evict stored data, or is unknown. Notice when a full
 * server has room again. */
static void on_memory(void *arg, const redisReply *reply)
{
	struct redis_link *l = arg;

	if (reply == NULL) {
		return;
	}
	l->evicts = strncmp(redis_info_field(reply, "maxmemory_policy"), "allkeys-", 8) == 0;
	if (l->wanted == REDIS_WANTS_ROLE) {
		return;
	}
	if (redis_is_refusal(reply)) {
		redis_link_tell(l, TRACE_ERROR, "store.refused",
			FORMAT(256, "INFO must show its maxmemory-policy, but fails: %s",
				reply->str));
		lose(l, NULL);
	} else if (l->evicts) {
		redis_link_tell(l, TRACE_ERROR, "store.refused",
			"its maxmemory-policy may evict stored data: set noeviction");
		lose(l, NULL);
	} else if (reply->type == REDIS_REPLY_STRING && redis_has_room(reply, l->lacks_bytes)) {
		l->lacks_bytes = 0;
	}
}

void redis_link_ask_memory(struct redis_link *l)
{
	redis_link_askf(l, on_memory, l, "INFO memory"); /* allowed where CONFIG is not */
}

static void on_server(void *arg, const redisReply *reply)
{
	struct redis_link *l = arg;
	const char *id = reply != NULL ? redis_info_field(reply, "run_id") : "";
	const char *run_id = FORMAT(REDIS_RUN_ID_BYTES, "%.*s", (int)strcspn(id, " \r\n"), id);

	l->changed = l->changed || run_id[0] == '\0' || strcmp(run_id, l->run_id) != 0;
	(void)snprintf(l->run_id, sizeof l->run_id, "%s", run_id);
}

static struct redis_stream_id stream_in(const redisReply *info, const char *field)
{
	const char *text = redis_info_field(info, field);
	struct redis_stream_id id = {0};

	(void)snprintf(id.text, sizeof id.text, "%.*s", (int)strcspn(text, " \r\n"), text);
	return id;
}

static void take_info_of_replica(struct redis_link *l, const redisReply *info)
{
	const bool is_connected =
		strncmp(redis_info_field(info, "master_link_status"), "up", 2) == 0;

	l->no_priority = redis_info_field(info, "slave_priority")[0] == '0';
	l->followed = is_connected ? stream_in(info, "master_replid") : (struct redis_stream_id){0};
	l->read_offset = strtoull(redis_info_field(info, "slave_read_repl_offset"), NULL, 10);
}

static void on_no_failover(void *arg, const redisReply *reply)
{
	struct redis_link *l = arg;

	if (reply != NULL) {
		l->no_failover =
			strcmp(redis_field(reply, "cluster-replica-no-failover", ""), "yes") == 0;
	}
}

static void take_syncs(struct redis_link *l, const redisReply *info)
{
	char addr[RAFT_ADDR_MAX];

	for (unsigned i = 0;; i++) {
		const char *value = redis_info_field(info, FORMAT(32, "slave%u", i));

		if (value[0] == '\0') {
			return;
		}
		if (redis_sync_parse(value, addr)) {
			redis_replicas_note_sync(&l->replicas, addr, l->run_id, uv_now(l->loop));
		}
	}
}

static void on_replication(void *arg, const redisReply *reply)
{
	struct redis_link *l = arg;
	struct redis_stream_id stream;

	if (reply != NULL) {
		take_info_of_replica(l, reply);
	}
	if (reply == NULL || strncmp(redis_info_field(reply, "role"), "master", 6) != 0) {
		l->former_stream = (struct redis_stream_id){0};
		return;
	}
	stream = stream_in(reply, "master_replid");
	if (strcmp(stream.text, l->stream.text) != 0) {
		l->stream = stream;
		l->changed = true;
		l->replicas.recorded = false;
	}
	l->former_stream = stream_in(reply, "master_replid2");
	take_syncs(l, reply);
}

void redis_link_set_alone(struct redis_link *l)
{
	if (l->paired && l->alone_ms == 0) {
		l->alone_ms = uv_now(l->loop);
	}
}

static bool has_role(const redisReply *reply, const char *role)
{
	return reply->type == REDIS_REPLY_ARRAY && reply->elements > 0 &&
	       reply->element[0]->type == REDIS_REPLY_STRING &&
	       strcmp(reply->element[0]->str, role) == 0;
}

/* Why a server with this reply to ROLE is of no use; NULL: it is fit. */
static const char *wrong_role(const struct redis_link *l, const redisReply *reply)
{
	if (reply->type == REDIS_REPLY_ERROR) {
		return reply->str;
	}
	if (l->wanted == REDIS_WANTS_SENTINEL) {
		return has_role(reply, "sentinel") ? NULL : "it is no Sentinel: use redis://";
	}
	if (has_role(reply, "sentinel")) {
		return "it is a Sentinel: use redis+sentinel://HOST:PORT/MASTER";
	}
	return l->wanted == REDIS_WANTS_MASTER && !has_role(reply, "master")
		       ? "it is a replica: name the master in --store"
		       : NULL;
}

static void take_replicas(struct redis_link *l, const redisReply *role)
{
	const bool died = redis_replicas_update(&l->replicas, role, l->run_id, uv_now(l->loop));

	l->paired = l->paired || l->replicas.needed > 0;
	if (!l->replicas.follow) {
		redis_link_set_alone(l);
	}
	if (died) {
		trace(l, TRACE_WARN, "store.replica_dead",
			"a replica of this master counts as dead: do not promote it before it has "
			"caught up");
	}
	if (died && l->wanted == REDIS_WANTS_MASTER) { /* the name may lead to that replica */
		lose(l, "a replica counts as dead: coordd looks for the master anew");
	}
}

void redis_link_take_role(void *arg, const redisReply *reply)
{
	struct redis_link *l = arg;
	const char *wrong;

	if (reply == NULL) {
		return;
	}
	wrong = wrong_role(l, reply);
	if (wrong != NULL) {
		redis_link_tell(l, TRACE_ERROR, "store.refused", wrong);
		lose(l, NULL);
		return;
	}
	l->replica = !has_role(reply, "master") || reply->elements < 3;
	if (l->replica || l->step == LINK_GREETS) {
		redis_replicas_doubt(&l->replicas);
	}
	if (!l->replica) {
		take_replicas(l, reply);
	}
	if (l->step == LINK_GREETS) {
		l->step = LINK_UP;
		l->trouble[0] = '\0';
		l->pause_ms = PAUSE_LEAST_MS;
		trace(l, TRACE_INFO, "store.up",
			l->wanted == REDIS_WANTS_SENTINEL ? "a Sentinel"
			: l->replica                      ? "a replica"
							  : "a master");
		l->events->up(l->events->ctx, l);
	}
}

void redis_link_ask_role(struct redis_link *l)
{
	redis_link_askf(l, redis_link_take_role, l, "ROLE");
}

void redis_link_check(struct redis_link *l)
{
	redis_link_ask_memory(l);
	if (l->step == LINK_GREETS || l->shows_settings) {
		redis_link_askf(l, on_durability, l, "CONFIG GET *append*");
		if (l->wanted == REDIS_WANTS_ROLE) {
			redis_link_askf(
				l, on_no_failover, l, "CONFIG GET cluster-replica-no-failover");
		}
	}
	if (!l->shows_settings) {
		redis_link_askf(l, on_persistence, l, "INFO persistence");
	}
	redis_link_askf(l, on_replication, l, "INFO replication");
	redis_link_ask_role(l);
}

static void greet(struct redis_link *l)
{
	const char *user = l->events->user;
	const char *password = l->events->password;

	l->step = LINK_GREETS;
	if (password != NULL && user != NULL) {
		redis_link_askf(l, on_password, l, "AUTH %s %s", user, password);
	} else if (password != NULL) {
		redis_link_askf(l, on_password, l, "AUTH %s", password);
	}
	if (l->wanted != REDIS_WANTS_SENTINEL) {
		redis_link_askf(l, on_server, l, "INFO server");
	}
	if (l->wanted == REDIS_WANTS_SENTINEL) {
		redis_link_ask_role(l);
		return;
	}
	redis_link_check(l);
}

/* --- the beginning of a connection ---------------------------------------------------------- */

static bool leads_to_this_machine(const uv_tcp_t *tcp)
{
	union {
		struct sockaddr any;
		struct sockaddr_in v4;
		struct sockaddr_in6 v6;
	} own = {0}, peer = {0};
	int own_len = sizeof own, peer_len = sizeof peer;

	if (uv_tcp_getsockname(tcp, &own.any, &own_len) < 0 ||
		uv_tcp_getpeername(tcp, &peer.any, &peer_len) < 0) {
		return false;
	}
	if (peer.any.sa_family == AF_INET6) {
		return IN6_ARE_ADDR_EQUAL(&own.v6.sin6_addr, &peer.v6.sin6_addr);
	}
	return own.v4.sin_addr.s_addr == peer.v4.sin_addr.s_addr ||
	       ntohl(peer.v4.sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
}

static void on_connected(uv_connect_t *connect, int status)
{
	struct redis_link *l = connect->data;

	if (l->step != LINK_CONNECTS) {
		return; /* already closing */
	}
	if (status == 0) {
		status = uv_read_start((uv_stream_t *)&l->tcp, on_alloc, on_read);
	}
	if (status < 0) {
		lose(l, uv_strerror(status));
		l->refuses = status == UV_ECONNREFUSED;
		return;
	}
	l->is_here = leads_to_this_machine(&l->tcp);
	(void)uv_tcp_nodelay(&l->tcp, 1); /* works without, only slower */
	if (l->events->trust == NULL) {
		greet(l);
		return;
	}
	l->tls = redis_tls_new(l->events->trust, l->host, &l->out);
	flush(l);
}

static void connect_to(struct redis_link *l, const struct sockaddr *addr)
{
	int rc = uv_tcp_init(l->loop, &l->tcp);

	ASSERT(rc == 0); /* cannot fail: no socket is created yet */
	l->step = LINK_CONNECTS;
	l->heard_ms = uv_now(l->loop);
	l->tcp.data = l;
	l->connect.data = l;
	l->reader = redisReaderCreate();
	NEED_MEMORY(l->reader != NULL);
	rc = uv_tcp_connect(&l->connect, &l->tcp, addr, on_connected);
	if (rc < 0) {
		lose(l, uv_strerror(rc));
	}
}

/* Connect to the next address that the lookup has found. */
static void end_lookup(struct redis_link *l)
{
	CLEANUP(resolver_unrefp) struct resolver *found = TAKE(l->lookup);
	struct sockaddr_storage addr;
	size_t n = 0;

	while (resolver_address(found, n, &addr)) {
		n++;
	}
	if (n > 0 && resolver_address(found, l->attempts++ % n, &addr)) {
		connect_to(l, (struct sockaddr *)&addr);
		return;
	}
	redis_link_tell(l, TRACE_WARN, "store.unreached", "its name does not resolve");
	l->retry_ms = uv_now(l->loop) + PAUSE_MOST_MS;
}

/* Look up l->addr, which is HOST:PORT or [HOST]:PORT. Each attempt has a resolver of its own,
 * because a former address of the name may be that of a former master. */
static void begin(struct redis_link *l)
{
	const char *port = NULL;

	(void)listen_split(l->addr, l->host, sizeof l->host, &port); /* it was validated */
	l->begun_ms = uv_now(l->loop);
	l->lookup = resolver_new(NULL, 0, l->addr);
	resolver_start(l->lookup);
}

/* A server cannot answer a command that is still arriving, so progress of the oldest command is a
 * sign of life. Later commands do not count: the kernel of a frozen server acknowledges them. */
static void note_progress(struct redis_link *l)
{
	uint64_t acked_bytes;
	int fd, unacked = 0;

	if (l->questions == NULL || uv_fileno((uv_handle_t *)&l->tcp, &fd) < 0 ||
		ioctl(fd, SIOCOUTQ, &unacked) < 0) {
		return;
	}
	acked_bytes = l->sent_bytes - l->tcp.write_queue_size - (uint64_t)unacked;
	if (acked_bytes > l->acked_bytes && acked_bytes < l->questions->end_bytes) {
		l->heard_ms = uv_now(l->loop);
	}
	l->acked_bytes = acked_bytes;
}

void redis_link_tick(struct redis_link *l)
{
	uint64_t now_ms = uv_now(l->loop);
	bool waits = l->step == LINK_CONNECTS || l->questions != NULL;

	note_progress(l);
	if (l->step == LINK_AWAY && l->lookup == NULL && now_ms >= l->retry_ms) {
		begin(l);
	} else if (waits && now_ms > l->heard_ms + SILENCE_MS) {
		lose(l, l->step == LINK_CONNECTS && l->tls != NULL
				? "it does not answer: does it speak TLS?"
				: "it does not answer");
	}
	if (l->lookup != NULL && !resolver_is_busy(l->lookup)) {
		end_lookup(l);
	}
}

/* --- life ----------------------------------------------------------------------------------- */

struct redis_link *redis_link_new(
	uv_loop_t *loop, const struct redis_link_events *events, const char *addr)
{
	struct redis_link *l = xcalloc(1, sizeof *l);

	l->loop = loop;
	l->events = events;
	l->pause_ms = PAUSE_LEAST_MS;
	(void)snprintf(l->addr, sizeof l->addr, "%s", addr); /* fits: the address was validated */
	begin(l);
	return l;
}

void redis_link_reconnect(struct redis_link *l, const char *why)
{
	lose(l, why);
}

void redis_link_move(struct redis_link *l, const char *addr)
{
	lose(l, "another server is the master now");
	(void)snprintf(l->addr, sizeof l->addr, "%s", addr); /* fits: the address was validated */
	resolver_unref(TAKE(l->lookup));
	l->replicas.recorded = false;
	l->retry_ms = 0;
}

void redis_link_close(struct redis_link *l)
{
	l->closing = true;
	lose(l, "");
	resolver_unref(TAKE(l->lookup));
	settle(l);
}
