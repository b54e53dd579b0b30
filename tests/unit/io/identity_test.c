/*
 * identity_test.c - the identity file, as daemon/disk/identity.h describes it: which node a data
 * directory belongs to, and how damage is noticed.
 */
#include <errno.h>
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/format.h"
#include "include/coordfs/util.h"
#include "daemon/disk/identity.h"
#include "daemon/disk/mount_record.h"
#include "daemon/server/server.h"

#define ERR_BYTES 1024

static char dir[64];
static char *err; /* shared with the processes that are started */

static int setup(void **state)
{
	(void)snprintf(dir, sizeof dir, "/tmp/identity.XXXXXX");
	err[0] = '\0';
	return mkdtemp(dir) == NULL ? -1 : 0;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
	return remove(path);
}

static int teardown(void **state)
{
	return nftw(dir, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void path_of(const char *name, char path[256])
{
	(void)snprintf(path, 256, "%s/%s", dir, name);
}

static void write_file(const char *name, const char *text)
{
	char path[256];
	FILE *f;

	path_of(name, path);
	f = fopen(path, "we");
	assert_non_null(f);
	assert_true(fputs(text, f) >= 0);
	assert_int_equal(fclose(f), 0);
	assert_int_equal(chmod(path, 0600), 0);
}

static void make_dir(const char *name)
{
	char path[256];

	path_of(name, path);
	assert_int_equal(mkdir(path, 0700), 0);
}

static void store_node_3(void)
{
	struct identity i = {.id = 3, .initialised = true};

	memcpy(i.uuid, "0123456789abcdef", sizeof i.uuid);
	i.uuid[0] = 0xfe; /* a byte above 127 */
	i.n_owners = 2;
	i.owners[0] = (struct node_owner){.id = 1, .uuid = "the directory 1"};
	i.owners[1] = (struct node_owner){.id = 2, .uuid = {0xff, 0x80, 0x01}};
	assert_int_equal(identity_parse_servers(
				 "3=n3:7100,1=n1:7100,2=[::1]:7100", &i.servers, err, ERR_BYTES),
		0);
	assert_int_equal(identity_store(dir, &i, err, ERR_BYTES), 0);
	identity_fini(&i);
}

/* --- the list of nodes ------------------------------------------------------------------- */

static void list_of_nodes_is_sorted_and_all_vote(void **state)
{
	struct raft_config c;

	assert_int_equal(identity_parse_servers("2=b:2,1=a:1", &c, err, ERR_BYTES), 0);
	assert_int_equal(c.n, 2);
	assert_int_equal(c.servers[0].id, 1);
	assert_string_equal(c.servers[0].addr, "a:1");
	assert_true(c.servers[0].voter);
	assert_true(c.servers[1].voter);
	raft_config_fini(&c);
}

static void list_that_makes_no_sense_is_refused(void **state)
{
	static const char *const bad[] = {"", ",", "a:1", "1", "1=", "1=a", "1=a:", "1=:1", "=a:1",
		"0=a:1", "1=a:1,1=b:2", "1=a:0", "1=a:65536", "1=a:1x", "x=a:1", "1x=a:1", "-1=a:1",
		"4294967296=a:1", "18446744073709551617=a:1", "1=a b:1", "1=a\":1", "1=a:1,2=a:1",
		"1=0.0.0.0:1", "1=[::]:1", "1=::1:1", "1=a/b:1", "1=u@a:1"};

	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		struct raft_config c = {0};

		err[0] = '\0';
		assert_int_equal(identity_parse_servers(bad[i], &c, err, ERR_BYTES), -EINVAL);
		assert_int_not_equal(err[0], '\0');
		assert_null(c.servers);
	}
}

static void address_has_a_host_and_a_port_and_fits(void **state)
{
	/* These would change the meaning of a URL, or begin a new line in a log. */
	static const char *const bad[] = {":1", "[]:1", "[:1", "::1:1", "h/x:1", "u@h:1", "h?:1",
		"h#:1", "h\r:1", "h\x1b[m:1", "h h:1", "h:", "h:+1", "h:1 ", "h:1\n"};
	char text[RAFT_ADDR_MAX + 8];

	assert_true(identity_addr_valid("h:1"));
	assert_true(identity_addr_valid("[::1]:65535"));
	assert_true(identity_addr_valid("[fe80::1%eth0]:1"));
	assert_true(identity_addr_valid("0.0.0.0:1"));
	assert_false(identity_addr_reachable("0.0.0.0:1"));
	assert_false(identity_addr_reachable("[::]:1"));
	assert_true(identity_addr_reachable("n-1.example:1"));
	assert_true(identity_addr_local("127.0.1.1:1"));
	assert_true(identity_addr_local("[::1]:1"));
	assert_true(identity_addr_local("localhost:1"));
	assert_false(identity_addr_local("127n:1"));
	assert_false(identity_addr_local("0.0.0.0:1"));
	assert_false(identity_addr_local("localhost.example:1"));
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		assert_false(identity_addr_valid(bad[i]));
	}
	memset(text, 'h', sizeof text);
	memcpy(text + RAFT_ADDR_MAX - 3, ":1", 3);
	assert_true(identity_addr_valid(text));
	memset(text, 'h', sizeof text);
	memcpy(text + RAFT_ADDR_MAX - 2, ":1", 3);
	assert_false(identity_addr_valid(text));
}

