/*
 * client.c - chooses a node, and carries out the tries of a call.
 */
#include "ctl/http/client.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base64.h"
#include "common/format.h"
#include "ctl/ctl.h"
#include "ctl/http/endpoints.h"
#include "ctl/http/retry.h"
#include "ctl/http/starting.h"
#include "ctl/http/url_credentials.h"
#include "ctl/http/transport_socket.h"

#define REASON_MAX_MS 1000u    /* to ask why a request has timed out; arbitrary */
#define ANSWER_MAX (64u << 20) /* arbitrary: far above the size of a report */
/* These two are arbitrary. */
#define PROBE_EVERY_MS 2000u
#define PROBE_MAX_MS 1500u
/* Envoy ends a request after 15 s, HAProxy after 50 s, and nginx after 60 s. */
#define SLICE_MS 10000u
#define PROBES_MAX 8u    /* to find a healthy node behind a proxy; arbitrary */
#define FALLBACK_MS 250u /* for a probe to connect by IPv6, if IPv4 is there too: RFC 8305 */
/* A balancer of TCP sends all requests of a connection to the same node. So the connection is
 * closed after so many refusals in a row. Arbitrary. */
#define REFUSED_MAX 3u

struct connection {
	struct transport *transport; /* owned; NULL: not needed yet */
	unsigned n_refused;          /* answers in a row with 401, 403 or 503 */
};

struct client {
	char *given; /* owned: as for client_new() */
	struct endpoints *endpoints;
	const struct endpoint *asked;   /* by the last try; NULL: none yet */
	const struct endpoint *granter; /* has granted a lock or message last; NULL: none */
	const struct endpoint *only;    /* of client_stay(); NULL: any */
	bool leased;                    /* the last grant was to a "lease_id", at a URL */
	bool is_url;
	struct connection requests;
	struct connection probes; /* for /healthz */
	char *token;              /* owned; NULL: none */
	bool reached;             /* a node has accepted a request, or may just be slow to */
	bool speaks_http;         /* a node or a proxy has answered a request */
	unsigned proxy_status;    /* of the last request that has failed with -EREMOTEIO */
	uint64_t end_ms;          /* of client_end_at() */
	uint64_t unanswered_ms;   /* when the first call since the last answer began; 0: none has */
	uint64_t deadline_ms;     /* of the present call */
	uint64_t probe_ms;  /* when to ask for the health of a node at which a request waits */
	uint64_t outage_ms; /* since when the cluster is out of reach; 0: it is not */
	bool outage_told;
	const struct endpoint *untrusted; /* has shown a wrong certificate last; NULL: none */
};

/* One try, and its answer so far. */
struct exchange {
	struct client *client;
	const struct call *call;
	uint64_t slow_ms;    /* when to give this try up if a node is healthy; 0: never */
	uint64_t allowed_ms; /* from the last byte that was sent until `slow_ms` */
	uint64_t sent_bytes; /* as note_progress() has last seen it */
	uint64_t silence_ms; /* the longest pause in the answer; 0: the limit is for all of it */
	uint64_t end_ms;     /* with `silence_ms`: when to give up unless more arrives */
	char *text;          /* owned */
	size_t len;
	uint64_t node; /* as in struct answer */
	bool was_slow; /* the try was given up at `slow_ms` */
};

/* For the clients that renew and release: the URL of client_node() may have other addresses too. */
static const struct endpoint *_Atomic last_granter;
/* What a request on a new connection needs beyond the node's own time: three round trips, as last
 * measured. The limits of tries and probes grow by this. */
static _Atomic uint64_t link_ms;

static struct transport *new_transport(const struct client *c)
{
	const char *why = NULL;
	struct transport *t =
		c->is_url ? transport_url_new(url_authority(), &why) : transport_socket_new();

	if (t == NULL) {
		ctl_fail(CTL_FAILED, "--url needs libcurl, so install it: %s", why);
	}
	return t;
}

bool client_is_url(const char *text)
{
	return endpoints_is_url(text);
}

struct client *client_new(const char *socket)
{
	const struct endpoint *granter = last_granter;
	struct client *c = xcalloc(1, sizeof *c);

