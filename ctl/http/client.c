/*
 * client.c - see client.h.
 */
#include "ctl/http/client.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base64.h"
#include "common/roles.h"
#include "ctl/ctl.h"
#include "ctl/http/transport_socket.h"

#define ANSWER_MAX (64u << 20) /* arbitrary: far above the size of a report */
#define AGAIN_MS 200u          /* between requests to a node that is temporarily unavailable */
/* These are arbitrary. An election or a restart is usually over before it counts as an outage. */
#define OUTAGE_MS 2000u
#define PROBE_EVERY_MS 2000u
#define PROBE_MAX_MS 1500u

struct client {
	char *list;         /* owned: the text of `nodes` */
	const char **nodes; /* owned: one socket, or URLs such as "https://HOST:PORT" */
	size_t n_nodes;
	size_t next;         /* the node for the next request */
	bool chosen;         /* no request has failed since it was chosen */
	const char *socket;  /* of `nodes`: was asked last */
	const char *granter; /* of `nodes`: has granted a lock or message last; NULL: none */
	bool is_url;
	struct transport *transport;
	struct transport *probe; /* for /healthz; NULL: not needed yet */
	char *token;             /* owned; NULL: none */
	bool reached;            /* a node has accepted a request */
	bool unanswered;         /* the last request has failed, but the node may have got it */
	bool repeated;           /* the node may have got it twice */
	uint64_t probe_ms;       /* when to ask for the health of a node at which a request waits */
	uint64_t outage_ms;      /* since when the cluster is out of reach; 0: it is not */
	bool outage_told;
};

/* An answer that is being received. */
struct reading {
	struct client *client;
	bool (*piece)(void *arg, const char *data, size_t len); /* NULL: collect in `text` */
	void *arg;
	char *text;
	size_t len;
	unsigned status;
	bool unsent; /* the node cannot have got the request */
};

static void read_token(struct client *c, const char *file)
{
	char err[1024];

	if (credentials_first_token(file, &c->token, err, sizeof err) < 0) {
		ctl_fail(CTL_FAILED, "%s", err);
	}
}

static struct transport *new_transport(const struct client *c)
{
	const char *why = NULL;
	struct transport *t =
		c->is_url ? transport_url_new(getenv(CTL_CA), &why) : transport_socket_new();

	if (t == NULL) {
		ctl_fail(CTL_FAILED, "--url needs libcurl, so install it: %s", why);
	}
	return t;
}

bool client_is_url(const char *text)
{
	return strncmp(text, "https://", 8) == 0 || strncmp(text, "http://", 7) == 0;
}

static void split_nodes(struct client *c)
{
	char *rest = c->list;

	c->nodes = xcalloc(strlen(c->list) + 1, sizeof(*c->nodes));
	do {
		const char *node = strsep(&rest, c->is_url ? "," : "");

		if (c->is_url && !client_is_url(node)) {
			ctl_usage("--url: '%s' must begin with http:// or https://", node);
		}
		c->nodes[c->n_nodes++] = node;
	} while (rest != NULL);
	c->socket = c->nodes[0];
}

struct client *client_new(const char *socket)
{
	struct client *c = xcalloc(1, sizeof *c);

	c->list = xstrdup(socket);
	c->is_url = client_is_url(socket);
	split_nodes(c);
	c->transport = new_transport(c);
	if (c->is_url && getenv(CTL_TOKEN) != NULL) {
		read_token(c, getenv(CTL_TOKEN));
	}
	return c;
}

void client_free(struct client *c)
{
	if (c != NULL) {
		c->transport->destroy(c->transport);
		if (c->probe != NULL) {
			c->probe->destroy(c->probe);
		}
		free(c->token);
		free(c->nodes);
		free(c->list);
		free(c);
	}
}

/* --- answers --------------------------------------------------------------------------- */

void answer_fini(struct answer *a)
{
	cJSON_Delete(a->json);
	free(a->text);
	*a = (struct answer){0};
}

