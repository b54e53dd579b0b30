/*
 * crowd.c - many idle clients in one process.
 *
 * Each is the node of a client mount, with its own directory, link, session and copy of the names
 * and locks. Only the mount is missing. The program prints `ready` when all have a lease, and runs
 * until it is killed. It fails if a client loses its lease afterwards.
 */
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "bench/samples.h"
#include "daemon/server/log.h"
#include "daemon/config/options.h"
#include "tests/lib/journal_model.h"

#define CLIENTS_MAX 10000
#define STARTING_MAX 2 /* clients without a lease; arbitrary */
#define LOOK_MS 20
/* A node ticks four times in a heartbeat. If all ticks together take longer than that, the loop
 * never gets to its sockets. Keep-alives go by the TTL, so the servers see no difference. */
#define HEARTBEAT_MS 1000

struct client {
	char *dir;
	struct server *server;
	struct journal_model journal;
	uint64_t session; /* when all were ready */
};

static struct {
	struct options options;
	struct client *clients;
	unsigned wanted;
	unsigned started;
	bool ready;
} crowd;

static void on_fatal(void *ctx, const char *text)
{
	bench_fail(((struct client *)ctx)->dir, text);
}

static void start(uv_loop_t *loop, struct client *c)
{
	const struct server_events events = {.ctx = c, .fatal = on_fatal, .refused = on_fatal};
	struct server_options o = crowd.options.server;
	char err[1024] = "cannot start";

	if (asprintf(&c->dir, "%s/%td", o.dir, c - crowd.clients) < 0) {
		bench_fail(o.dir, "out of memory");
	}
	o.dir = c->dir;
	o.journal = journal_model_env(&c->journal);
	o.node.raft.heartbeat_ms = HEARTBEAT_MS;
	o.trace = (struct tracer){.emit = log_event, .max = crowd.options.log_level};
	if (server_open(loop, &o, &events, &c->server, err, sizeof err) < 0) {
		bench_fail(c->dir, err);
	}
}

static void on_look(uv_timer_t *timer)
{
	unsigned starting = 0;

	for (struct client *c = crowd.clients; c < crowd.clients + crowd.started; c++) {
		const struct node *n = server_node(c->server);

		if (crowd.ready && node_session(n) != c->session) {
			bench_fail(c->dir, "the client has lost its lease");
		}
		c->session = node_session(n);
		starting += node_lease_end(n) == 0;
	}
	if (!crowd.ready && starting == 0 && crowd.started == crowd.wanted) {
		crowd.ready = true;
		(void)puts("ready");
		(void)fflush(stdout);
		uv_timer_set_repeat(timer, HEARTBEAT_MS); /* leave the cores to the servers */
	}
	for (; starting < STARTING_MAX && crowd.started < crowd.wanted; starting++) {
		start(timer->loop, &crowd.clients[crowd.started++]);
	}
}

static int usage(void)
{
	(void)fprintf(stderr, "usage: bench-crowd COUNT --dir DIR --connect SERVERS "
			      "[OPTION-OF-COORDD...]\n");
	return 2;
}

int main(int argc, char **argv)
{
	unsigned long count = argc > 1 ? strtoul(argv[1], NULL, 10) : 0;
	struct rlimit files;
	uv_timer_t look;
	int rc;

	if (count < 1 || count > CLIENTS_MAX) {
		return usage();
	}
	argv[1] = argv[0];
	rc = options_parse(argc - 1, argv + 1, &crowd.options);
	if (rc >= 0) {
		return rc;
	}
	if (crowd.options.server.connect == NULL) {
		return usage();
	}
	crowd.wanted = (unsigned)count;
	crowd.clients = xcalloc(count, sizeof *crowd.clients);
	log_open();
	(void)signal(SIGPIPE, SIG_IGN);
	(void)mkdir(crowd.options.server.dir, 0700); /* else the first client fails */
	if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
		files.rlim_cur = files.rlim_max;
		(void)setrlimit(RLIMIT_NOFILE, &files); /* else a later client fails */
	}
	(void)uv_timer_init(uv_default_loop(), &look); /* these cannot fail */
	(void)uv_timer_start(&look, on_look, 0, LOOK_MS);
	return uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}