	c->given = xstrdup(socket);
	c->endpoints = endpoints_of(socket);
	c->granter = granter != NULL && strcmp(granter->url, socket) == 0 ? granter : NULL;
	c->is_url = client_is_url(socket);
	if (c->is_url) {
		url_credentials_open();
		c->token = url_token();
	}
	c->end_ms = CALL_NEVER;
	return c;
}

static void disconnect(struct connection *connection)
{
	if (connection->transport != NULL) {
		connection->transport->destroy(connection->transport);
	}
	*connection = (struct connection){0};
}

void client_free(struct client *c)
{
	if (c != NULL) {
		disconnect(&c->requests);
		disconnect(&c->probes);
		free(c->token);
		free(c->given);
		free(c);
	}
}

/* --- requests -------------------------------------------------------------------------- */

cJSON *body_add(cJSON *body, const char *field, const char *text)
{
	if (text != NULL) {
		(void)cJSON_AddStringToObject(body, field, text);
	}
	return body;
}

static int perform(const struct client *c, struct connection *connection, const struct endpoint *e,
	struct transfer *t)
{
	int rc = endpoint_resolve(&e, 0);

	t->node = e->url;
	if (rc < 0) {
		t->unsent = true;
		return rc;
	}
	if (connection->transport == NULL) {
		connection->transport = new_transport(c);
	}
	t->address = e->address;
	t->closes = connection->n_refused % REFUSED_MAX == REFUSED_MAX - 1;
	rc = connection->transport->perform(connection->transport, t);
	if (t->status == 401 || t->status == 403 || t->status == 503) {
		connection->n_refused++;
	} else {
		connection->n_refused = 0;
	}
	if (t->trip_ms != 0) {
		link_ms = 3 * MIN(t->trip_ms, SECOND_MS);
	}
	return rc;
}

static bool on_data(struct transfer *t, const char *data, size_t n)
{
	struct exchange *x = t->arg;

	if (x->call->piece != NULL && t->status == 200) {
		return x->call->piece(x->call->arg, data, n);
	}
	if (n > ANSWER_MAX - x->len) {
		return false;
	}
	x->text = xrealloc(x->text, x->len + n + 1);
	memcpy(x->text + x->len, data, n);
	x->len += n;
	x->text[x->len] = '\0';
	x->end_ms = ctl_now_ms() + x->silence_ms;
	return true;
}

static void on_header(struct transfer *t, const char *line, size_t len)
{
	static const char name[] = "Coordfs-Node:";
	struct exchange *x = t->arg;
	const char *text = FORMAT(64, "%.*s", (int)len, line);

	if (strncasecmp(text, name, strlen(name)) == 0) {
		x->node = strtoull(text + strlen(name), NULL, 10);
	}
}

static bool on_second(struct transfer *t)
{
	const struct exchange *x = t->arg;

	return x->call->piece(x->call->arg, NULL, 0);
}

/* --- choosing a node, and outages ------------------------------------------------------ */

enum health {
	SILENT,
	CUT_OFF, /* answers, but cannot do what needs the cluster */
	HEALTHY,
};

static size_t n_endpoints(const struct client *c)
{
	return c->only != NULL ? 1 : endpoints_count(c->endpoints);
}

static const struct endpoint *first_endpoint(const struct client *c)
{
	return c->only != NULL ? c->only : endpoints_first(c->endpoints);
}

void client_stay(struct client *c)
{
	c->only = first_endpoint(c);
}

/* A node that hangs leaves half of the time of the call for the others. */
static uint64_t probe_limit_ms(const struct client *c)
{
	const uint64_t half_ms = ctl_left_ms(c->deadline_ms) / 2, most_ms = PROBE_MAX_MS + link_ms;

	return MIN(half_ms + 1, most_ms);
}

static enum health health_of(struct client *c, const struct endpoint *e)
{
	struct transfer t = {.path = "/healthz",
		.head_only = true,
		.token = c->token,
		.limit_ms = probe_limit_ms(c),
		.connect_ms = e->has_fallback && !endpoint_is_good(e) ? FALLBACK_MS + link_ms : 0};

