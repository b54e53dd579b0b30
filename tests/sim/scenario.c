/*
 * scenario.c - runs a cluster according to a script.
 *
 * Each line has one command; `#` begins a comment. A node is a number. After `roles`, a node may
 * also be L for the leader at that moment, or F, G, H, I for the others in the order of their ids.
 *
 *     nodes 3, ttl 5000, timeo 30000, snapshot 2000, trailing 0    settings, before all commands
 *     delegation 500        setting: delegate locks, and return them after 500 ms without use
 *     takeovers             setting: the mount outlives a crash, and the next process takes over
 *     roles
 *     cut L | F G           no frames between the two sides     cut L > F    one direction
 *     heal                  end all cuts and delays             delay L > F 800
 *     link F 1000 300       all links of F get 1000 kbit/s and a delay of 300 ms, both ways
 *     push at=1 count=5 bytes=900000       so many pushes of one message each
 *     crash 1   reboot 1   restart 1   pause 1   resume 1   stop 1 (cleanly)
 *     disk 1 300 (ms for a sync)   disk 1 fails
 *     add at=1 id=4   remove at=1 id=2    request a change; then `await 5000 answered 1`
 *     join 4                start the process of an added server
 *     lock at=1 owner=7 name=x ex wait     (or sh; nowait)
 *     unlock owner=7   interrupt owner=7   close owner=7   value owner=7 text
 *     range at=1 process=7 thread=0 name=x bytes=2-5 ex wait     (or sh; nowait; test)
 *     unrange process=7 bytes=2-3   giveup process=7 thread=0   kill process=7
 *     remember              store the current sessions for `same-session`
 *     copy 1   setback 1    copy the disk of a node; put the copy back while the node is down
 *     forget 1              remove the process of a removed server for good
 *     tick 2000             let 2000 ms pass
 *     expect CONDITION   expect not CONDITION   await 2000 CONDITION
 *
 * Conditions:
 *
 *     granted 7   waiting 7   lost 7   ended 7 busy (with this status)
 *     has 7 2-5 ex          process 7 knows that it holds these bytes in this mode (or sh; none)
 *     asking 7 0            thread 0 of process 7 has a request under way
 *     told 7 0 busy         the last request of thread 0 of process 7 ended with this status
 *     token 8 > 7           the last token of owner 8 is larger than the one of owner 7
 *     holders x 1   waiters x 0   value x text    (at the leader)
 *     delegated x 1         the lock is delegated to node 1, as the leader has applied it
 *     telling 1             node 1 must still notify lock holders that the log did not know
 *     leader 1   leader none   led (there is a leader that is ready)
 *     session 1   same-session 1 (as remembered)   snapshot 1 (has taken or received one)
 *     pushed 1 5            node 1 has applied the pushes of so many messages
 *     used L > F 5000       at most so many bytes went that way since `link`
 *     member 4   answered 1   up 1   agree
 *
 * All checks of runs with faults apply. Each script also ends like these runs: everything is
 * repaired, all clients unlock, and no lock may be left (heal.c).
 */
#include "tests/sim/sim.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "tests/sim/bandwidth.h"

#define WORDS_MAX 24
#define OWNERS_MAX SIM_CLIENTS_MAX

struct script {
	const char *path;
	unsigned line;
	struct sim *sim;
	bool started;
	char *word[WORDS_MAX + 1];
	size_t n_words;
	uint64_t role[5]; /* L F G H I; 0: not set */
	uint64_t session[SIM_IDS_MAX + 1];
	struct sim_client *client[OWNERS_MAX];     /* by the owner's number in the script */
	struct sim_owner *process[SIM_OWNERS_MAX]; /* by the process's number in the script */
	struct disk copy[SIM_IDS_MAX + 1];
};

static const char *running_path;
static unsigned running_line;

/* --- words --------------------------------------------------------------------------- */

static _Noreturn void bad_script(const struct script *x, const char *what)
{
	(void)fprintf(stderr, "%s:%u: %s\n", x->path, x->line, what);
	exit(2);
}

static const char *word(const struct script *x, size_t i)
{
	if (i >= x->n_words) {
		bad_script(x, "something is missing");
	}
	return x->word[i];
}

