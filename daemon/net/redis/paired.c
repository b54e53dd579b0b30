/*
 * paired.c - remembers across restarts which masters have had replicas, and which ones.
 *
 * A master whose replica has taken over looks like one that never had it. DIR/redis-replicated has
 * a line "MASTER" for each, and a line "MASTER REPLICA LISTED_BY" for each of its replicas. The
 * operator removes the file to accept the copies that are left.
 */
#include <limits.h>
#include <utlist.h>

#include "common/format.h"
#include "common/textfile.h"
#include "daemon/disk/identity.h"
#include "daemon/net/redis/internal.h"

#define NAME "redis-replicated"

static void add_line(struct wire_buf *text, const char *line)
{
	wire_buf_append(text, line, strlen(line));
	wire_buf_append(text, "\n", 1);
}

/* ROLE tells the rest. */
static void add_replica(struct redis_replicas *set, const char *text)
{
	const size_t len = strcspn(text, " ");
	struct redis_replica *r =
		redis_replicas_add(set, FORMAT(RAFT_ADDR_MAX, "%.*s", (int)len, text));

	if (text[len] == ' ') {
		(void)snprintf(r->listed_by, sizeof r->listed_by, "%s", text + len + 1);
	}
}

/* Append the lines of other masters to `others`, and add the replicas of `addr` to `set`. Does the
 * file have `addr`? */
static bool read_file(const struct redis *r, const char *addr, struct wire_buf *others,
	struct redis_replicas *set)
{
	char path[PATH_MAX], err[1];
	CLEANUP(textfile_fini) struct textfile f = {NAME, path, err, sizeof err};
	const size_t len = strlen(addr);
	const char *line;
	bool found = false;

	(void)snprintf(path, sizeof path, "%s/" NAME, r->o.dir);
	if (textfile_read(&f, 0) < 0) {
		return false;
	}
	while ((line = textfile_line(&f)) != NULL) {
		if (strcmp(line, addr) == 0) {
			found = true;
		} else if (strncmp(line, addr, len) != 0 || line[len] != ' ') {
			add_line(others, line);
		} else if (set != NULL) {
			add_replica(set, line + len + 1);
		}
	}
	return found;
}

void redis_paired_load(const struct redis *r, struct redis_link *l)
{
	CLEANUP(wire_buf_fini) struct wire_buf others = {0};

	if (read_file(r, l->addr, &others, l->replicas.all == NULL ? &l->replicas : NULL)) {
		l->paired = true;
	}
}

void redis_paired_save(const struct redis *r, struct redis_link *l)
{
	CLEANUP(wire_buf_fini) struct wire_buf text = {0};
	const struct redis_replica *replica;
	char err[1];

	if (!l->paired || l->replicas.recorded) {
		return;
	}
	(void)read_file(r, l->addr, &text, NULL); /* its lines are replaced */
	add_line(&text, l->addr);
	LL_FOREACH (l->replicas.all, replica) {
		add_line(&text, FORMAT(2 * sizeof l->addr + REDIS_RUN_ID_BYTES, "%s %s %s", l->addr,
					replica->addr, replica->listed_by));
	}
	wire_buf_append(&text, "", 1);
	l->replicas.recorded =
		identity_store_text(r->o.dir, NAME, (const char *)text.data, err, sizeof err) == 0;
}