uint64_t answer_u64(const struct answer *a, const char *field)
{
	char key[64];
	const char *at;

	(void)snprintf(key, sizeof key, "\"%s\":", field);
	at = strstr(a->text, key);
	return at == NULL ? 0 : strtoull(at + strlen(key), NULL, 10);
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

bool answer_says(const struct answer *a, const char *error)
{
	return strcmp(ctl_text(a->json, "error"), error) == 0;
}

const char *answer_message(const struct answer *a)
{
	const char *text =
		cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(a->json, "message"));

	return text != NULL ? text : ANSWER_UNKNOWN;
}

/* --- requests -------------------------------------------------------------------------- */

cJSON *body_add(cJSON *body, const char *field, const char *text)
{
	if (text != NULL) {
		(void)cJSON_AddStringToObject(body, field, text);
	}
	return body;
}

static bool on_data(struct transfer *t, const char *data, size_t n)
{
	struct reading *r = t->arg;

	if (r->piece != NULL && t->status == 200) {
		return r->piece(r->arg, data, n);
	}
	if (n > ANSWER_MAX - r->len) {
		return false;
	}
	r->text = xrealloc(r->text, r->len + n + 1);
	memcpy(r->text + r->len, data, n);
	r->len += n;
	r->text[r->len] = '\0';
	return true;
}

static bool on_second(struct transfer *t)
{
	const struct reading *r = t->arg;

	return r->piece(r->arg, NULL, 0);
}

/* --- choosing a node, and outages ------------------------------------------------------ */

enum health {
	SILENT,
	CUT_OFF, /* answers, but cannot do what needs the cluster */
	HEALTHY,
};

static enum health health_of(struct client *c, const char *node)
{
	struct transfer t = {.node = node,
		.path = "/healthz",
		.head_only = true,
		.token = c->token,
		.limit_ms = PROBE_MAX_MS};

	if (c->probe == NULL) {
		c->probe = new_transport(c);
	}
	if (c->probe->perform(c->probe, &t) < 0) {
		return SILENT;
	}
	return t.status == 200 ? HEALTHY : CUT_OFF;
}

/* Choose the first of the healthiest nodes, counted from the present one. */
static enum health choose(struct client *c)
{
	enum health best = SILENT;
	size_t first = c->next;

	for (size_t i = 0; i < c->n_nodes && best != HEALTHY; i++) {
		size_t node = (first + i) % c->n_nodes;
		enum health health = health_of(c, c->nodes[node]);

		if (health > best) {
			best = health;
			c->next = node;
		}
	}
	c->chosen = true;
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

static void tell_outage(struct client *c, enum health health)
{
	if (!c->outage_told) {
		c->outage_told = true;
		(void)fprintf(stderr,
			"coordctl: cannot reach the cluster, and waits: the node at %s %s\n",
			c->socket,
			health == SILENT ? "does not answer"
					 : "is not ready: 'coordctl status' says why");
	}
}

/* transfer.on_second of a request that waits. A node that hangs or is cut off keeps the connection
 * open, so ask it for its health. Ends the request if another node is healthy. */
static bool on_waiting(struct transfer *t)
{
	const struct reading *r = t->arg;
	struct client *c = r->client;
	uint64_t asked_ms = ctl_now_ms();
	enum health health;

	if (asked_ms < c->probe_ms || r->len > 0) {
		return true;
	}
	health = health_of(c, c->socket);
	c->probe_ms = ctl_now_ms() + (health == HEALTHY ? PROBE_EVERY_MS : PROBE_EVERY_MS / 4);
	if (health == HEALTHY) {
		end_outage(c);
	} else if (is_outage(c, asked_ms)) {
		c->next = (c->next + 1) % c->n_nodes; /* this one was just asked */
		if (c->n_nodes > 1 && choose(c) == HEALTHY) {
			end_outage(c);
			return c->nodes[c->next] == c->socket;
		}
		tell_outage(c, health);
	}
	return true;
}

bool answer_is_busy(const struct answer *a)
{
	return a->status == 503 && answer_says(a, "busy");
}

void client_pause(struct client *c, int rc, const struct answer *a)
{
	if ((rc < 0 || (a->status == 503 && !answer_is_busy(a))) && is_outage(c, ctl_now_ms())) {
		tell_outage(c, rc < 0 ? SILENT : CUT_OFF);
	}
	(void)poll(NULL, 0, AGAIN_MS);
}

bool client_may_be_restarting(struct client *c, int rc)
{
	return rc != -ETIMEDOUT && !is_outage(c, ctl_now_ms());
}

const char *client_node(const struct client *c)
{
	return c->granter != NULL ? c->granter : c->socket;
}

/* --- sending --------------------------------------------------------------------------- */

static int send_to(struct client *c, const char *node, const char *path, const char *body,
	uint64_t limit_ms, struct reading *r)
{
	struct transfer t = {.node = node,
		.path = path,
		.body = body,
		.token = c->token,
		.limit_ms = limit_ms,
		.on_data = on_data,
		.arg = r};
	int rc;

	c->socket = node;
	if (r->piece != NULL) {
		t.on_second = on_second;
	} else if (limit_ms == 0 || limit_ms > CLIENT_PATIENCE_MS) {
		c->probe_ms = ctl_now_ms() + PROBE_EVERY_MS / 4;
		t.on_second = on_waiting;
	}
	rc = c->transport->perform(c->transport, &t);
	r->status = t.status;
	r->unsent = t.unsent;
	c->repeated = t.repeated;
	c->reached |= !t.unsent;
	return rc;
}

static bool is_about_a_grant(const char *path)
{
	static const char *const paths[] = {"/lock/renew", "/lock/release", "/queue/renew",
		"/queue/ack", "/queue/nack", "/queue/bury"};
	bool found = false;

	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		found = found || strcmp(path, paths[i]) == 0;
	}
	return found;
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

static int ask_granter(
	struct client *c, const char *path, const char *body, uint64_t limit_ms, struct reading *r)
{
	int rc = send_to(c, client_node(c), path, body, limit_ms, r);