static bool word_is(const struct script *x, size_t i, const char *what)
{
	return i < x->n_words && strcmp(x->word[i], what) == 0;
}

static uint64_t number(const struct script *x, const char *text)
{
	char *end;
	uint64_t v = strtoull(text, &end, 10);

	if (end == text || *end != '\0') {
		bad_script(x, "not a number");
	}
	return v;
}

static uint64_t node_id(const struct script *x, const char *text)
{
	static const char letters[] = "LFGHI";
	const char *letter = text[0] != '\0' && text[1] == '\0' ? strchr(letters, text[0]) : NULL;
	uint64_t id = letter != NULL ? x->role[letter - letters] : number(x, text);

	if (id == 0 || id > SIM_IDS_MAX) {
		bad_script(x, "no such node");
	}
	return id;
}

static struct sim_node *node_at(const struct script *x, size_t i)
{
	return cluster_node(x->sim, node_id(x, word(x, i)));
}

/* The value of `key=value`. NULL: the line has no such key. */
static const char *named(const struct script *x, const char *key)
{
	size_t len = strlen(key);

	for (size_t i = 1; i < x->n_words; i++) {
		if (strncmp(x->word[i], key, len) == 0 && x->word[i][len] == '=') {
			return x->word[i] + len + 1;
		}
	}
	return NULL;
}

static const char *must_be_named(const struct script *x, const char *key)
{
	const char *value = named(x, key);

	if (value == NULL) {
		bad_script(x, "an argument is missing");
	}
	return value;
}

static bool flag(const struct script *x, const char *what)
{
	for (size_t i = 1; i < x->n_words; i++) {
		if (strcmp(x->word[i], what) == 0) {
			return true;
		}
	}
	return false;
}

static unsigned lock_index(struct script *x, const char *name)
{
	unsigned i;

	for (i = 0; i < SIM_LOCKS_MAX && x->sim->locks[i].name[0] != '\0'; i++) {
		if (strcmp(x->sim->locks[i].name, name) == 0) {
			return i;
		}
	}
	if (i == SIM_LOCKS_MAX) {
		bad_script(x, "too many locks");
	}
	(void)snprintf(x->sim->locks[i].name, sizeof x->sim->locks[i].name, "%s", name);
	return i;
}

static struct sim_client *client_of(const struct script *x, const char *text)
{
	uint64_t owner = number(x, text);

	if (owner >= OWNERS_MAX || x->client[owner] == NULL) {
		bad_script(x, "no such owner");
	}
	return x->client[owner];
}

static struct sim_owner *process_of(const struct script *x, const char *text)
{
	uint64_t process = number(x, text);

	if (process >= SIM_OWNERS_MAX || x->process[process] == NULL) {
		bad_script(x, "no such process");
	}
	return x->process[process];
}

static struct sim_thread *thread_of(const struct script *x, const char *process, const char *text)
{
	uint64_t thread = number(x, text);

	if (thread >= SIM_THREADS) {
		bad_script(x, "no such thread");
	}
	return &process_of(x, process)->thread[thread];
}

/* Bytes as in "2-5". */
static uint32_t bytes_of(const struct script *x, const char *text)
{
	struct core_range range;

	if (sscanf(text, "%" SCNu64 "-%" SCNu64, &range.start, &range.end) != 2 ||
		range.start > range.end || range.end >= SIM_BYTES) {
		bad_script(x, "not a range of bytes");
	}
	return sim_bytes_of(range);
}

/* --- conditions ---------------------------------------------------------------------- */

static const struct lock *lock_at_leader(const struct script *x, const char *name)
{
	const struct sim_node *leader = cluster_leader(x->sim);

	return leader == NULL ? NULL : state_lock(node_state(leader->node), name, strlen(name));
}