	if (perform(c, &c->probes, e, &t) < 0) {
		return SILENT;
	}
	return t.status == 200 ? HEALTHY : CUT_OFF;
}

/* Bring the first of the healthiest endpoints to the front. */
static enum health choose(struct client *c)
{
	const struct endpoint *chosen = NULL;
	enum health best = SILENT;

	for (size_t i = 0; i < n_endpoints(c) && best != HEALTHY; i++) {
		const struct endpoint *e = first_endpoint(c);
		const enum health health = endpoint_resolve(&e, call_in(probe_limit_ms(c))) == 0
						   ? health_of(c, e)
						   : SILENT;

		if (health > best) {
			best = health;
			chosen = e;
		}
		if (health != HEALTHY) {
			endpoint_failed(e);
		}
	}
	if (chosen != NULL) {
		endpoint_succeeded(chosen);
	}
	return best;
}

static void end_outage(struct client *c)
{
	c->outage_ms = 0;
	c->outage_told = false;
}

/* A request or a probe has failed, at `failed_ms`. Returns whether that has been so for OUTAGE_MS.
 */
static bool is_outage(struct client *c, uint64_t failed_ms)
{
	c->outage_ms = c->outage_ms != 0 ? c->outage_ms : failed_ms;
	return ctl_now_ms() >= c->outage_ms + OUTAGE_MS;
}

static const char *asked_url(const struct client *c)
{
	return c->asked != NULL ? c->asked->url : c->given;
}

static void tell_outage(struct client *c, enum health health)
{
	if (!c->outage_told) {
		c->outage_told = true;
		(void)fprintf(stderr,
			"coordctl: cannot reach the cluster, and waits: the node at %s %s\n",
			asked_url(c),
			health == SILENT ? "does not answer"
					 : "is not ready: 'coordctl status' says why");
	}
}

/* An answer is not overdue while the request is still on its way. */
static void note_progress(const struct transfer *t)
{
	struct exchange *x = t->arg;

	if (x->slow_ms != 0 && t->sent_bytes != x->sent_bytes) {
		x->sent_bytes = t->sent_bytes;
		x->slow_ms = call_in(x->allowed_ms);
	}
}

/* transfer.on_second of a request that waits. A node that hangs or is cut off keeps the connection
 * open, so ask it for its health. Ends the request if another node is healthy. Behind a proxy, the
 * probe may reach any node, so a good probe also ends a request whose answer is overdue. */
static bool on_waiting(struct transfer *t)
{
	struct exchange *x = t->arg;
	struct client *c = x->client;
	uint64_t asked_ms = ctl_now_ms();
	enum health health;

	note_progress(t);
	if (asked_ms < c->probe_ms || x->len > 0) {
		return true;
	}
	health = health_of(c, c->asked);
	c->probe_ms = ctl_now_ms() + (health == HEALTHY ? PROBE_EVERY_MS : PROBE_EVERY_MS / 4);
	if (health == HEALTHY) {
		end_outage(c);
		if (x->slow_ms != 0) {
			x->was_slow = asked_ms >= x->slow_ms;
			c->probe_ms = MIN(c->probe_ms, x->slow_ms);
		}
	} else if (is_outage(c, asked_ms)) {
		endpoint_failed(c->asked);
		if (n_endpoints(c) > 1 && choose(c) == HEALTHY) {
			end_outage(c);
			return first_endpoint(c) == c->asked;
		}
		tell_outage(c, health);
	}
	return !x->was_slow;
}

/* transfer.on_second of a request that is safe to repeat. Behind a proxy, the node that has the
 * request cannot be asked for its health. Ends a slow request if any node is healthy. */
static bool on_slow(struct transfer *t)
{
	struct exchange *x = t->arg;

	note_progress(t);
	if (ctl_now_ms() < x->slow_ms || x->len > 0) {
		return true;
	}
	endpoint_pass_over(x->client->asked);
	x->was_slow = choose(x->client) == HEALTHY;
	x->slow_ms = ctl_now_ms() + PROBE_EVERY_MS / 4;
	return !x->was_slow;
}