	return rc == -ENOENT && has_pid_file(c->socket) ? -ECONNREFUSED : rc;
}

/* Pause and return true if the request should be repeated because coordd may be restarting: it was
 * killed, so it has not got the request, and OUTAGE_MS have not passed yet. A client that has been
 * granted a lock or a message never pauses here: its caller has deadlines, and retries by itself.
 */
static bool waits_for_restart(struct client *c, int rc, const struct reading *r)
{
	return !c->is_url && c->granter == NULL && r->unsent &&
	       (rc == -ECONNREFUSED || (rc == -ENOENT && has_pid_file(c->socket))) &&
	       !is_outage(c, ctl_now_ms()) && poll(NULL, 0, AGAIN_MS) == 0;
}

static int ask_any(
	struct client *c, const char *path, const char *body, uint64_t limit_ms, struct reading *r)
{
	/* A report with a short limit, as for the shell's completion, waits for no restart. */
	const bool patient = body != NULL || limit_ms == 0 || limit_ms >= REPORT_MAX_MS;
	int rc;

	if (c->n_nodes > 1 && !c->chosen) {
		(void)choose(c);
	}
	do {
		rc = send_to(c, c->nodes[c->next], path, body, limit_ms, r);
	} while (patient && waits_for_restart(c, rc, r));
	if (c->n_nodes > 1 && r->unsent && choose(c) != SILENT) {
		rc = send_to(c, c->nodes[c->next], path, body, limit_ms, r);
	}
	if (rc < 0 || r->status == 503) {
		c->chosen = false;
		return rc;
	}
	end_outage(c);
	if (r->status == 200 &&
		(strcmp(path, "/lock/acquire") == 0 || strcmp(path, "/queue/pop") == 0)) {
		c->granter = c->socket;
	}
	return 0;
}

static int perform(
	struct client *c, const char *path, const char *body, uint64_t limit_ms, struct reading *r)
{
	r->client = c;
	r->text = xstrdup("");
	return (is_about_a_grant(path) ? ask_granter : ask_any)(c, path, body, limit_ms, r);
}

static void take_answer(struct reading *r, struct answer *ret_answer)
{
	*ret_answer = (struct answer){.status = r->status, .json = cJSON_Parse(r->text)};
	ret_answer->text = TAKE(r->text);
}

uint64_t client_limit(uint64_t wait_ms)
{
	return wait_ms > WAIT_MAX_MS ? 0 : wait_ms + CLIENT_PATIENCE_MS;
}

int client_ask(struct client *c, const char *path, cJSON *body, uint64_t limit_ms,
	struct answer *ret_answer)
{
	CLEANUP(freep) char *text = body == NULL ? NULL : cJSON_PrintUnformatted(body);
	struct reading r = {0};
	int rc;