/* --- the file ---------------------------------------------------------------------------- */

static void stored_identity_is_loaded_again(void **state)
{
	struct identity i;

	store_node_3();
	assert_int_equal(identity_load(dir, &i, err, ERR_BYTES), 0);
	assert_int_equal(i.id, 3);
	assert_true(i.initialised);
	assert_int_equal(i.uuid[0], 0xfe);
	assert_memory_equal(i.uuid + 1, "123456789abcdef", 15);
	assert_int_equal(i.n_owners, 2);
	assert_int_equal(i.owners[0].id, 1);
	assert_string_equal((const char *)i.owners[0].uuid, "the directory 1");
	assert_int_equal(i.owners[1].id, 2);
	assert_memory_equal(i.owners[1].uuid, "\xff\x80\x01\0", 4);
	assert_int_equal(i.servers.n, 3);
	assert_string_equal(i.servers.servers[1].addr, "[::1]:7100");
	identity_fini(&i);
}

static void moves_are_stored_with_all_their_bits(void **state)
{
	const struct tracer nobody = {0};
	struct raft_server self = {
		.id = 3, .addr = "new:1", .move = UINT64_MAX, .arrived = UINT64_MAX - 1};
	struct identity i;

	store_node_3();
	assert_int_equal(identity_load(dir, &i, err, ERR_BYTES), 0);
	assert_int_equal(identity_arrived(&i), 0);
	assert_int_equal(identity_set_moves(dir, &i, &(struct raft_config){1, &self}, &nobody), 0);
	identity_fini(&i);
	assert_int_equal(identity_load(dir, &i, err, ERR_BYTES), 0);
	assert_int_equal(i.moves.n, 1);
	assert_string_equal(i.moves.servers[0].addr, "new:1");
	assert_int_equal(i.moves.servers[0].move, UINT64_MAX);
	assert_int_equal(identity_arrived(&i), UINT64_MAX - 1);
	identity_fini(&i);
}

static void missing_identity_is_not_a_damaged_one(void **state)
{
	struct identity i;

	assert_int_equal(identity_load(dir, &i, err, ERR_BYTES), -ENOENT);
}

static void condemned_directory_is_refused_for_good(void **state)
{
	const struct tracer nobody = {0};
	struct identity i;

	store_node_3();
	assert_int_equal(identity_load(dir, &i, err, ERR_BYTES), 0);
	identity_condemn(dir, &i, &nobody);
	identity_fini(&i);
	assert_int_equal(identity_load(dir, &i, err, ERR_BYTES), -EUCLEAN);
	assert_non_null(strstr(err, dir));
	assert_non_null(strstr(err, "let it join as a new one"));
}

