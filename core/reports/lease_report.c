/*
 * lease_report.c - lists the leases of the cluster, with their locks, jobs and ephemeral values.
 *
 * Any caller may read the report, so it names a lease by its serial. It leaves out the lease's id,
 * with which a caller that shares the owner's token could renew or end the lease. Only the operator
 * who revokes a token gets the ids of the leases that it leaves.
 */
#include "include/coordfs/lease_report.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/json.h"
#include "core/leases/cluster_leases.h"
#include "core/reports/keys.h"
#include "core/reports/turns.h"
#include "core/state/queues/leased.h"

/* The node does nothing else while it writes the report. All three limits are arbitrary. */
#define ROWS_MAX 1000u
#define EXAMINED_MAX 30000u /* leases among which the rows are chosen */
#define NAMED_MAX 10u       /* locks of one lease, and as many jobs and values */

/* Jobs and values point to their lease, and are collected here to go the other way. */
struct row {
	const struct cluster_lease *lease;
	const struct leased_message *jobs[NAMED_MAX];
	size_t n_jobs; /* may exceed NAMED_MAX, as may n_values */
	const struct value *values[NAMED_MAX];
	size_t n_values;
};

/* The clients that were connected with a revoked token. */
struct cut_off {
	const uint64_t *clients; /* sorted */
	size_t n;
};

