/*
 * servers.c - the addresses at which a client mount looks for a server: see servers.h.
 *
 * DIR/servers has a line with the named servers, and then the list that was learned through them.
 * With other named servers that list is void: they may be of another cluster. The same holds for
 * DIR/cluster, which has the two numbers of a known_cluster, and then the named servers.
 */
#include "daemon/net/clients/servers.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/files.h"
#include "common/format.h"
#include "include/coordfs/util.h"
#include "daemon/disk/identity.h"

#define DEFAULT_PORT ":7101"
/* Arbitrary: a server that admits clients and serves none delays each of them once in this time. */
#define AVOID_MS 30000u
#define LIST_BYTES (RAFT_SERVERS_MAX * RAFT_ADDR_MAX + 1)

static struct server_addr *find(struct servers *s, const char *addr)
{
	for (size_t i = 0; i < s->n; i++) {
		if (strcmp(s->at[i].addr, addr) == 0) {
			return &s->at[i];
		}
	}
	return NULL;
}

static void add(struct servers *s, const char addr[RAFT_ADDR_MAX])
{
	const size_t len = strlen(addr);

	if (find(s, addr) == NULL) {
		s->at[s->n] = (struct server_addr){
			.resolver = resolver_new(s->dir, XXH3_64bits(addr, len), addr),
			.rank = XXH3_64bits_withSeed(addr, len, s->client)};
		memcpy(s->at[s->n++].addr, addr, RAFT_ADDR_MAX);
	}
}

/* Adds addresses to `s`, unless that is NULL, up to the first wrong one. false: there is one. */
static bool add_list(struct servers *s, const char *list)
{
	for (size_t i = 0; i < RAFT_SERVERS_MAX; i++) {
		size_t len = strcspn(list, ",");
		bool has_port = len > 0 && list[len - 1] != ']' && memchr(list, ':', len) != NULL;
		char addr[RAFT_ADDR_MAX] = "";

		if (snprintf(addr, sizeof addr, "%.*s%s", (int)MIN(len, sizeof addr), list,
			    has_port ? "" : DEFAULT_PORT) >= (int)sizeof addr ||
			!identity_addr_reachable(addr)) {
			return false;
		}
		if (s != NULL) {
			add(s, addr);
		}
		if (list[len] == '\0') {
			return true;
		}
		list += len + 1;
	}
	return false;
}

bool servers_valid(const char *list)
{
	return add_list(NULL, list);
}

static void drop_from(struct servers *s, size_t first)
{
	while (s->n > first) {
		resolver_unref(s->at[--s->n].resolver);
	}
}

static void replace_learned(struct servers *s, const char *list)
{
	free(s->learned);
	s->learned = xstrdup(list);
	drop_from(s, s->n_named);
	(void)add_list(s, list); /* the named servers tell of the others again */
}

/* `named` NULL: whatever the named servers were. */
static struct known_cluster load_cluster(const char *dir, const char *named)
{
	char text[2 * LIST_BYTES], *end;
	struct known_cluster saved;

	(void)file_read(PATH_IN(dir, "cluster"), text, sizeof text); /* it may be missing */
	saved.id = strtoull(text, &end, 16);
	saved.token = strtoull(end, &end, 16);
	if (*end != ' ' || (named != NULL && strcmp(end + 1, named) != 0)) {
		return (struct known_cluster){0};
	}
	return saved;
}

void servers_set_cluster(struct servers *s, struct known_cluster cluster)
{
	char text[2 * LIST_BYTES], err[512];

	if (cluster.id != s->cluster.id || cluster.token != s->cluster.token) {
		s->cluster = cluster;
		(void)snprintf(text, sizeof text, "%" PRIx64 " %" PRIx64 " %s", cluster.id,
			cluster.token, s->named);
		/* If this fails, the next process does not prefer this cluster. */
		(void)identity_store_text(s->dir, "cluster", text, err, sizeof err);
	}
}

uint64_t servers_saved_cluster(const char *dir)
{
	return load_cluster(dir, NULL).id;
}

void servers_forget(const char *dir)
{
	(void)unlink(PATH_IN(dir, "servers")); /* these may be missing */
	(void)unlink(PATH_IN(dir, "cluster"));
}