/* transfer.on_second of a request whose limit is on silence. */
static bool on_silence(struct transfer *t)
{
	const struct exchange *x = t->arg;

	return ctl_now_ms() < x->end_ms && (x->slow_ms == 0 || on_slow(t));
}

/* Behind a proxy, each probe may reach another node. */
static bool finds_healthy_node(struct client *c)
{
	enum health health = CUT_OFF;

	for (size_t asked = 0; asked < PROBES_MAX && health == CUT_OFF; asked += n_endpoints(c)) {
		health = choose(c);
	}
	return health == HEALTHY;
}

void client_pause(struct client *c, const struct answer *a)
{
	if (a->result != CALL_ANSWERED && !answer_is_busy(a) && is_outage(c, ctl_now_ms())) {
		tell_outage(c, a->status == 0 ? SILENT : CUT_OFF);
	}
	(void)poll(NULL, 0, RETRY_PAUSE_MS);
}

const char *client_node(const struct client *c)
{
	if (c->leased) {
		return c->given;
	}
	return c->granter != NULL ? c->granter->url : asked_url(c);
}

/* --- time ------------------------------------------------------------------------------ */

static uint64_t sum(uint64_t a_ms, uint64_t b_ms)
{
	return a_ms + MIN(b_ms, CALL_NEVER - a_ms);
}

uint64_t call_in(uint64_t ms)
{
	return sum(ctl_now_ms(), ms);
}

void client_end_at(struct client *c, uint64_t end_ms)
{
	c->end_ms = end_ms;
}

void client_end_after(struct client *c, uint64_t timeout_ms)
{
	client_end_at(c, timeout_ms != 0 ? call_in(timeout_ms) : CALL_NEVER);
}

/* The deadline that follows from -w. */
static uint64_t last_moment(const struct client *c)
{
	return sum(MAX(c->end_ms, c->unanswered_ms), CLIENT_GRACE_MS);
}

bool client_may_go_on(const struct client *c, uint64_t until_ms)
{
	return c->reached && ctl_now_ms() < until_ms &&
	       ctl_left_ms(last_moment(c)) > UINT64_C(2) * RETRY_PAUSE_MS;
}

/* For how long the next try asks the node to wait. */
static uint64_t wait_of(const struct client *c, const struct call *call)
{
	const uint64_t left_ms = ctl_left_ms(call->wait_until_ms);
	const uint64_t most_ms = c->is_url ? SLICE_MS : WAIT_MAX_MS;

	return MIN(left_ms, call->slice_ms != 0 ? MIN(call->slice_ms, most_ms) : most_ms);
}

/* Give the transfer its limit, and choose what watches over it. */
static void set_limits(struct transfer *t, const struct retry *r, uint64_t wait_ms)
{
	struct exchange *x = t->arg;
	const struct call *call = x->call;
	const uint64_t now_ms = ctl_now_ms(), extra_ms = link_ms;
	uint64_t end_ms = MIN(call->deadline_ms,
		call->try_ms != 0 ? sum(now_ms + wait_ms + extra_ms, call->try_ms) : CALL_NEVER);
	const uint64_t limit_ms = MAX(end_ms, now_ms + 1) - now_ms;
	const uint64_t slow_ms = retry_slow_ms(r, limit_ms - MIN(wait_ms, limit_ms));

	x->allowed_ms = wait_ms + slow_ms + 2 * extra_ms; /* a change costs a probe and a try */
	x->slow_ms = slow_ms != 0 ? now_ms + x->allowed_ms : 0;
	if (call->piece != NULL) {
		t->on_second = on_second;
	} else if (call->may_trickle && x->client->is_url && call->deadline_ms != CALL_NEVER) {
		x->silence_ms = MAX(call->deadline_ms, r->began_ms + 1) - r->began_ms;
		x->end_ms = end_ms;
		end_ms = CALL_NEVER;
		t->on_second = on_silence;
	} else if (limit_ms > CALL_PATIENCE_MS) {
		x->client->probe_ms = now_ms + PROBE_EVERY_MS / 4;
		t->on_second = on_waiting;
	} else if (slow_ms != 0) {
		t->on_second = on_slow;
	}
	end_ms = MIN(end_ms, last_moment(x->client));
	t->limit_ms = end_ms == CALL_NEVER ? 0 : MAX(end_ms, now_ms + 1) - now_ms;
	t->connect_ms = call->is_hedged ? 0 : retry_connect_ms(r) + extra_ms;
	t->outlasts_start = call->gives_back && x->client->end_ms == CALL_NEVER;
}