static bool client_condition(const struct script *x, size_t i, bool *ret_known)
{
	*ret_known = true;
	if (word_is(x, i, "granted")) {
		return client_of(x, word(x, i + 1))->holds;
	}
	if (word_is(x, i, "waiting")) {
		return client_of(x, word(x, i + 1))->op != NULL;
	}
	if (word_is(x, i, "lost")) {
		return client_of(x, word(x, i + 1))->state == CLIENT_LOST;
	}
	if (word_is(x, i, "ended")) {
		const struct sim_client *c = client_of(x, word(x, i + 1));

		return c->op == NULL && strcmp(status_name(c->last), word(x, i + 2)) == 0;
	}
	if (word_is(x, i, "token")) {
		return client_of(x, word(x, i + 1))->token > client_of(x, word(x, i + 3))->token;
	}
	*ret_known = false;
	return false;
}

static bool has(const struct script *x, size_t i)
{
	struct sim_grip grip = owner_grip(process_of(x, word(x, i + 1)));
	uint32_t bytes = bytes_of(x, word(x, i + 2));

	if (word_is(x, i + 3, "none")) {
		return (grip.any & bytes) == 0;
	}
	return (grip.any & bytes) == bytes &&
	       (grip.exclusive & bytes) == (word_is(x, i + 3, "ex") ? bytes : 0);
}

static bool process_condition(const struct script *x, size_t i, bool *ret_known)
{
	*ret_known = true;
	if (word_is(x, i, "has")) {
		return has(x, i);
	}
	if (word_is(x, i, "asking")) {
		return thread_of(x, word(x, i + 1), word(x, i + 2))->op != NULL;
	}
	if (word_is(x, i, "told")) {
		const struct sim_thread *t = thread_of(x, word(x, i + 1), word(x, i + 2));

		return t->op == NULL && strcmp(status_name(t->last), word(x, i + 3)) == 0;
	}
	*ret_known = false;
	return false;
}

static bool lock_condition(const struct script *x, size_t i, bool *ret_known)
{
	const struct lock *l = lock_at_leader(x, word(x, MIN(i + 1, x->n_words - 1)));

	*ret_known = true;
	if (word_is(x, i, "holders")) {
		return (l == NULL ? 0 : l->n_holders) == number(x, word(x, i + 2));
	}
	if (word_is(x, i, "waiters")) {
		return (l == NULL ? 0 : l->n_waiters) == number(x, word(x, i + 2));
	}
	if (word_is(x, i, "value")) {
		return l != NULL && l->value_len >= strlen(word(x, i + 2)) &&
		       memcmp(l->value, word(x, i + 2), strlen(word(x, i + 2))) == 0;
	}
	if (word_is(x, i, "delegated")) {
		return l != NULL && l->delegate != NULL &&
		       l->delegate->node == node_id(x, word(x, i + 2));
	}
	*ret_known = false;
	return false;
}

static bool leader_condition(const struct script *x, size_t i)
{
	const struct sim_node *leader = cluster_leader(x->sim);

	if (word_is(x, i, "led")) {
		return leader != NULL && raft_leader_ready(node_raft(leader->node));
	}
	if (word_is(x, i + 1, "none")) {
		return leader == NULL;
	}
	return leader != NULL && leader == node_at(x, i + 1);
}

static bool node_condition(const struct script *x, size_t i)
{
	const struct sim_node *n = node_at(x, i + 1);
	const struct sim_node *leader = cluster_leader(x->sim);

	if (word_is(x, i, "member")) {
		return leader != NULL &&
		       raft_config_find(raft_config(node_raft(leader->node)), n->id) != NULL;
	}
	if (word_is(x, i, "answered")) {
		return !n->change.under_way;
	}
	if (word_is(x, i, "up")) {
		return n->presence == SIM_UP;
	}
	if (word_is(x, i, "used")) {
		return bandwidth_used(x->sim, n->id, node_at(x, i + 3)->id) <=
		       number(x, word(x, i + 4));
	}
	if (word_is(x, i, "telling")) {
		return n->n_owed > 0;
	}
	if (!cluster_runs(n)) {
		return false;
	}
	if (word_is(x, i, "pushed")) {
		const struct queue *q = state_queue(node_state(n->node), "q", 1);

		return q != NULL && q->messages.depth == number(x, word(x, i + 2));
	}
	if (word_is(x, i, "session")) {
		return node_lease_end(n->node) > 0;
	}
	if (word_is(x, i, "same-session")) {
		return node_session(n->node) != 0 && node_session(n->node) == x->session[n->id];
	}
	if (word_is(x, i, "snapshot")) {
		return n->disk.newest.index > 0 &&
		       raft_snapshot_index(node_raft(n->node)) == n->disk.newest.index;
	}
	bad_script(x, "not a condition");
}

