/*
 * servers.c - derives the problems of the store, and its report, from the table of its servers.
 */
#include "daemon/net/redis/servers.h"

#include <stdio.h>

#include "common/format.h"
#include "core/json.h"

#define TEXT_BYTES (2 * RAFT_ADDR_MAX + 64)

struct redis_server *redis_servers_add(
	struct redis_servers *servers, const char *addr, enum redis_role role)
{
	struct redis_server *s;

	servers->at = xrealloc(servers->at, (servers->n + 1) * sizeof *s);
	s = &servers->at[servers->n++];
	*s = (struct redis_server){.role = role};
	(void)snprintf(s->addr, sizeof s->addr, "%s", addr); /* a valid one fits */
	return s;
}

void redis_servers_fini(struct redis_servers *servers)
{
	free(servers->at);
	*servers = (struct redis_servers){0};
}

/* --- problems ------------------------------------------------------------------------------- */

enum {
	UNSAFE,
	UNREPLICATED,
	BEHIND,
	EVICTS,
	SLOW,
};

/* Add a server to a problem. The first one may be cut, and later ones are named if they fit. */
static void name(struct redis_problem *p, const char *text)
{
	static const char more[] = "; and more";
	const size_t len = strlen(p->detail);

	if (len == 0) {
		(void)snprintf(p->detail, sizeof p->detail - strlen(more), "%s", text);
	} else if (strstr(p->detail, more) != NULL) {
		return;
	} else if (len + strlen("; ") + strlen(text) + sizeof more <= sizeof p->detail) {
		(void)snprintf(p->detail + len, sizeof p->detail - len, "; %s", text);
	} else {
		memcpy(p->detail + len, more, sizeof more);
	}
}

/* The first replica of `master` that fails and has an address. NULL: none. */
static const struct redis_server *failing_replica(
	const struct redis_servers *servers, const struct redis_server *master)
{
	for (const struct redis_server *s = master + 1;
		s < servers->at + servers->n && s->role == REDIS_REPLICA; s++) {
		if (s->state == REPLICA_FAILS && strcmp(s->addr, "?") != 0) {
			return s;
		}
	}
	return NULL;
}

#define REPLICA_OF(replica, master)                                                                \
	FORMAT(TEXT_BYTES, "the replica %s of the master %s", (replica)->addr, (master)->addr)

static void check_master(struct redis_problems *p, const struct redis_servers *servers,
	const struct redis_server *master)
{
	const struct redis_server *failing = failing_replica(servers, master);

	if (master->settings == REDIS_SETTINGS_UNSAFE) {
		name(&p->at[UNSAFE], master->addr);
	}
	if (master->unreplicated && failing != NULL) {
		name(&p->at[UNREPLICATED], REPLICA_OF(failing, master));
	} else if (master->unreplicated) {
		name(&p->at[UNREPLICATED], FORMAT(TEXT_BYTES, "the master is %s", master->addr));
	}
}

static void check_replica(struct redis_problems *p, const struct redis_server *replica,
	const struct redis_server *master)
{
	const char *text = REPLICA_OF(replica, master);
	const bool was_asked = replica->reached || replica->trouble[0] != '\0';

	if (replica->state == REPLICA_SLOW) {
		name(&p->at[SLOW], text);
	}
	if (!replica->may_take_over || !was_asked) {
		return;
	}
	if (replica->behind) {
		name(&p->at[BEHIND],
			FORMAT(TEXT_BYTES + 64, "%s%s", text,
				replica->reached
					? ""
					: " (coordd cannot ask whether it may take over)"));
	}
	if (replica->settings == REDIS_SETTINGS_UNSAFE) {
		name(&p->at[UNSAFE], text);
	}
	if (replica->evicts) {
		name(&p->at[EVICTS], text);
	}
}

struct redis_problems redis_servers_problems(const struct redis_servers *servers)
{
	struct redis_problems p = {{
		[UNSAFE] = {.what = PROBLEM_STORE_UNSAFE},
		[UNREPLICATED] = {.what = PROBLEM_STORE_UNREPLICATED},
		[BEHIND] = {.what = PROBLEM_STORE_REPLICA_BEHIND},
		[EVICTS] = {.what = PROBLEM_STORE_REPLICA_EVICTS},
		[SLOW] = {.what = PROBLEM_STORE_REPLICA_SLOW},
	}};
	const struct redis_server *master = NULL;

	for (size_t i = 0; i < servers->n; i++) {
		const struct redis_server *s = &servers->at[i];

		if (s->role == REDIS_MASTER) {
			master = s;
			check_master(&p, servers, master);
		} else if (s->role == REDIS_REPLICA) {
			ASSERT(master != NULL);
			check_replica(&p, s, master);
		}
	}
	return p;
}

/* --- the report ----------------------------------------------------------------------------- */

static void report_replica(struct json *j, const struct redis_server *s, const char *master)
{
	static const char *const states[] = {[REPLICA_FOLLOWS] = "follows",
		[REPLICA_SLOW] = "slow",
		[REPLICA_FAILS] = "fails",
		[REPLICA_DEAD] = "dead"};

	json_string(j, "master", master);
	json_string(j, "state", states[s->state]);
	json_u64(j, "lag_bytes", s->lag_bytes);
	json_bool(j, "awaited", s->state != REPLICA_DEAD);
	json_bool(j, "may_take_over", s->may_take_over);
	json_bool(j, "behind", s->behind);
}

static void report_server(struct json *j, const struct redis_server *s, const char *master)
{
	static const char *const roles[] = {[REDIS_MASTER] = "master",
		[REDIS_REPLICA] = "replica",
		[REDIS_SENTINEL] = "sentinel"};
	static const char *const settings[] = {[REDIS_SETTINGS_UNKNOWN] = "unknown",
		[REDIS_SETTINGS_SAFE] = "safe",
		[REDIS_SETTINGS_UNSAFE] = "unsafe"};

	json_open(j, NULL, '{');
	json_string(j, "addr", s->addr);
	json_string(j, "role", roles[s->role]);
	json_bool(j, "reachable", s->reached);
	if (s->trouble[0] != '\0') {
		json_string(j, "reason", s->trouble);
	}
	if (s->role != REDIS_SENTINEL) {
		json_string(
			j, "settings", settings[s->evicts ? REDIS_SETTINGS_UNSAFE : s->settings]);
	}
	if (s->role == REDIS_REPLICA) {
		report_replica(j, s, master);
	}
	json_close(j, '}');
}

char *redis_servers_report(const struct redis_servers *servers)
{
	const char *master = "";
	struct json j = {0};

	json_open(&j, NULL, '{');
	json_open(&j, "servers", '[');
	for (size_t i = 0; i < servers->n; i++) {
		master = servers->at[i].role == REDIS_MASTER ? servers->at[i].addr : master;
		report_server(&j, &servers->at[i], master);
	}
	json_close(&j, ']');
	json_close(&j, '}');
	wire_buf_append(&j.text, "\n", sizeof "\n");
	return (char *)j.text.data;
}