/* --- one try --------------------------------------------------------------------------- */

static bool names_lease(const struct client *c, const struct call *call)
{
	return c->is_url && cJSON_HasObjectItem(call->body, "lease_id");
}

static bool is_of_grant(const struct call *call)
{
	const struct route *route = route_find(call->path);

	return route != NULL && route->of_grant;
}

static const struct endpoint *endpoint_for(struct client *c, const struct retry *r)
{
	const struct call *call = r->call;
	const uint64_t lookup_end_ms = call_in(retry_connect_ms(r));
	const struct endpoint *e;

	if (c->granter != NULL && is_of_grant(call) && !c->leased && !names_lease(c, call)) {
		return c->granter;
	}
	e = first_endpoint(c);
	if (n_endpoints(c) == 1) { /* its host may turn out to have several addresses */
		(void)endpoint_resolve(&e, MIN(lookup_end_ms, c->deadline_ms)); /* see perform() */
	}
	if (call->is_hedged) {
		endpoint_pass_over(e);
	} else if (c->asked != NULL && endpoint_is_good(c->asked)) {
		e = c->asked; /* keep the connection, however renewals have changed the order */
	} else if (n_endpoints(c) > 1 && !endpoint_is_good(e)) {
		(void)choose(c);
		e = first_endpoint(c);
	}
	return e;
}

static char *print_body(const struct call *call, uint64_t wait_ms)
{
	if (call->wait_until_ms != 0) {
		cJSON_DeleteItemFromObjectCaseSensitive(call->body, "timeout");
		(void)cJSON_AddNumberToObject(call->body, "timeout", (double)wait_ms / 1000);
	}
	return call->body != NULL ? cJSON_PrintUnformatted(call->body) : NULL;
}

/* A node answers with a JSON object, except for streams and metrics, and each of its errors has two
 * fields. A 413 means the same from a proxy as from a node. */
static bool is_from_proxy(const struct exchange *x, const struct answer *a)
{
	if (a->status == 502 || a->status == 504) {
		return true;
	}
	if ((!x->client->is_url && a->status != 503) || a->status == 413) {
		return false;
	}
	if (a->status == 200) {
		return !cJSON_IsObject(a->json) && x->call->piece == NULL &&
		       strcmp(x->call->path, "/metrics") != 0;
	}
	return !cJSON_HasObjectItem(a->json, "error") || !cJSON_HasObjectItem(a->json, "message");
}

/* Does a proxy's own answer with this status suggest that the URL leads to no node? */
static bool is_astray(unsigned status)
{
	return status < 500 && status != 408 && status != 429;
}

static struct answer answer_of(const struct transfer *t, int rc)
{
	const struct exchange *x = t->arg;
	struct answer a = {.status = t->status, .text = x->text, .node = x->node};

	if (rc < 0) {
		const bool was_silent =
			rc == -EIO && x->silence_ms != 0 && ctl_now_ms() >= x->end_ms;

		answer_fini(&a);
		return (struct answer){
			.error = was_silent ? -ETIMEDOUT : rc, .broke_off = x->len > 0};
	}
	a.json = cJSON_Parse(a.text);
	if (is_from_proxy(x, &a)) {
		x->client->proxy_status = a.status;
		answer_fini(&a);
		a.error = -EREMOTEIO;
	}
	return a;
}

/* A node that starts after a kill makes its socket anew. Only a clean stop removes coordd.pid. */
static bool has_pid_file(const char *socket)
{
	const char *slash = strrchr(socket, '/');
	char path[PATH_MAX];

	(void)snprintf(path, sizeof path, "%.*scoordd.pid",
		slash == NULL ? 0 : (int)(slash + 1 - socket), socket);
	return access(path, F_OK) == 0;
}

