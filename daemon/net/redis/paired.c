/*
 * paired.c - remembers across restarts which masters have had replicas, and which ones.
 *
 * A master whose replica has taken over looks like one that never had it. DIR/redis-replicated has
 * a line "MASTER" for each, and a line "MASTER REPLICA LISTED_BY" for each of its replicas. The
 * words "dead", "answered", "id RUN_ID" and "behind 0 STREAM" may follow; older releases ignore
 * those that they do not know, and need the 0. The operator removes the file to accept the copies
 * that are left.
 */
#include <limits.h>
#include <utlist.h>

#include "common/format.h"
#include "common/textfile.h"
#include "daemon/disk/identity.h"
#include "daemon/net/redis/internal.h"

#define NAME "redis-replicated"
#define DEAD " dead"
#define ANSWERED " answered"
#define ID " id "
#define BEHIND " behind "

static void add_line(struct wire_buf *text, const char *line)
{
	wire_buf_append(text, line, strlen(line));
	wire_buf_append(text, "\n", 1);
}

/* ROLE tells the rest. */
static void add_replica(struct redis_link *master, const char *text)
{
	const size_t len = strcspn(text, " ");
	const char *rest = text + len + (text[len] == ' ');
	const char *behind = strstr(rest, BEHIND);
	const char *id = strstr(rest, ID);
	struct redis_replica *r = redis_replicas_add(
		&master->replicas, FORMAT(RAFT_ADDR_MAX, "%.*s", (int)len, text));

	(void)snprintf(r->listed_by, sizeof r->listed_by, "%.*s", (int)strcspn(rest, " "), rest);
	r->seen_ms = uv_now(master->loop);
	r->dead = strstr(rest, DEAD) != NULL;
	r->has_answered = strstr(rest, ANSWERED) != NULL;
	r->is_sure = id != NULL && sscanf(id, ID "%40s", r->run_id) == 1;
	r->behind = behind != NULL;
	if (r->behind) { /* the stream may be unknown */
		(void)sscanf(behind, BEHIND "%*s %40s", master->stream.text);
	}
}

static void add_line_of(
	struct wire_buf *text, const struct redis_link *master, const struct redis_replica *r)
{
	const char *id = FORMAT(64, ID "%s", r->run_id);
	const char *behind = FORMAT(64, BEHIND "0 %s", master->stream.text);

	add_line(text, FORMAT(2 * RAFT_ADDR_MAX + 256, "%s %s %s%s%s%s%s", master->addr, r->addr,
			       r->listed_by, r->dead ? DEAD : "", r->has_answered ? ANSWERED : "",
			       r->is_sure ? id : "", r->behind ? behind : ""));
}

/* Append the lines of other masters to `others`, and add the replicas of `addr` to `master`. Does
 * the file have `addr`? */
static bool read_file(
	const struct redis *r, const char *addr, struct wire_buf *others, struct redis_link *master)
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
		} else if (master != NULL) {
			add_replica(master, line + len + 1);
		}
	}
	return found;
}

void redis_paired_load(const struct redis *r, struct redis_link *l)
{
	CLEANUP(wire_buf_fini) struct wire_buf others = {0};

	if (read_file(r, l->addr, &others, l->replicas.all == NULL ? l : NULL)) {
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
		add_line_of(&text, l, replica);
	}
	wire_buf_append(&text, "", 1);
	l->replicas.recorded =
		identity_store_text(r->o.dir, NAME, (const char *)text.data, err, sizeof err) == 0;
}
