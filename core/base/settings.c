/*
 * settings.c - servers send each other digests of their settings, and find those that differ.
 *
 * A server that is silent, as one of an older release, differs from nobody.
 */
#include "core/base/settings.h"

#include <uthash.h>

#include "include/coordfs/settings.h"

#define SEND_MS UINT64_C(3000)
#define FORGET_MS (4 * SEND_MS)
#define LASTS_MS 15000u /* time to copy a file to all servers; arbitrary */

/* The names in frames and reports. */
static const char *const options[CORE_SETTINGS_] = {
	[CORE_SETTING_HTTP_TOKENS] = "--http-token",
	[CORE_SETTING_SECRET] = "--secret-file",
	[CORE_SETTING_STORE] = "--store",
	[CORE_SETTING_STORE_QUOTA] = "--store-quota",
};

struct server_settings {
	uint64_t id;
	uint64_t heard_ms;
	bool has[CORE_SETTINGS_];
	uint64_t digest[CORE_SETTINGS_];
	UT_hash_handle hh; /* settings->others */
};

struct settings {
	struct server_settings own;
	struct server_settings *others; /* owned, by id */
	uint64_t sent_ms;
	uint64_t since_ms[CORE_SETTINGS_]; /* of a difference; 0: there is none */
};

void settings_init(struct node *n)
{
	n->settings = xcalloc(1, sizeof *n->settings);
	n->settings->own.id = n->o.raft.id;
}

void settings_fini(struct node *n)
{
	TABLE_FREE(n->settings->others);
	free(n->settings);
}

void core_setting_is(struct core *c, enum core_setting which, uint64_t digest)
{
	struct node *n = node_of_core(c);

	n->settings->own.has[which] = !n->o.client;
	n->settings->own.digest[which] = digest;
}

static void send_own(struct node *n)
{
	Wire__Setting each[CORE_SETTINGS_], *list[CORE_SETTINGS_];
	Wire__Settings w = WIRE__SETTINGS__INIT;

	w.settings = list;
	for (size_t i = 0; i < CORE_SETTINGS_; i++) {
		if (n->settings->own.has[i]) {
			wire__setting__init(&each[i]);
			each[i].name = (char *)(uintptr_t)options[i]; /* only packed */
			each[i].digest = n->settings->own.digest[i];
			list[w.n_settings++] = &each[i];
		}
	}
	if (w.n_settings > 0) {
		n->settings->sent_ms = n->now_ms;
		node_send_to_members(n, WIRE_FRAME(SETTINGS, settings, &w));
	}
}

void settings_frame(struct node *n, uint64_t from, const Wire__Settings *w)
{
	struct server_settings *of = TABLE_GET(n->settings->others, id, from);

	of->heard_ms = n->now_ms;
	for (size_t i = 0; i < CORE_SETTINGS_; i++) {
		of->has[i] = false;
		for (size_t k = 0; k < w->n_settings; k++) {
			if (strcmp(w->settings[k]->name, options[i]) == 0) {
				of->has[i] = true;
				of->digest[i] = w->settings[k]->digest;
			}
		}
	}
}

bool settings_others_have_store(const struct node *n)
{
	for (const struct server_settings *of = n->settings->others; of != NULL; of = of->hh.next) {
		if (of->digest[CORE_SETTING_STORE] != 0) { /* 0: the option is missing */
			return true;
		}
	}
	return false;
}

/* Find the members that have the setting. Returns their number. */
static size_t collect(const struct node *n, enum core_setting which,
	const struct server_settings *ret_servers[RAFT_SERVERS_MAX])
{
	const struct raft_config *members = node_members(n);
	size_t count = 0;

	for (size_t i = 0; i < members->n; i++) {
		const uint64_t id = members->servers[i].id;
		const struct server_settings *of = id == n->o.raft.id
							   ? &n->settings->own
							   : TABLE_FIND(n->settings->others, id);

		if (of != NULL && of->has[which]) {
			ret_servers[count++] = of;
		}
	}
	return count;
}

static bool differs(const struct node *n, enum core_setting which)
{
	const struct server_settings *servers[RAFT_SERVERS_MAX];
	const size_t count = collect(n, which, servers);

	for (size_t i = 1; i < count; i++) {
		if (servers[i]->digest[which] != servers[0]->digest[which]) {
			return true;
		}
	}
	return false;
}

void settings_compare(struct node *n)
{
	struct settings *s = n->settings;
	struct server_settings *of, *next;

	if (n->now_ms >= s->sent_ms + SEND_MS) {
		send_own(n);
	}
	HASH_ITER (hh, s->others, of, next) {
		if (n->now_ms >= of->heard_ms + FORGET_MS) {
			TABLE_DROP(s->others, of);
		}
	}
	for (enum core_setting which = 0; which < CORE_SETTINGS_; which++) {
		if (!differs(n, which)) {
			s->since_ms[which] = 0;
		} else if (s->since_ms[which] == 0) {
			s->since_ms[which] = n->now_ms;
		}
	}
}

/* The groups are in the order of the members, which tells nothing about the digests. */
static void name_groups(const struct node *n, enum core_setting which, struct wire_buf *out)
{
	const struct server_settings *servers[RAFT_SERVERS_MAX];
	const size_t count = collect(n, which, servers);

	for (size_t i = 0; i < count; i++) {
		if (servers[i] == NULL) {
			continue;
		}
		wire_buf_print(
			out, "%s on node %" PRIu64, i == 0 ? "one" : "; another", servers[i]->id);
		for (size_t k = i + 1; k < count; k++) {
			if (servers[k] != NULL &&
				servers[k]->digest[which] == servers[i]->digest[which]) {
				wire_buf_print(out, ", node %" PRIu64, servers[k]->id);
				servers[k] = NULL;
			}
		}
	}
	wire_buf_append(out, "", 1);
}

void settings_each_difference(const struct node *n, settings_fn *fn, void *arg)
{
	for (enum core_setting which = 0; which < CORE_SETTINGS_; which++) {
		const uint64_t since_ms = n->settings->since_ms[which];
		CLEANUP(wire_buf_fini) struct wire_buf machines = {0};

		if (since_ms != 0 && n->now_ms >= since_ms + LASTS_MS && differs(n, which)) {
			name_groups(n, which, &machines);
			fn(arg, options[which], (const char *)machines.data);
		}
	}
}