/* Cut the file at each byte, then replace each byte. The second kind of damage may go unnoticed. */
static void damaged_identity_is_refused(void **state)
{
	char path[256];
	char text[4096];
	struct identity i;
	size_t len;
	FILE *f;

	store_node_3();
	path_of("identity", path);
	f = fopen(path, "re");
	assert_non_null(f);
	len = fread(text, 1, sizeof text - 1, f);
	text[len] = '\0';
	assert_int_equal(fclose(f), 0);
	for (size_t cut = 0; cut < len; cut++) {
		char was = text[cut];

		text[cut] = '\0';
		write_file("identity", text);
		assert_int_equal(identity_load(dir, &i, err, ERR_BYTES), -EUCLEAN);
		assert_non_null(strstr(err, dir));
		text[cut] = was;
	}
	for (size_t at = 0; at < len; at++) {
		char was = text[at];

		text[at] = '\1';
		write_file("identity", text);
		if (identity_load(dir, &i, err, ERR_BYTES) == 0) {
			identity_fini(&i); /* white space, or a letter of an address */
		}
		text[at] = was;
	}
}

static void nonsense_in_an_identity_is_refused(void **state)
{
#define IDENTITY(id, uuid, initialised, servers)                                                   \
	"{\"id\":" id ",\"uuid\":\"" uuid "\",\"initialised\":" initialised                        \
	",\"servers\":[" servers "]}"
#define UUID "000102030405060708090a0b0c0d0e0f"
#define SERVER "{\"id\":1,\"addr\":\"a:1\",\"voter\":true}"
	static const char *const bad[] = {
		"[]",
		"null",
		IDENTITY("0", UUID, "true", SERVER),
		IDENTITY("-1", UUID, "true", SERVER),
		IDENTITY("1.5", UUID, "true", SERVER),
		IDENTITY("1e300", UUID, "true", SERVER),
		IDENTITY("\"1\"", UUID, "true", SERVER),
		IDENTITY("1", "0001", "true", SERVER),
		IDENTITY("1", " 00102030405060708090a0b0c0d0e0f", "true", SERVER),
		IDENTITY("1", "+00102030405060708090a0b0c0d0e0f", "true", SERVER),
		IDENTITY("1", "0x0102030405060708090a0b0c0d0e0f", "true", SERVER),
		IDENTITY("1", UUID, "1", SERVER),
		IDENTITY("1", UUID, "true", ""),
		IDENTITY("1", UUID, "true", SERVER "," SERVER),
		IDENTITY("1", UUID, "true", "{\"id\":1e300,\"addr\":\"a:1\",\"voter\":true}"),
		IDENTITY("1", UUID, "true", "{\"id\":1,\"addr\":\"a\",\"voter\":true}"),
		IDENTITY("1", UUID, "true", "{\"id\":1,\"addr\":\"a:1\"}"),
	};
	struct identity i;

	write_file("identity", IDENTITY("1", UUID, "true", SERVER));
	assert_int_equal(identity_load(dir, &i, err, ERR_BYTES), 0);
	identity_fini(&i);
	for (size_t k = 0; k < ARRAY_SIZE(bad); k++) {
		write_file("identity", bad[k]);
		assert_int_equal(identity_load(dir, &i, err, ERR_BYTES), -EUCLEAN);
	}
}