void servers_init(struct servers *s, const char *dir, const char *list, uint64_t client)
{
	char saved[2 * LIST_BYTES];
	const size_t len = strlen(list);

	s->dir = dir;
	s->named = list;
	s->n = 0;
	s->learned = NULL;
	s->client = client;
	s->cluster = (struct known_cluster){0};
	(void)add_list(s, list); /* it is valid */
	s->n_named = s->n;
	if (dir == NULL) {
		return;
	}
	s->cluster = load_cluster(dir, list);
	(void)file_read(PATH_IN(dir, "servers"), saved, sizeof saved); /* it may be missing */
	replace_learned(
		s, strncmp(saved, list, len) == 0 && saved[len] == '\n' ? saved + len + 1 : "");
}

void servers_fini(struct servers *s)
{
	drop_from(s, 0);
	free(s->learned);
}

static void note_members(struct servers *s, const struct raft_config *config)
{
	for (size_t i = 0; i < s->n; i++) {
		s->at[i].member = 0;
	}
	for (size_t i = 0; i < config->n; i++) {
		struct server_addr *a = find(s, config->servers[i].addr);

		if (a != NULL) {
			a->member = config->servers[i].id;
		}
	}
}

void servers_learn(struct servers *s, const struct raft_config *config)
{
	char list[LIST_BYTES] = "", text[2 * LIST_BYTES], err[512];
	char *end = list;

	for (size_t i = 0; i < MIN(config->n, RAFT_SERVERS_MAX); i++) {
		end = stpcpy(stpcpy(end, i > 0 ? "," : ""), config->servers[i].addr);
	}
	if (config->n > 0 && strcmp(list, s->learned) != 0) {
		replace_learned(s, list);
		(void)snprintf(text, sizeof text, "%s\n%s", s->named, list);
		/* If this fails, the next process knows the named servers only. */
		(void)identity_store_text(s->dir, "servers", text, err, sizeof err);
	}
	note_members(s, config);
}

/* --- inherited IP addresses -------------------------------------------------------------- */

void servers_look_up(struct servers *s)
{
	for (size_t i = 0; i < s->n; i++) {
		resolver_start(s->at[i].resolver);
	}
}

/* A failed lookup does not show that a name is gone (lookup.h). But a name with a new address shows
 * that the name server works, and that the directory may be a copy in another network. */
bool servers_check_inherited(struct servers *s)
{
	bool busy = false, changed = false, inherited = false;

	for (const struct server_addr *a = s->at; a < s->at + s->n; a++) {
		busy |= resolver_is_busy(a->resolver); /* first: a lookup may end meanwhile */
		changed |= resolver_has_changed(a->resolver);
		inherited |= resolver_is_inherited(a->resolver);
	}
	for (size_t i = 0; changed && i < s->n; i++) {
		resolver_drop_inherited(s->at[i].resolver);
	}
	return changed || !inherited || !busy;
}

/* --- the order --------------------------------------------------------------------------- */

void servers_avoid(struct servers *s, const char *addr, uint64_t now_ms)
{
	struct server_addr *a = find(s, addr);

	if (a != NULL) {
		a->avoided_until_ms = now_ms + AVOID_MS;
	}
}

void servers_accept(struct servers *s, const char *addr)
{
	struct server_addr *a = find(s, addr);

	if (a != NULL) {
		a->avoided_until_ms = 0;
	}
}

bool servers_avoids(const struct server_addr *a, uint64_t now_ms)
{
	return now_ms < a->avoided_until_ms;
}

/* Avoided addresses take turns, the one that was given up first at the front. */
static uint64_t group_of(const struct server_addr *a, const char *last, uint64_t now_ms)
{
	if (servers_avoids(a, now_ms)) {
		return a->avoided_until_ms;
	}
	return strcmp(a->addr, last) == 0 ? 0 : a->member != 0 ? 1 : 2;
}

static bool comes_before(
	const struct server_addr *a, const struct server_addr *b, const char *last, uint64_t now_ms)
{
	const uint64_t of_a = group_of(a, last, now_ms), of_b = group_of(b, last, now_ms);

	return of_a != of_b ? of_a < of_b : a->rank < b->rank;
}

void servers_order(const struct servers *s, const char *last, uint64_t now_ms,
	const struct server_addr *ret_order[SERVERS_MAX])
{
	for (size_t i = 0; i < s->n; i++) {
		size_t to = i;

		for (; to > 0 && comes_before(&s->at[i], ret_order[to - 1], last, now_ms); to--) {
			ret_order[to] = ret_order[to - 1];
		}
		ret_order[to] = &s->at[i];
	}
}

const struct server_addr *servers_home(const struct servers *s)
{
	const struct server_addr *home = NULL;

	for (const struct server_addr *a = s->at; a < s->at + s->n; a++) {
		if (a->member != 0 && (home == NULL || a->rank < home->rank)) {
			home = a;
		}
	}
	return home;
}