/* A token that has worked may have another role or other rules at this node alone. */
static bool may_work_elsewhere(const char *token, const struct answer *a)
{
	return token != NULL && (a->status == 401 || (url_token_standing(token) == TOKEN_ACCEPTED &&
							     (answer_says(a, "no_rule") ||
								     answer_says(a, "forbidden"))));
}

static enum try_end end_of(const struct transfer *t, const struct answer *a)
{
	const struct exchange *x = t->arg;

	if (answer_is_busy(a)) {
		return TRY_BUSY;
	}
	if (a->status == 503) {
		return answer_says(a, "no_session") ? TRY_STARTING : TRY_UNAVAILABLE;
	}
	if (a->status == 401 || a->status == 403) {
		return may_work_elsewhere(t->token, a) ? TRY_BAD_TOKEN : TRY_FORBIDDEN;
	}
	if (a->error == 0) {
		return TRY_ANSWERED;
	}
	if (x->call->piece != NULL && t->status == 200) {
		return TRY_CUT;
	}
	switch (a->error) {
	case -EKEYREJECTED:
		return TRY_UNTRUSTED;
	case -ETIMEDOUT:
		return TRY_TIMED_OUT;
	case -ENOENT:
		return has_pid_file(t->node) ? TRY_KILLED : TRY_STOPPED;
	case -ECONNREFUSED:
		return x->client->is_url ? TRY_BROKEN : TRY_KILLED;
	default:
		return x->was_slow ? TRY_SLOW : TRY_BROKEN;
	}
}

/* Record what a try has shown about the nodes. */
static void learn(
	struct client *c, const struct transfer *t, const struct answer *a, enum try_end end)
{
	if (a->error != -EREMOTEIO || !is_astray(t->status)) {
		c->reached |= !t->unsent || (c->is_url && end == TRY_TIMED_OUT);
		c->speaks_http |= t->status != 0;
	}
	if (end == TRY_ANSWERED || end == TRY_FORBIDDEN) {
		end_outage(c);
		endpoint_succeeded(c->asked);
	} else {
		endpoint_failed(c->asked);
	}
	if (end == TRY_ANSWERED && c->token != NULL && t->body != NULL) { /* a GET may need none */
		url_token_accepted(c->token);
	} else if (end == TRY_UNTRUSTED) { /* libcurl keeps the authority that it has read */
		c->untrusted = c->asked;
		disconnect(&c->requests);
		disconnect(&c->probes);
	}
}

static struct try_report try_once(
	struct client *c, const struct retry *r, struct answer *ret_answer)
{
	const struct call *call = r->call;
	const struct endpoint *endpoint = endpoint_for(c, r);
	const uint64_t began_ms = ctl_now_ms();
	const uint64_t wait_ms = wait_of(c, call);
	CLEANUP(freep) char *body = print_body(call, wait_ms);
	CLEANUP(freep) char *header = NULL;
	struct exchange x = {.client = c, .call = call, .text = xstrdup("")};
	struct transfer t = {.path = call->path,
		.body = body,
		.only_once = r->class == ROUTE_ONCE && !call->grants && !call->tells_repeat,
		.on_data = on_data,
		.on_header = on_header,
		.arg = &x};
	enum try_end end;

	if (call->key != NULL) {
		NEED_MEMORY(asprintf(&header, "Idempotency-Key: %s", call->key) >= 0);
		t.header = header;
	}
	if (c->token != NULL && r->n_refusals == 0) {
		free(c->token);
		c->token = url_token();
	}
	t.token = c->token;
	c->asked = endpoint;
	set_limits(&t, r, wait_ms);
	*ret_answer = answer_of(&t, perform(c, &c->requests, endpoint, &t));
	ret_answer->asked_ms = began_ms + (t.repeated ? 0 : t.setup_ms);
	end = end_of(&t, ret_answer);
	if (end == TRY_KILLED && is_of_grant(call)) {
		ret_answer->error = -ECONNREFUSED;
	}
	learn(c, &t, ret_answer, end);
	return (struct try_report){.end = end,
		.sent = !t.unsent,
		.sent_twice = t.repeated,
		.reached = c->reached,
		.speaks_http = c->speaks_http,
		.in_outage = ret_answer->error != 0 && is_outage(c, ctl_now_ms()),
		.now_ms = ctl_now_ms(),
		.node = x.node,
		.token = end == TRY_BAD_TOKEN ? url_token_standing(c->token) : TOKEN_UNTRIED};
}