static int compare_client(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static bool is_cut_off(const struct cut_off *of, uint64_t client)
{
	return of->n > 0 &&
	       bsearch(&client, of->clients, of->n, sizeof client, compare_client) != NULL;
}

/* The log does not say under which token a lease of scope 0 was made. */
static bool may_be_left(
	const struct node *n, const struct cut_off *of, const struct cluster_lease *l)
{
	const uint64_t node = l->session.node;
	const bool is_client = node > UINT32_MAX; /* larger than any --id */

	return l->scope == 0 && is_client && (is_cut_off(of, node) || n->token_of(n, node) == NULL);
}

static int compare_serial(const void *serial, const void *row)
{
	const uint64_t wanted = *(const uint64_t *)serial;
	const uint64_t found = ((const struct row *)row)->lease->session.id;

	return (wanted > found) - (wanted < found);
}

/* `rows` are sorted by serial. NULL: the lease has no row. */
static struct row *find_row(struct row *rows, size_t n_rows, uint64_t serial)
{
	return bsearch(&serial, rows, n_rows, sizeof *rows, compare_serial);
}

static void collect_jobs(const struct state *s, struct row *rows, size_t n_rows)
{
	for (const struct leased_message *m = state_all_leased(s); m != NULL;
		m = m->hh_public.next) {
		struct row *row = find_row(rows, n_rows, m->lease);

		if (row != NULL && row->n_jobs++ < NAMED_MAX) {
			row->jobs[row->n_jobs - 1] = m;
		}
	}
}

static void collect_values(const struct state *s, struct row *rows, size_t n_rows)
{
	for (const struct value *v = state_values_ephemeral(s); v != NULL;
		v = v->rare->maker_next) {
		struct row *row = find_row(rows, n_rows, v->rare->maker.session);

		if (row != NULL && row->n_values++ < NAMED_MAX) {
			row->values[row->n_values - 1] = v;
		}
	}
}

static void add_id(struct json *j, const char *key, uint64_t id)
{
	char text[24];

	(void)snprintf(text, sizeof text, "%" PRIu64, id);
	json_string(j, key, text);
}

static void add_locks(struct json *j, const struct cluster_lease *l)
{
	const struct claim *c = l->session.claims;

	json_u64(j, "n_locks", l->session.n_claims);
	json_open(j, "locks", '[');
	for (size_t i = 0; i < NAMED_MAX && c != NULL; i++, c = c->session_next) {
		json_open(j, NULL, '{');
		json_bytes(j, "name", c->lock->name, c->lock->name_len);
		json_bool(j, "waits", c->token == 0);
		if (c->slots != 0) {
			json_u64(j, "max", c->slots);
		}
		json_close(j, '}');
	}
	json_close(j, ']');
}

static void add_jobs(struct json *j, const struct row *row)
{
	json_u64(j, "n_jobs", row->n_jobs);
	json_open(j, "jobs", '[');
	for (size_t i = 0; i < MIN(row->n_jobs, NAMED_MAX); i++) {
		const struct leased_message *m = row->jobs[i];

		json_open(j, NULL, '{');
		json_bytes(j, "queue", m->queue->name, m->queue->name_len);
		add_id(j, "id", m->public_id);
		json_close(j, '}');
	}
	json_close(j, ']');
}

static void add_values(struct json *j, const struct row *row)
{
	char path[KEY_BYTES_MAX];

	json_u64(j, "n_values", row->n_values);
	json_open(j, "values", '[');
	for (size_t i = 0; i < MIN(row->n_values, NAMED_MAX); i++) {
		json_open(j, NULL, '{');
		if (key_is_public(row->values[i])) {
			const struct core_name key = key_of_value(row->values[i], path);

			json_bytes(j, "key", key.bytes, key.len);
		}
		json_close(j, '}');
	}
	json_close(j, ']');
}

/* Only the leader knows of all renewals. Other nodes have the bound that is in the log. */
static void add_time_left(struct node *n, struct json *j, const struct cluster_lease *l)
{
	uint64_t left_ms;
	const bool exact = lease_timers_left(n, l, &left_ms);

	if (!exact) {
		left_ms = l->until_ms - MIN(l->until_ms, state_lease_clock(n->state));
	}
	json_u64(j, "left_ms", MIN(left_ms, l->ttl_ms));
	json_bool(j, "left_exact", exact);
}

static void add_row(struct node *n, struct json *j, const struct row *row, const struct cut_off *of)
{
	const struct cluster_lease *l = row->lease;

	json_open(j, NULL, '{');
	add_id(j, "serial", l->session.id);
	json_bytes(j, "owner", l->owner, strlen(l->owner));
	json_u64(j, "node", l->session.node);
	if (l->session.host[0] != '\0') {
		json_bytes(j, "host", l->session.host, strlen(l->session.host));
	}
	if (of != NULL) {
		json_bytes(j, "lease_id", l->id, strlen(l->id));
		json_bool(j, "client_gone", !is_cut_off(of, l->session.node));
	}
	json_u64(j, "ttl_ms", l->ttl_ms);
	add_time_left(n, j, l);
	add_locks(j, l);
	add_jobs(j, row);
	add_values(j, row);
	json_close(j, '}');
}

/* Owners take turns. The leases are sorted by serial. Returns how many there are to choose from. */
static size_t choose_leases(const struct node *n, const struct cut_off *of, struct turns *chosen)
{
	const struct cluster_lease *l = state_leases(n->state);
	size_t count = 0;

	for (; l != NULL && (of != NULL || count < EXAMINED_MAX); l = l->next) {
		if ((of == NULL || may_be_left(n, of, l)) && count++ < EXAMINED_MAX) {
			turns_add(chosen, l, (struct core_name){l->owner, strlen(l->owner)},
				l->session.id);
		}
	}
	turns_choose(chosen, ROWS_MAX);
	return of != NULL ? count : state_n_leases(n->state);
}

/* `of` NULL: all leases. */
static void add_leases(struct node *n, struct json *j, const struct cut_off *of)
{
	CLEANUP(turns_fini) struct turns chosen = {0};
	struct row *rows;

	json_u64(j, "total", choose_leases(n, of, &chosen));
	rows = xcalloc(chosen.n + 1, sizeof *rows); /* bsearch(3) takes no NULL */
	for (size_t i = 0; i < chosen.n; i++) {
		rows[i].lease = chosen.at[i].object;
	}
	collect_jobs(n->state, rows, chosen.n);
	collect_values(n->state, rows, chosen.n);

	json_open(j, "leases", '[');
	for (size_t i = 0; i < chosen.n; i++) {
		add_row(n, j, &rows[i], of);
	}
	json_close(j, ']');
	free(rows);
}

char *core_report_leases(struct core *c)
{
	struct json j = {0};

	json_open(&j, NULL, '{');
	add_leases(node_of_core(c), &j, NULL);
	json_close(&j, '}');
	wire_buf_append(&j.text, "\n", sizeof "\n");
	return (char *)j.text.data;
}

void core_report_left_leases(struct core *c, uint64_t *clients, size_t n_clients, struct json *j)
{
	if (n_clients > 0) {
		qsort(clients, n_clients, sizeof *clients, compare_client);
	}
	add_leases(node_of_core(c), j, &(struct cut_off){clients, n_clients});
}
