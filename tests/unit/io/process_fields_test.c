/*
 * process_fields_test.c - each field of SavedProcess passes through a planned restart.
 *
 * A child inherits a random message with real descriptors, adopts its connections, and leaves
 * again. At its execv(3), the next program must find the same.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sys/stat.h>
#include <sys/wait.h>

#define field_rule api_field_rule /* random_message.h has that name, too */
#include "api/internal.h"
#undef field_rule
/* The steps before leave() would need a whole server. */
#include "daemon/supervision/restart.c" /* NOLINT(bugprone-suspicious-include) */
#include "fs/base/fs_internal.h"
#include "tests/unit/random_message.h"

#define ROUNDS 40
#define REQUEST_BYTES 128

static const struct field_rule rules[] = {
	{".seed", TLS_SEED_BYTES, TLS_SEED_BYTES},
	{".asked_ns", 1, 1000000000}, /* in the past */
	{".api .secret"},
	{NULL},
};

static Wire__SavedProcess *sent;
static Wire__SavedProcess *inherited;

int __wrap_execv(const char *program, char *const *argv);
int __wrap_fuse_session_fd(struct fuse_session *se);

/* The other end stays open until the child ends. */
static int new_socket(void)
{
	int pair[2];

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
	return pair[0];
}

/* The drawn bytes become the path, a header and the body. Without any, the connection is idle. */
static void fit_request(Wire__SavedConnection *c)
{
	const char *word = (const char *)c->request.data;
	char *text;

	if (c->request.len == 0) {
		c->asked_ns = 0;
		return;
	}
	text = xstrdup(FORMAT(REQUEST_BYTES,
		"POST /%.15s HTTP/1.1\r\nHost: %.15s\r\nContent-Length: %zu\r\n\r\n%.15s", word,
		word, c->request.len, word));
	c->request = wire_name(text, strlen(text));
}

static void open_files(Wire__SavedProcess *w)
{
	w->mount_fd = w->mount_fd != 0 ? new_socket() : 0;
	w->journal_fd = memfd_create("journal", 0);
	for (size_t i = 0; i < w->n_sockets; i++) {
		w->sockets[i]->fd = new_socket();
	}
	for (size_t i = 0; i < w->api->n_connections; i++) {
		w->api->connections[i]->fd = new_socket();
		fit_request(w->api->connections[i]);
	}
}

/* Also checks that a new program would have the descriptor. */
static int32_t inode_of(int fd)
{
	struct stat st;

	assert_int_equal(fcntl(fd, F_GETFD), 0);
	assert_int_equal(fstat(fd, &st), 0);
	return (int32_t)(st.st_ino & INT32_MAX);
}

static int by_fd(const void *a, const void *b)
{
	return (*(Wire__SavedConnection *const *)a)->fd - (*(Wire__SavedConnection *const *)b)->fd;
}

/* The numbers of descriptors change on the way, and so does the order of the connections. */
static void make_comparable(Wire__SavedProcess *w)
{
	w->mount_fd = w->mount_fd != 0 ? inode_of(w->mount_fd) : 0;
	w->journal_fd = inode_of(w->journal_fd);
	for (size_t i = 0; i < w->n_sockets; i++) {
		w->sockets[i]->fd = inode_of(w->sockets[i]->fd);
	}
	for (size_t i = 0; i < w->api->n_connections; i++) {
		w->api->connections[i]->fd = inode_of(w->api->connections[i]->fd);
	}
	if (w->api->n_connections > 0) {
		qsort(w->api->connections, w->api->n_connections, sizeof(void *), by_fd);
	}
}

int __wrap_execv(const char *program, char *const *argv)
{
	const char *fd = getenv(ENVIRONMENT);
	Wire__SavedProcess *got = fd != NULL ? read_memory(atoi(fd)) : NULL;

	ASSERT(got != NULL);
	make_comparable(got);
	assert_string_equal(message_difference(sent, got), "");
	_exit(0);
}

int __wrap_fuse_session_fd(struct fuse_session *se)
{
	return inherited->mount_fd;
}

static bool on_begin(void *ctx, struct http_request *r)
{
	return false;
}

static void on_request(void *ctx, struct http_request *r)
{
	http_repeatable(r);
}

static struct httpd *new_httpd(void)
{
	static const struct httpd_limits limits = {
		.conns_max = 10, .quiet_max = 10, .quiet_ms = 600000, .idle_s = 600, .body_mib = 1};
	static const struct httpd_events events = {.begin = on_begin, .request = on_request};
	static const struct tracer silent;

	return httpd_new(uv_default_loop(), new_socket(), &limits, &events, &silent);
}

static void inherit_and_leave(void)
{
	static struct api api;
	static struct fs fs;
	struct restart r = {.o.api = &api};
	char *program;

	open_files(sent);
	assert_int_equal(setenv(ENVIRONMENT, FORMAT(16, "%d", write_memory(sent)), 1), 0);
	make_comparable(sent);

	inherited = restart_inherit(&program);
	ASSERT(inherited != NULL);
	api.socket = new_httpd();
	api.tcp = new_httpd();
	api_adopt_connections(&api, inherited->api);
	assert_int_equal(journal_create(inherited->journal_fd, &r.o.journal), 0);
	r.o.fs = inherited->mount_fd != 0 ? &fs : NULL;
	r.o.argv = (char *[]){program, NULL};
	r.program = program;
	leave(&r);
	free(program);
}

static void every_field_passes_through_a_restart(void **state)
{
	random_messages_begin(rules);
	for (unsigned i = 0; i < ROUNDS; i++) {
		int status;
		pid_t pid;

		sent = random_message(&wire__saved_process__descriptor);
		message_note(sent);
		pid = fork();
		if (pid == 0) {
			(void)setenv("CMOCKA_TEST_ABORT", "1", 1); /* or the child would go on */
			inherit_and_leave();
			_exit(1);
		}
		assert_int_equal(waitpid(pid, &status, 0), pid);
		assert_int_equal(status, 0);
	}
	assert_string_equal(fields_never_set(&wire__saved_process__descriptor), "");
	random_messages_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_field_passes_through_a_restart),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