/* --- the call -------------------------------------------------------------------------- */

/* Returns whether another try follows. */
static bool take_step(
	struct client *c, const struct call *call, enum retry_step step, const struct answer *a)
{
	switch (step) {
	case RETRY_END:
		return false;
	case RETRY_NOW:
		return true;
	case RETRY_AFTER_PAUSE:
		if (call->gives_back) {
			(void)poll(NULL, 0, (int)retry_pause_ms(call));
		} else {
			client_pause(c, a);
		}
		return true;
	case RETRY_IF_HEALTHY:
		return finds_healthy_node(c);
	case RETRY_IF_NEW_TOKEN:
		return c->token != NULL && url_token_refused(c->token, a->status == 401);
	}
	UNREACHABLE();
}

struct answer client_call(struct client *c, const struct call *call)
{
	struct call own = *call;
	struct retry r = {.call = &own,
		.class = retry_class(call),
		.n_endpoints = c->is_url ? n_endpoints(c) : 0,
		.began_ms = ctl_now_ms()};
	struct answer a = {0};
	enum retry_step step;
	uint64_t span_ms;

	own.deadline_ms =
		call->deadline_ms != 0 ? call->deadline_ms : r.began_ms + CALL_PATIENCE_MS;
	span_ms = ctl_left_ms(own.deadline_ms);
	c->unanswered_ms = c->unanswered_ms != 0 ? c->unanswered_ms : r.began_ms;
	r.deadline_ms = c->deadline_ms = MIN(own.deadline_ms, last_moment(c));
	do {
		struct try_report report;

		answer_fini(&a);
		report = try_once(c, &r, &a);
		if (call->gives_back && report.end == TRY_KILLED &&
			starting_lease_ms(asked_url(c), ctl_left_ms(r.deadline_ms) + 1) != 0) {
			own.deadline_ms = call_in(span_ms);
			r.deadline_ms = c->deadline_ms = MIN(own.deadline_ms, last_moment(c));
		}
		if (c->is_url && report.end != TRY_ANSWERED) {
			/* The only host may have moved: then its former address counts too. */
			const size_t least = first_endpoint(c) != c->asked ? 2 : 1,
				     n = n_endpoints(c);

			r.n_endpoints = MAX(n, least);
		}
		step = retry_decide(&r, &report);
		a.result = r.result;
		a.repeated = r.repeated;
	} while (take_step(c, call, step, &a));
	if (a.result == CALL_ANSWERED || answer_is_busy(&a)) {
		c->unanswered_ms = 0;
	}
	if (call->grants && a.status == 200) {
		last_granter = c->granter = c->asked;
		c->leased = names_lease(c, call);
	}
	cJSON_Delete(call->body);
	return a;
}

struct answer client_must(struct client *c, const char *path, cJSON *body)
{
	const struct answer a = body != NULL ? CALL(c, path, body)
					     : CALL(c, path, .deadline_ms = call_in(REPORT_MAX_MS),
						       .may_trickle = true);

	client_need_status(c, &a);
	if (a.status != 200) {
		ctl_fail(CTL_FAILED, "%s", answer_message(&a));
	}
	return a;
}

int client_fd(struct client *c)
{
	struct transport *t = c->requests.transport;

	return t != NULL ? t->fd(t) : -1;
}

