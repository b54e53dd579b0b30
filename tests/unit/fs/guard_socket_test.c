/*
 * guard_socket_test.c - a guard hands its descriptors over, but only to and from its own user.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "include/coordfs/util.h"
#include "fs/takeover/guard.h"
#include "fs/takeover/socket.h"
#include "tests/unit/needs.h"

#define NOBODY 65534

static char dir[64];
static const struct guard_fds some_fds = {STDOUT_FILENO, STDERR_FILENO};

/* The modes of the files protect nothing here. */
static int setup(void **state)
{
	(void)state;
	(void)umask(0);
	(void)strcpy(dir, "/tmp/coordfs-guard.XXXXXX");
	return mkdtemp(dir) == NULL ? -1 : chmod(dir, 0777);
}

static int teardown(void **state)
{
	(void)state;
	return rmdir(dir);
}

static void expect_success(pid_t pid)
{
	int status;

	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
}

static void serve_one(int listener)
{
	(void)poll(&(struct pollfd){.fd = listener, .events = POLLIN}, 1, 30000);
	guard_socket_serve(listener, &some_fds);
}

static void the_next_process_gets_the_mount_and_the_journal(void **state)
{
	char args[4][16];
	char *argv[] = {
		(char[]){GUARD_NAME}, dir, args[0], args[1], args[2], args[3], (char[]){"0"}};
	struct journal *journal, *found;
	struct guard_fds fds;
	int coordd[2], mount[2], listener = dir_socket_listen(dir, GUARD_SOCKET);
	char byte;
	pid_t guard;

	(void)state;
	assert_int_equal(journal_create(memfd_create("test", 0), &journal), 0);
	assert_int_equal(pipe(coordd), 0);
	assert_int_equal(pipe(mount), 0);
	journal_head(journal)->lease.session = 7;
	(void)sprintf(args[0], "%d", journal_fd(journal));
	(void)sprintf(args[1], "%d", coordd[0]);
	(void)sprintf(args[2], "%d", mount[1]);
	(void)sprintf(args[3], "%d", listener);
	guard = fork();
	if (guard == 0) {
		_exit(guard_main(GUARD_ARGS, argv));
	}

	while (!guard_socket_fetch(dir, &fds)) { /* a busy machine may take longer than its limit */
		assert_int_equal(waitpid(guard, NULL, WNOHANG), 0);
	}
	assert_int_equal(journal_open(fds.journal, &found), 0);
	assert_int_equal(journal_head(found)->lease.session, 7);
	assert_int_equal(write(fds.mount, "x", 1), 1);
	assert_int_equal(read(mount[0], &byte, 1), 1);

	(void)close(coordd[1]);
	expect_success(guard);
	dir_socket_close(dir, GUARD_SOCKET, listener);
	journal_close(found);
	journal_close(journal);
}

static void become(uid_t uid)
{
	assert_int_equal(seteuid(uid), 0);
}

/* gVisor answers SO_PEERCRED with the credentials of the caller. */
static void need_two_users(void)
{
	struct ucred peer = {0};
	socklen_t len = sizeof peer;
	int pair[2];

	NEED_CAPABILITY(CAP_SETUID);
	become(NOBODY);
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	become(0);
	assert_int_equal(getsockopt(pair[0], SOL_SOCKET, SO_PEERCRED, &peer, &len), 0);
	assert_int_equal(close(pair[0]) | close(pair[1]), 0);
	need(peer.uid == NOBODY, "the peer's user in SO_PEERCRED");
}

static void another_user_gets_nothing(void **state)
{
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	int client, listener;
	char byte;

	(void)state;
	need_two_users();
	listener = dir_socket_listen(dir, GUARD_SOCKET);
	(void)snprintf(at.sun_path, sizeof(at.sun_path), "%s/guard.sock", dir);
	become(NOBODY);
	client = socket(AF_UNIX, SOCK_STREAM, 0);
	assert_int_equal(connect(client, (struct sockaddr *)&at, sizeof(at)), 0);
	become(0);
	serve_one(listener);
	assert_int_equal(read(client, &byte, 1), 0);
	(void)close(client);
	dir_socket_close(dir, GUARD_SOCKET, listener);
}

/* The socket has the credentials of the user who made it. Root serves it, and would answer. */
static void nothing_is_taken_from_another_user(void **state)
{
	struct guard_fds fds;
	int listener;
	pid_t server;

	(void)state;
	need_two_users();
	become(NOBODY);
	listener = dir_socket_listen(dir, GUARD_SOCKET);
	become(0);
	assert_true(listener >= 0);
	server = fork();
	if (server == 0) {
		serve_one(listener);
		_exit(0);
	}
	assert_false(guard_socket_fetch(dir, &fds));
	expect_success(server);
	dir_socket_close(dir, GUARD_SOCKET, listener);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		CASE(the_next_process_gets_the_mount_and_the_journal),
		CASE(another_user_gets_nothing),
		CASE(nothing_is_taken_from_another_user),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