static bool holds(const struct script *x, size_t i)
{
	bool known;
	bool yes;

	if (word_is(x, i, "not")) {
		return !holds(x, i + 1);
	}
	yes = client_condition(x, i, &known);
	if (!known) {
		yes = process_condition(x, i, &known);
	}
	if (!known) {
		yes = lock_condition(x, i, &known);
	}
	if (known) {
		return yes;
	}
	if (word_is(x, i, "leader") || word_is(x, i, "led")) {
		return leader_condition(x, i);
	}
	if (word_is(x, i, "agree")) {
		return cluster_leader(x->sim) != NULL && watch_agree(x->sim);
	}
	return node_condition(x, i);
}

static void expect(struct script *x)
{
	if (!holds(x, 1)) {
		sim_fail(x->sim, "expectation", "it is not so");
	}
}

static void await(struct script *x)
{
	uint64_t until_us = x->sim->now_us + number(x, word(x, 1)) * SIM_MS;

	while (!holds(x, 2)) {
		if (x->sim->now_us >= until_us) {
			sim_fail(x->sim, "expectation", "it did not come to be so in time");
		}
		sim_run_until(x->sim, x->sim->now_us + SIM_MS);
	}
}

/* --- commands for nodes -------------------------------------------------------------- */

static void find_roles(struct script *x)
{
	const struct sim_node *leader = cluster_leader(x->sim);
	size_t next = 1;

	if (leader == NULL) {
		bad_script(x, "nobody leads");
	}
	memset(x->role, 0, sizeof x->role);
	x->role[0] = leader->id;
	for (unsigned id = 1; id <= SIM_IDS_MAX && next < ARRAY_SIZE(x->role); id++) {
		if (x->sim->nodes[id].presence != SIM_ABSENT && id != leader->id) {
			x->role[next++] = id;
		}
	}
}

static void cut(struct script *x)
{
	bool right = false;
	bool hold = flag(x, "hold");
	uint64_t left_ids = 0;
	uint64_t right_ids = 0;
	bool both_ways = flag(x, "|");

	for (size_t i = 1; i < x->n_words; i++) {
		if (word_is(x, i, "|") || word_is(x, i, ">")) {
			right = true;
		} else if (!word_is(x, i, "hold")) {
			*(right ? &right_ids : &left_ids) |= UINT64_C(1) << node_id(x, x->word[i]);
		}
	}
	for (unsigned a = 1; a <= SIM_IDS_MAX; a++) {
		for (unsigned b = 1; b <= SIM_IDS_MAX; b++) {
			if ((left_ids >> a & 1) == 0 || (right_ids >> b & 1) == 0) {
				continue;
			}
			net_cut(x->sim, a, b, hold);
			if (both_ways) {
				net_cut(x->sim, b, a, hold);
			}
		}
	}
}

static void delay(struct script *x)
{
	struct link *l = &x->sim->net.link[node_id(x, word(x, 1))][node_id(x, word(x, 3))];

	l->delay_us = (uint32_t)(number(x, word(x, 4)) * SIM_MS);
}

static void limit_links(struct script *x)
{
	uint64_t id = node_id(x, word(x, 1));

	for (unsigned other = 1; other <= SIM_IDS_MAX; other++) {
		bandwidth_set(x->sim, id, other, number(x, word(x, 2)));
		bandwidth_set(x->sim, other, id, number(x, word(x, 2)));
		x->sim->net.link[id][other].delay_us = x->sim->net.link[other][id].delay_us =
			(uint32_t)(number(x, word(x, 3)) * SIM_MS);
	}
}

static void pushed(void *sim, enum status st, uint64_t result)
{
	if (st != ST_OK) {
		sim_fail(sim, "expectation", "a push has ended with %s", status_name(st));
	}
}