/* Each bad row differs from a good one in one way. */
static void nonsense_among_owners_and_moves_is_refused(void **state)
{
#define MOVE(id, addr, numbers) "{\"id\":" id ",\"addr\":" addr numbers "}"
#define NUMBERS(move, arrived) ",\"move\":" move ",\"arrived\":" arrived
#define GOOD_NUMBERS NUMBERS("\"b\"", "\"a\"")
#define GOOD_MOVE MOVE("1", "\"a:1\"", GOOD_NUMBERS)
#define OWNER(id, uuid) "{\"id\":" id ",\"uuid\":\"" uuid "\"}"
	static const struct {
		const char *name, *value;
		int result;
	} rows[] = {
		{"moves", "[" GOOD_MOVE "]", 0},
		{"moves", "7", -EUCLEAN},
		{"moves", "[" GOOD_MOVE "," GOOD_MOVE "]", -EUCLEAN},
		{"moves", "[" MOVE("0", "\"a:1\"", GOOD_NUMBERS) "]", -EUCLEAN},
		{"moves", "[" MOVE("1", "7", GOOD_NUMBERS) "]", -EUCLEAN},
		{"moves", "[" MOVE("1", "\"a:1\"", NUMBERS("11", "\"a\"")) "]", -EUCLEAN},
		{"moves", "[" MOVE("1", "\"a:1\"", NUMBERS("\"bx\"", "\"a\"")) "]", -EUCLEAN},
		{"moves", "[" MOVE("1", "\"a:1\"", NUMBERS("\"b\"", "\"\"")) "]", -EUCLEAN},
		{"moves", "[" MOVE("1", "\"a:1\"", NUMBERS("\"0\"", "\"0\"")) "]", -EUCLEAN},
		{"moves", "[" MOVE("1", "\"a:1\"", NUMBERS("\"b\"", "\"c\"")) "]", -EUCLEAN},
		{"owners", "[" OWNER("1", UUID) "]", 0},
		{"owners", "7", -EUCLEAN},
		{"owners", "[" OWNER("0", UUID) "]", -EUCLEAN},
		{"owners", "[" OWNER("1", "0001") "]", -EUCLEAN},
	};

	for (size_t k = 0; k < ARRAY_SIZE(rows); k++) {
		struct identity i = {0};

		write_file("identity", FORMAT(512, "{\"%s\":%s,%s", rows[k].name, rows[k].value,
					       &IDENTITY("1", UUID, "true", SERVER)[1]));
		assert_int_equal(identity_load(dir, &i, err, ERR_BYTES), rows[k].result);
		identity_fini(&i);
	}
}

static void owner_beyond_the_limit_is_refused(void **state)
{
	const struct node_owner owner = {.id = 9};
	const struct tracer nobody = {0};
	struct identity i;

	store_node_3();
	assert_int_equal(identity_load(dir, &i, err, ERR_BYTES), 0);
	while (i.n_owners < ARRAY_SIZE(i.owners) - 1) {
		i.owners[i.n_owners++] = owner;
	}
	assert_int_equal(identity_add_owner(dir, &i, &owner, &nobody), 0);
	assert_int_equal(identity_add_owner(dir, &i, &owner, &nobody), -ENOBUFS);
	identity_fini(&i);
	assert_int_equal(identity_load(dir, &i, err, ERR_BYTES), 0);
	assert_int_equal(i.n_owners, ARRAY_SIZE(i.owners));
	identity_fini(&i);
}

/* Otherwise the node would act on an owner or a move that it forgets at its next start. */
static void change_that_cannot_be_stored_is_undone(void **state)
{
	struct raft_server self = {.id = 3, .addr = "new:1", .move = 5, .arrived = 5};
	const struct raft_config moves = {1, &self};
	const struct tracer nobody = {0};
	struct identity i;

	store_node_3();
	assert_int_equal(identity_load(dir, &i, err, ERR_BYTES), 0);
	assert_int_equal(identity_set_moves(dir, &i, &moves, &nobody), 0);
	make_dir("identity.tmp");
	self.move = self.arrived = 6;
	assert_int_equal(identity_set_moves(dir, &i, &moves, &nobody), -EISDIR);
	assert_int_equal(identity_arrived(&i), 5);
	assert_int_equal(
		identity_add_owner(dir, &i, &(struct node_owner){.id = 9}, &nobody), -EISDIR);
	assert_int_equal(i.n_owners, 2);
	identity_fini(&i);
}

static void identity_that_cannot_be_written_says_so(void **state)
{
	struct identity i = {.id = 1};

	assert_true(identity_store("/nonexistent/dir", &i, err, ERR_BYTES) < 0);
	assert_non_null(strstr(err, "/nonexistent/dir/identity"));
}

static void mount_point_counts_only_while_it_is_recorded(void **state)
{
	const struct tracer nobody = {0};

	assert_true(mount_record_store(dir, "/mnt/a", &nobody));
	make_dir("mount-point.tmp");
	assert_false(mount_record_store(dir, "/mnt/b", &nobody));
	assert_false(mount_record_is(dir, "/mnt/b"));
	assert_true(mount_record_is(dir, "/mnt/a"));
	mount_record_remove(dir);
	assert_false(mount_record_is(dir, "/mnt/a"));
}