/* For a node that is reached over the network. */
static _Noreturn void fail_far(const struct client *c, int error)
{
	/* A wrong certificate explains more than a dead node that was asked after it. */
	const bool trusts_none = c->untrusted != NULL && !c->reached && error != -EREMOTEIO;

	switch (trusts_none ? -EKEYREJECTED : error) {
	case -EKEYREJECTED:
		ctl_fail(CTL_FAILED,
			"%s does not prove itself: --ca needs the certificate that 'coordctl ca' "
			"prints on a node, and the URL needs a name or address that is in the "
			"node's certificate",
			trusts_none ? c->untrusted->url : asked_url(c));
	case -ENOKEY:
		ctl_fail(CTL_FAILED, "--ca: %s has no certificate that can be read",
			url_authority_name());
	case -EREMOTEIO:
		if (is_astray(c->proxy_status)) {
			ctl_fail(CTL_FAILED,
				"%s: the answer (HTTP %u) is not from a node: check the path in "
				"--url, and the proxy's routes",
				asked_url(c), c->proxy_status);
		}
		ctl_fail(CTL_FAILED,
			"%s: the proxy has got no answer from a node (HTTP %u): check the nodes, "
			"and the proxy's log",
			asked_url(c), c->proxy_status);
	case -EADDRNOTAVAIL:
		ctl_fail(CTL_FAILED, "%s: there is no host of that name", asked_url(c));
	default:
		ctl_fail(CTL_FAILED, "%s does not answer: %s%s", asked_url(c),
			error == -EIO ? "the connection broke" : strerror(-error),
			n_endpoints(c) > 1 && !c->reached ? "; nor do the other nodes" : "");
	}
}

/* A node that waits for Redis says so only after its --timeo, which a -w may not leave it. */
static void fail_if_redis_is_away(const struct client *c)
{
	CLEANUP(client_freep) struct client *other = client_new(asked_url(c));
	CLEANUP(answer_fini)
	struct answer a = CALL(
		other, "/healthz", NULL, .deadline_ms = call_in(REASON_MAX_MS), .no_pause = true);

	if (cJSON_HasObjectItem(a.json, "store_fault")) {
		ctl_fail(CTL_FAILED, "the node has not answered in time, and Redis cannot be used: "
				     "see 'coordctl status'");
	}
}

void client_need_status(const struct client *c, const struct answer *a)
{
	const int error = a->error;
	struct stat st;

	if (error == 0) {
		return;
	}
	if (error == -ETIMEDOUT && c->end_ms != CALL_NEVER) {
		fail_if_redis_is_away(c);
	}
	if (c->is_url) {
		fail_far(c, error);
	}
	if (error == -ECONNREFUSED && stat(asked_url(c), &st) == 0 && !S_ISSOCK(st.st_mode)) {
		ctl_fail(CTL_FAILED,
			"%s is no socket: give --socket a node's DIR/http.sock, "
			"or --cluster a mount point",
			asked_url(c));
	}
	if ((error == -ENOENT || error == -ECONNREFUSED) && starting_print_error(asked_url(c))) {
		ctl_fail(CTL_FAILED, "no node at %s, for the reason above", asked_url(c));
	}
	switch (error) {
	case -ENOENT:
		ctl_fail(CTL_FAILED,
			"no node at %s: start coordd, or name the socket of another node with "
			"--socket",
			asked_url(c));
	case -ECONNREFUSED:
		ctl_fail(CTL_FAILED,
			"the node at %s has died: start coordd again. If its service still runs, "
			"see its log",
			asked_url(c));
	case -EACCES:
		ctl_fail(CTL_FAILED,
			"%s is closed to you: you need search permission (x) for all directories "
			"on its path",
			asked_url(c));
	default:
		ctl_fail(CTL_FAILED, "the node at %s does not answer: %s", asked_url(c),
			error == -EIO ? "the connection broke" : strerror(-error));
	}
}

char *answer_bytes(const struct answer *a, const char *field, size_t *ret_len)
{
	char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(a->json, field));

	*ret_len = text == NULL ? 0 : strlen(text);
	if (text != NULL && cJSON_HasObjectItem(a->json, "encoding") &&
		!base64_decode(text, *ret_len, ret_len)) {
		ctl_fail(CTL_FAILED, ANSWER_UNKNOWN);
	}
	return text;
}

bool client_is_at_client_mount(struct client *c)
{
	CLEANUP(answer_fini) struct answer a = client_must(c, "/raft/status", NULL);

	return ctl_is_client(ctl_number(a.json, "id"));
}

void client_need_server(struct client *c)
{
	if (client_is_at_client_mount(c)) {
		ctl_fail(CTL_FAILED, "this machine is a client: do this on a server, which "
				     "'coordctl members' lists");
	}
}
