/*
 * problem_report.c - status/problems: the most severe first, and one entry for all machines that
 * report the same.
 */

#include "core/json.h"
#include "core/reports/advice.h"
#include "core/reports/keys.h"
#include "core/reports/news.h"
#include "core/reports/problems/problems.h"

#define ENTRIES_MAX 100u /* the report also has the number of the others */
#define MACHINES_NAMED 5u
#define SHARED_MAX 300u /* entries with which each problem of a machine is compared; arbitrary */

struct entry {
	const struct problem *problem;
	uint64_t machines[MACHINES_NAMED];
	size_t n_machines; /* may be more than are named */
};

struct entries {
	struct entry *at; /* owned; there is room for all problems */
	size_t n;
	struct turns levels[PROBLEM_LEVELS_]; /* of entries */
	struct entry *shared[SHARED_MAX];     /* those that further machines may report */
	size_t n_shared;
};

static void add_bytes(cJSON *to, const char *field, const char *bytes, size_t len)
{
	char quoted[JSON_QUOTED_MAX(KEY_BYTES_MAX) + 1];

	*json_quote(quoted, bytes, MIN(len, KEY_BYTES_MAX)) = '\0';
	(void)cJSON_AddRawToObject(to, field, quoted);
}

static void add_worker(cJSON *to, const struct core_worker *w)
{
	cJSON *worker = cJSON_AddObjectToObject(to, "worker");

	add_bytes(worker, "command", w->name, strlen(w->name));
	(void)cJSON_AddNumberToObject(worker, "pid", w->pid);
	if (w->host[0] != '\0') {
		add_bytes(worker, "host", w->host, strlen(w->host));
	}
	if (w->pod[0] != '\0') {
		add_bytes(worker, "pod", w->pod, strlen(w->pod));
	}
}

static cJSON *json_of(const struct node *n, const struct problem *p, const char *text)
{
	const struct problem_row *row = problem_row(p->what);
	const struct core_lock_path path = key_of_lock(n->state, p->name, false);
	CLEANUP(freep) char *advice = NULL;
	cJSON *json = cJSON_CreateObject();
	struct problem advised = *p;

	if (path.text[0] != '\0') {
		advised.name = (struct core_name){path.text, strlen(path.text)};
	}
	advice = advice_for(&advised);
	(void)cJSON_AddStringToObject(json, "problem", row->name);
	(void)cJSON_AddStringToObject(json, "kind", row->kind);
	(void)cJSON_AddBoolToObject(json, "grave", row->level == PROBLEM_CRITICAL);
	if (p->name.len > 0) {
		add_bytes(json, "name", p->name.bytes, p->name.len);
	}
	if (path.text[0] != '\0') {
		add_bytes(json, "path", path.text, strlen(path.text));
	}
	(void)cJSON_AddStringToObject(json, "text", text);
	(void)cJSON_AddStringToObject(json, "advice", advice);
	if (p->job != 0) {
		char id[24];

		(void)snprintf(id, sizeof id, "%" PRIu64, p->job);
		(void)cJSON_AddStringToObject(json, "job", id);
	}
	if (p->worker != NULL) {
		add_worker(json, p->worker);
	}
	return json;
}

static void add_machine(struct entry *e, uint64_t id)
{
	if (e->n_machines < MACHINES_NAMED) {
		e->machines[e->n_machines] = id;
	}
	e->n_machines++;
}

static void collect(struct entries *all, const struct turn *found)
{
	const struct problem *p = found->object;
	const struct problem_row *row = problem_row(p->what);
	struct entry *e;

	for (size_t i = 0; i < all->n_shared && row->seen == SEEN_BY_MACHINE; i++) {
		e = all->shared[i];
		if (e->problem->what == p->what && strcmp(e->problem->text, p->text) == 0) {
			add_machine(e, p->node);
			return;
		}
	}
	e = &all->at[all->n++];
	e->problem = p;
	turns_add(&all->levels[row->level], e, found->name, found->order);
	if (row->seen == SEEN_BY_MACHINE) {
		add_machine(e, p->node);
		if (all->n_shared < SHARED_MAX) {
			all->shared[all->n_shared++] = e;
		}
	}
}

/* Texts call a member "node N", also those that other machines have sent. */
static bool mentions(const char *text, uint64_t member)
{
	static const char word[] = "node ";

	while ((text = strstr(text, word)) != NULL) {
		text += strlen(word);
		if (strtoull(text, NULL, 10) == member) {
			return true;
		}
	}
	return false;
}

/* Add the host names of the members that an entry calls by their numbers. */
static void add_hosts(const struct node *n, cJSON *to, const struct problem *p, const char *text)
{
	const struct raft_config *members = node_members(n);
	cJSON *hosts = NULL;

	for (size_t i = 0; i < members->n; i++) {
		const uint64_t id = members->servers[i].id;
		const char *host = news_host(n, id);

		if (host[0] != '\0' && (id == p->node || mentions(text, id))) {
			cJSON *row = cJSON_CreateObject();

			hosts = hosts != NULL ? hosts : cJSON_AddArrayToObject(to, "hosts");
			(void)cJSON_AddNumberToObject(row, "node", (double)id);
			add_bytes(row, "host", host, strlen(host));
			(void)cJSON_AddItemToArray(hosts, row);
		}
	}
}

/* "on node 1, node 2 and 7 more, the disk ..." */
static void add_entry(const struct node *n, cJSON *list, const struct entry *e)
{
	const size_t named = MIN(e->n_machines, MACHINES_NAMED);
	char machine[STATE_HOST_MAX + 1];
	struct wire_buf text = {0};
	cJSON *json;

	for (size_t i = 0; i < named; i++) {
		const char *before = i + 1 == e->n_machines ? " and " : ", ";

		wire_buf_print(&text, "%s%s", i == 0 ? "on " : before,
			problems_machine(n, e->machines[i], machine));
	}
	if (e->n_machines > named) {
		wire_buf_print(&text, " and %zu more", e->n_machines - named);
	}
	wire_buf_print(&text, "%s%s", named > 0 ? ", " : "", e->problem->text);
	wire_buf_append(&text, "", 1);
	json = json_of(n, e->problem, (const char *)text.data);
	add_hosts(n, json, e->problem, (const char *)text.data);
	(void)cJSON_AddItemToArray(list, json);
	wire_buf_fini(&text);
}

void problems_report(const struct node *n, cJSON *root)
{
	CLEANUP(problems_fini) struct turns found = {0};
	struct entries all = {0};
	size_t listed = 0;
	cJSON *list;

	problems_find(n, true, &found);
	all.at = xcalloc(found.n + 1, sizeof *all.at);
	for (size_t i = 0; i < found.n; i++) {
		collect(&all, &found.at[i]);
	}
	(void)cJSON_AddNumberToObject(root, "total", (double)all.n);
	list = cJSON_AddArrayToObject(root, "problems");
	for (struct turns *level = all.levels; level < all.levels + PROBLEM_LEVELS_; level++) {
		turns_choose(level, ENTRIES_MAX - listed);
		for (size_t i = 0; i < level->n; i++, listed++) {
			add_entry(n, list, level->at[i].object);
		}
		turns_fini(level);
	}
	if (found.cut || listed < all.n) {
		(void)cJSON_AddTrueToObject(root, "cut");
	}
	if (problems_obstacle(n) != PROBLEMS_) {
		(void)cJSON_AddTrueToObject(root, "blocked");
	}
	if (problems_are_pending(n)) {
		(void)cJSON_AddTrueToObject(root, "pending");
	}
	free(all.at);
}
