/*
 * crowd.c - many idle clients in one process.
 *
 * Each is the node of a client mount, with its own directory, link and session. It has no mount,
 * and keeps little of the state (crowd_filter.h). The program prints `ready` when all have a lease,
 * and runs until it is killed. It fails if a client loses its lease afterwards.
 *
 * With `--report STARTING`, it starts so many clients at a time, and does not fail for a lost
 * lease. It prints a line for each change: the client, CLOCK_BOOTTIME in ms, its server, and its
 * session.
 */
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bench/crowd_filter.h"
#include "bench/samples.h"
#include "core/base/base.h"
#include "include/coordfs/clock.h"
#include "daemon/server/log.h"
#include "daemon/config/options.h"
#include "tests/lib/journal_model.h"

#define CLIENTS_MAX 10000
#define STARTING_MAX 2 /* clients without a lease; arbitrary */
#define LOOK_MS 50
#define READY_LOOK_MS 250
/* A turn of the loop visits each client, so it should find work for many. */
#define PAUSE_US_PER_CLIENT 16u
/* A node ticks four times in a heartbeat, and ticks are most of what an idle crowd costs. With this
 * heartbeat, every second tick sends a keep-alive, so the servers get them at the usual rate. */
#define HEARTBEAT_MS(ttl_ms) (MIN((ttl_ms) / 2, 10000) + 40)

struct client {
	char *dir;
	struct server *server;
	struct journal_model journal;
	uint64_t session; /* at the last look; 0: it had no lease */
	uint64_t fed_by;  /* likewise; 0: by no server */
};

static struct {
	struct options options;
	struct client *clients;
	unsigned wanted;
	unsigned started;
	unsigned long starting_max;
	bool reports;
	bool ready;
} crowd = {.starting_max = STARTING_MAX};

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
	o.node.raft.heartbeat_ms = HEARTBEAT_MS(o.node.ttl_ms);
	o.trace = (struct tracer){.emit = log_event, .max = crowd.options.log_level};
	if (server_open(loop, &o, &events, &c->server, err, sizeof err) < 0) {
		bench_fail(c->dir, err);
	}
	crowd_filter_add(server_node(c->server));
}

static void look_at(struct client *c)
{
	const struct node *n = server_node(c->server);
	const uint64_t session = node_lives(n) ? node_session(n) : 0;
	const uint64_t fed_by = n->link.synced ? n->link.server : 0;

	if (crowd.reports && (session != c->session || fed_by != c->fed_by)) {
		(void)printf("%td %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", c - crowd.clients,
			clock_boot_ms(), fed_by, session);
	} else if (crowd.ready && session != c->session) {
		bench_fail(c->dir, "the client has lost its lease");
	}
	c->session = session;
	c->fed_by = fed_by;
}

static void on_look(uv_timer_t *timer)
{
	unsigned starting = 0;

	for (struct client *c = crowd.clients; c < crowd.clients + crowd.started; c++) {
		look_at(c);
		starting += c->session == 0;
	}
	if (!crowd.ready && starting == 0 && crowd.started == crowd.wanted) {
		crowd.ready = true;
		(void)puts("ready");
		uv_timer_set_repeat(timer, READY_LOOK_MS); /* leave the cores to the servers */
	}
	(void)fflush(stdout);
	for (; starting < crowd.starting_max && crowd.started < crowd.wanted; starting++) {
		start(timer->loop, &crowd.clients[crowd.started++]);
	}
}

static int usage(void)
{
	(void)fprintf(stderr,
		"usage: bench-crowd [--report STARTING] COUNT --dir DIR --connect SERVERS "
		"[OPTION-OF-COORDD...]\n");
	return 2;
}

int main(int argc, char **argv)
{
	unsigned long count;
	struct rlimit files;
	uv_timer_t look;
	int rc;

	if (argc > 2 && strcmp(argv[1], "--report") == 0) {
		crowd.reports = true;
		crowd.starting_max = strtoul(argv[2], NULL, 10);
		argv[2] = argv[0];
		argv += 2;
		argc -= 2;
	}
	count = argc > 1 ? strtoul(argv[1], NULL, 10) : 0;
	if (crowd.starting_max < 1 || count < 1 || count > CLIENTS_MAX) {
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
	while (uv_run(uv_default_loop(), UV_RUN_ONCE) != 0) {
		(void)usleep(
			crowd.started * PAUSE_US_PER_CLIENT); /* a shorter pause does no harm */
	}
	return 0;
}