static void push(struct script *x)
{
	struct sim_node *n = cluster_node(x->sim, node_id(x, must_be_named(x, "at")));
	size_t len = number(x, must_be_named(x, "bytes"));
	CLEANUP(freep) void *zeros = xcalloc(1, len);
	const struct core_push request = {.name = {"q", 1},
		.messages = &(struct core_bytes){zeros, len},
		.n = 1,
		.certain = true};

	(void)turn_begin(n);
	for (uint64_t i = number(x, must_be_named(x, "count")); i > 0; i--) {
		(void)core_queue_push(node_core(n->node), &request, pushed, x->sim);
	}
	turn_end(n);
}

static void disk(struct script *x)
{
	struct disk *d = &node_at(x, 1)->disk;

	if (word_is(x, 2, "fails")) {
		d->sync_fails = 1;
	} else {
		d->latency_us = (uint32_t)(number(x, word(x, 2)) * SIM_MS);
	}
}

static void join(struct script *x)
{
	struct sim_node *n = node_at(x, 1);
	const struct sim_node *leader = cluster_leader(x->sim);

	if (leader == NULL || n->presence != SIM_ABSENT) {
		bad_script(x, "it cannot join");
	}
	x->sim->next_id = MAX(x->sim->next_id, n->id + 1);
	cluster_join(x->sim, n->id, raft_config(node_raft(leader->node)));
}

static void change_members(struct script *x, enum raft_change kind)
{
	struct sim_node *at = cluster_node(x->sim, node_id(x, must_be_named(x, "at")));

	cluster_change(at, kind, node_id(x, must_be_named(x, "id")));
}

static void set_back(struct script *x)
{
	struct sim_node *n = node_at(x, 1);

	if (n->presence != SIM_DOWN) {
		bad_script(x, "the node runs");
	}
	disk_copy(&x->copy[n->id], &n->disk);
	n->set_back = true;
}

static bool node_command(struct script *x)
{
	const char *c = x->word[0];

	if (strcmp(c, "crash") == 0 || strcmp(c, "reboot") == 0) {
		cluster_crash(node_at(x, 1), c[0] == 'r');
	} else if (strcmp(c, "restart") == 0) {
		cluster_start(node_at(x, 1));
	} else if (strcmp(c, "pause") == 0) {
		cluster_pause(node_at(x, 1));
	} else if (strcmp(c, "resume") == 0) {
		cluster_resume(node_at(x, 1));
	} else if (strcmp(c, "stop") == 0) {
		cluster_stop(node_at(x, 1));
	} else if (strcmp(c, "forget") == 0) {
		cluster_forget(node_at(x, 1));
	} else if (strcmp(c, "join") == 0) {
		join(x);
	} else if (strcmp(c, "disk") == 0) {
		disk(x);
	} else if (strcmp(c, "link") == 0) {
		limit_links(x);
	} else if (strcmp(c, "push") == 0) {
		push(x);
	} else if (strcmp(c, "copy") == 0) {
		disk_copy(&node_at(x, 1)->disk, &x->copy[node_at(x, 1)->id]);
	} else if (strcmp(c, "setback") == 0) {
		set_back(x);
	} else if (strcmp(c, "add") == 0) {
		change_members(x, RAFT_ADD_LEARNER);
	} else if (strcmp(c, "remove") == 0) {
		change_members(x, RAFT_REMOVE);
	} else {
		return false;
	}
	return true;
}

/* --- commands for clients ------------------------------------------------------------ */

static void lock(struct script *x)
{
	uint64_t at = node_id(x, must_be_named(x, "at"));
	uint64_t owner = number(x, must_be_named(x, "owner"));

	if (owner >= OWNERS_MAX) {
		bad_script(x, "too large an owner");
	}
	if (x->client[owner] == NULL) {
		x->client[owner] = client_new(x->sim, at);
	}
	client_lock(x->client[owner], lock_index(x, must_be_named(x, "name")), flag(x, "sh"),
		!flag(x, "nowait"));
}