	cJSON_Delete(body);
	rc = perform(c, path, text, limit_ms, &r);
	c->unanswered = rc < 0 && !r.unsent;
	if (rc == 0) {
		take_answer(&r, ret_answer);
	}
	free(r.text);
	return rc;
}

bool client_unanswered(const struct client *c)
{
	return c->unanswered;
}

bool client_repeated(const struct client *c)
{
	return c->repeated;
}

bool client_reached(const struct client *c)
{
	return c->reached;
}

struct answer client_must(struct client *c, const char *path, cJSON *body)
{
	struct answer a = {0};
	int rc = client_ask(c, path, body, body == NULL ? REPORT_MAX_MS : CLIENT_PATIENCE_MS, &a);

	if (rc < 0) {
		client_fail(c, rc);
	}
	if (a.status != 200) {
		ctl_fail(CTL_FAILED, "%s", answer_message(&a));
	}
	return a;
}

int client_read(struct client *c, const char *path,
	bool (*piece)(void *arg, const char *data, size_t len), void *arg,
	struct answer *ret_refusal)
{
	struct reading r = {.piece = piece, .arg = arg};
	int rc = perform(c, path, NULL, 0, &r);

	if (rc == 0) {
		take_answer(&r, ret_refusal);
	}
	free(r.text);
	return rc;
}

int client_fd(struct client *c)
{
	return c->transport->fd(c->transport);
}

/* For a node that is reached over the network. */
static _Noreturn void fail_far(const struct client *c, int error)
{
	switch (error) {
	case -EKEYREJECTED:
		ctl_fail(CTL_FAILED,
			"%s does not prove itself: --ca needs the certificate that 'coordctl ca' "
			"prints on a node, and the URL needs a name or address that is in the "
			"node's certificate",
			c->socket);
	case -ENOKEY:
		ctl_fail(
			CTL_FAILED, "--ca: %s has no certificate that can be read", getenv(CTL_CA));
	case -EADDRNOTAVAIL:
		ctl_fail(CTL_FAILED, "%s: there is no host of that name", c->socket);
	default:
		ctl_fail(CTL_FAILED, "%s does not answer: %s%s", c->socket,
			error == -EIO ? "the connection broke" : strerror(-error),
			c->n_nodes > 1 && !c->reached ? "; nor do the other nodes" : "");
	}
}

void client_fail(const struct client *c, int error)
{
	struct stat st;

	if (c->is_url) {
		fail_far(c, error);
	}
	if (error == -ECONNREFUSED && stat(c->socket, &st) == 0 && !S_ISSOCK(st.st_mode)) {
		ctl_fail(CTL_FAILED,
			"%s is no socket: give --socket a node's DIR/http.sock, "
			"or --cluster a mount point",
			c->socket);
	}
	switch (error) {
	case -ENOENT:
		ctl_fail(CTL_FAILED,
			"no node at %s: start coordd, or name the socket of another node with "
			"--socket",
			c->socket);
	case -ECONNREFUSED:
		ctl_fail(CTL_FAILED, "the node at %s has died: start coordd again", c->socket);
	case -EACCES:
		ctl_fail(CTL_FAILED,
			"%s is closed to you: you need search permission (x) for all directories "
			"on its path",
			c->socket);
	default:
		ctl_fail(CTL_FAILED, "the node at %s does not answer: %s", c->socket,
			error == -EIO ? "the connection broke" : strerror(-error));
	}
}

struct answer client_report(struct client *c, const char *path)
{
	CLEANUP(answer_fini) struct answer a = client_must(c, "/raft/status", NULL);

	if (ctl_is_client(ctl_number(a.json, "id")) && ctl_number(a.json, "applied") == 0) {
		ctl_fail(CTL_FAILED,
			"this client has not reached a server yet: 'coordctl status' says why");
	}
	return client_must(c, path, NULL);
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