/* --- starting ---------------------------------------------------------------------------- */

/* Start a server in a child process, whose end closes everything that the server had open. */
static int start(const struct server_options *with)
{
	struct server_options o = *with;
	struct server_events events = {0};
	struct server *s = NULL;
	uv_loop_t loop;
	char secret[256];
	int status;
	pid_t pid;

	write_file("secret", "0123456789abcdef\n");
	path_of("secret", secret);
	o.dir = dir;
	o.secret_file = secret;
	node_options_default(&o.node);
	pid = fork();
	assert_true(pid >= 0);
	if (pid == 0) {
		if (uv_loop_init(&loop) < 0) {
			_exit(255);
		}
		_exit(-server_open(&loop, &o, &events, &s, err, ERR_BYTES));
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFEXITED(status));
	return -WEXITSTATUS(status);
}

static void new_directory_needs_to_be_told_what_it_is(void **state)
{
	assert_int_equal(start(&(struct server_options){.id = 1}), -EINVAL);
	assert_int_equal(
		start(&(struct server_options){.id = 4, .peers = "1=127.0.0.1:1"}), -EINVAL);
	assert_int_equal(start(&(struct server_options){.id = 1, .peers = "1=a"}), -EINVAL);
	assert_int_equal(start(&(struct server_options){.join = "127.0.0.1:1"}), -EINVAL);
	assert_int_equal(access(dir, F_OK), 0);
	assert_int_equal(identity_load(dir, &(struct identity){0}, err, ERR_BYTES), -ENOENT);
}

/* The id of the directory is lost. With a new id, its log would count as that of another node. */
static void log_without_an_identity_is_refused(void **state)
{
	static const char *const remains[] = {"log", "snap", "vote"};
	struct server_options o = {.id = 1, .peers = "1=127.0.0.1:1"};

	for (size_t i = 0; i < ARRAY_SIZE(remains); i++) {
		char path[256];

		make_dir(remains[i]);
		assert_int_equal(start(&o), -EUCLEAN);
		path_of(remains[i], path);
		assert_non_null(strstr(err, path));
		assert_int_equal(rmdir(path), 0);
	}
	assert_int_equal(identity_check_new(dir, err, ERR_BYTES), 0);
}

static void log_that_was_lost_is_refused(void **state)
{
	store_node_3();
	assert_true(start(&(struct server_options){0}) < 0);
	assert_int_not_equal(err[0], '\0');
}

static void directory_of_another_node_is_refused(void **state)
{
	store_node_3();
	assert_int_equal(
		start(&(struct server_options){.id = 2, .peers = "2=127.0.0.1:1"}), -EINVAL);
	assert_non_null(strstr(err, "node 3"));
}

int main(void)
{
#define AT(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
	const struct CMUnitTest tests[] = {
		AT(list_of_nodes_is_sorted_and_all_vote),
		AT(list_that_makes_no_sense_is_refused),
		AT(address_has_a_host_and_a_port_and_fits),
		AT(stored_identity_is_loaded_again),
		AT(moves_are_stored_with_all_their_bits),
		AT(missing_identity_is_not_a_damaged_one),
		AT(condemned_directory_is_refused_for_good),
		AT(damaged_identity_is_refused),
		AT(nonsense_in_an_identity_is_refused),
		AT(nonsense_among_owners_and_moves_is_refused),
		AT(owner_beyond_the_limit_is_refused),
		AT(change_that_cannot_be_stored_is_undone),
		AT(identity_that_cannot_be_written_says_so),
		AT(mount_point_counts_only_while_it_is_recorded),
		AT(new_directory_needs_to_be_told_what_it_is),
		AT(log_without_an_identity_is_refused),
		AT(log_that_was_lost_is_refused),
		AT(directory_of_another_node_is_refused),
	};

	err = mmap(NULL, ERR_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	return err == MAP_FAILED ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