static bool client_command(struct script *x)
{
	const char *c = x->word[0];
	const char *owner = named(x, "owner");
	const char *at = named(x, "at");
	struct sim_node *n;

	if (owner == NULL) {
		return false;
	}
	n = cluster_node(x->sim, at != NULL ? node_id(x, at) : client_of(x, owner)->node);
	if (n->presence != SIM_UP || !turn_begin(n)) {
		bad_script(x, "the node does not run");
	}
	if (strcmp(c, "lock") == 0) {
		lock(x);
	} else if (strcmp(c, "unlock") == 0) {
		client_unlock(client_of(x, owner));
	} else if (strcmp(c, "interrupt") == 0) {
		client_interrupt(client_of(x, owner));
	} else if (strcmp(c, "close") == 0) {
		client_close(client_of(x, owner));
	} else if (strcmp(c, "value") == 0) {
		client_set_value(client_of(x, owner), word(x, 2), strlen(word(x, 2)));
	} else {
		bad_script(x, "not a command");
	}
	turn_end(n);
	return true;
}

static void range(struct script *x)
{
	uint64_t process = number(x, must_be_named(x, "process"));
	uint32_t bytes = bytes_of(x, must_be_named(x, "bytes"));
	struct sim_thread *t;

	if (process >= SIM_OWNERS_MAX) {
		bad_script(x, "too large a process");
	}
	if (x->process[process] == NULL) {
		x->process[process] = owner_new(x->sim, node_id(x, must_be_named(x, "at")));
		x->process[process]->lock = lock_index(x, must_be_named(x, "name"));
	}
	t = thread_of(x, named(x, "process"), must_be_named(x, "thread"));
	if (flag(x, "test")) {
		owner_test(t, bytes, flag(x, "sh"));
	} else {
		owner_lock(t, bytes, flag(x, "sh"), !flag(x, "nowait"));
	}
}

static bool process_command(struct script *x)
{
	const char *c = x->word[0];
	const char *process = named(x, "process");
	const char *at = named(x, "at");
	struct sim_node *n;

	if (process == NULL) {
		return false;
	}
	n = cluster_node(x->sim, at != NULL ? node_id(x, at) : process_of(x, process)->node);
	if (n->presence != SIM_UP || !turn_begin(n)) {
		bad_script(x, "the node does not run");
	}
	if (strcmp(c, "range") == 0) {
		range(x);
	} else if (strcmp(c, "unrange") == 0) {
		owner_unlock(process_of(x, process), bytes_of(x, must_be_named(x, "bytes")));
	} else if (strcmp(c, "giveup") == 0) {
		owner_give_up(thread_of(x, process, must_be_named(x, "thread")));
	} else if (strcmp(c, "kill") == 0) {
		owner_dies(process_of(x, process));
	} else {
		bad_script(x, "not a command");
	}
	turn_end(n);
	return true;
}

/* --- the script ---------------------------------------------------------------------- */

static bool setting(struct script *x)
{
	struct sim_profile *p = &x->sim->profile;
	const char *c = x->word[0];
	static const char *const names[] = {
		"nodes", "ttl", "timeo", "snapshot", "trailing", "takeovers", "delegation"};
	size_t i = 0;

	while (i < ARRAY_SIZE(names) && strcmp(names[i], c) != 0) {
		i++;
	}
	if (i == ARRAY_SIZE(names)) {
		return false;
	}
	if (x->started) {
		bad_script(x, "too late for a setting");
	}
	switch (i) {
	case 0:
		p->nodes = (unsigned)number(x, word(x, 1));
		break;
	case 1:
		p->ttl_ms = (uint32_t)number(x, word(x, 1));
		break;
	case 2:
		p->timeo_ms = (uint32_t)number(x, word(x, 1));
		break;
	case 3:
		p->snapshot_bytes = number(x, word(x, 1));
		break;
	case 4:
		p->trailing = number(x, word(x, 1));
		break;
	case 5:
		x->sim->options.features |= WITH_TAKEOVERS;
		break;
	default:
		p->delegation = true;
		p->delegation_idle_ms = (uint32_t)number(x, word(x, 1));
		break;
	}
	return true;
}

static void start(struct script *x)
{
	struct sim *s = x->sim;

	cluster_init(s, s->profile.nodes);
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (s->profile.snapshot_bytes > 0) {
			s->nodes[id].options.snapshot_log_bytes = s->profile.snapshot_bytes;
		}
		s->nodes[id].options.raft.trailing_entries = s->profile.trailing;
		s->nodes[id].options.delegation_idle_ms = s->profile.delegation_idle_ms;
		s->nodes[id].drift_ppm = 0;
	}
	for (unsigned id = 1; id <= s->profile.nodes; id++) {
		cluster_start(&s->nodes[id]);
	}
	x->started = true;
}

static void remember(struct script *x)
{
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		const struct sim_node *n = &x->sim->nodes[id];

		x->session[id] = cluster_runs(n) ? node_session(n->node) : 0;
	}
}

static void run_command(struct script *x)
{
	const char *c = x->word[0];

	if (setting(x)) {
		return;
	}
	if (!x->started) {
		start(x);
	}
	if (strcmp(c, "expect") == 0) {
		expect(x);
	} else if (strcmp(c, "await") == 0) {
		await(x);
	} else if (strcmp(c, "tick") == 0) {
		sim_run_until(x->sim, x->sim->now_us + number(x, word(x, 1)) * SIM_MS);
	} else if (strcmp(c, "roles") == 0) {
		find_roles(x);
	} else if (strcmp(c, "remember") == 0) {
		remember(x);
	} else if (strcmp(c, "cut") == 0) {
		cut(x);
	} else if (strcmp(c, "heal") == 0) {
		net_heal_all(x->sim);
	} else if (strcmp(c, "delay") == 0) {
		delay(x);
	} else if (!node_command(x) && !client_command(x) && !process_command(x)) {
		bad_script(x, "not a command");
	}
}

static void run_line(struct script *x, char *line)
{
	char *save = NULL;
	char *w;

	line[strcspn(line, "#\n")] = '\0';
	x->n_words = 0;
	for (w = strtok_r(line, " \t", &save); w != NULL; w = strtok_r(NULL, " \t", &save)) {
		if (x->n_words == WORDS_MAX) {
			bad_script(x, "too many words");
		}
		x->word[x->n_words++] = w;
	}
	if (x->n_words > 0) {
		SIM_TRACE(x->sim, 0, "script", "%s:%u: %s %s", x->path, x->line, x->word[0],
			x->n_words > 1 ? x->word[1] : "");
		run_command(x);
	}
}

static void script_failed(const struct sim *s, const char *check, const char *text)
{
	sim_print_tail(s);
	(void)fprintf(stderr, "%s:%u: at %" PRIu64 " ms: %s: %s\n", running_path, running_line,
		s->now_us / 1000, check, text);
	(void)fflush(NULL);
	_exit(EXIT_FAILURE);
}

static struct sim *script_world(bool print)
{
	struct sim_options o = {
		.seed = 1,
		.print = print,
		.tail = print ? 0 : 100,
		.failed = script_failed,
	};
	struct sim *s = sim_new(&o);

	s->scripted = true;
	s->profile = (struct sim_profile){
		.nodes = 3,
		.ttl_ms = 5000,
		.timeo_ms = 30000,
		.think_us = SIM_MS,
		.hold_us = SIM_MS,
		.trailing = 8192,
	};
	s->net.delay_us = 500;
	s->net.spread_us = 100;
	s->net.ordered = true;
	return s;
}

int scenario_run(const char *path, bool print)
{
	struct script x = {.path = path};
	char line[512];
	FILE *f = fopen(path, "re");

	if (f == NULL) {
		(void)fprintf(stderr, "sim: %s: %s\n", path, strerror(errno));
		return 2;
	}
	x.sim = script_world(print);
	running_path = path;
	while (fgets(line, sizeof line, f) != NULL) {
		running_line = ++x.line;
		run_line(&x, line);
	}
	(void)fclose(f);
	x.sim->scripted = false;
	heal_run(x.sim);
	sim_free(x.sim);
	for (size_t i = 0; i < ARRAY_SIZE(x.copy); i++) {
		disk_fini(&x.copy[i]);
	}
	(void)printf("%s: good\n", path);
	return 0;
}
