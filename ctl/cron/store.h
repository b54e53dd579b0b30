/*
 * store.h - the values of `coordctl cron`. Crontabs without a name share cache/once-per-cron/.
 * A named one has cache/once-per-cron.CRONTAB/, and the names here then begin with "CRONTAB/".
 *
 *   NAME              the record of a job (record.h)
 *   NAME@runs         its last runs (history.h)
 *   NAME@output       the end of their output; only the job's user may read it
 *   @MACHINE-HASH     the jobs of a crontab without a name on one machine (enrol.c)
 *   MACHINE-HASH@copy what that machine runs now (copies.c)
 *   MACHINE-HASH@zone the time zone that it last had, in a named crontab (enrol.c)
 *   current@version   of a named crontab, and MACHINE-HASH@version: that of a machine (version.c)
 *   NAME@unsent, …    marks of problems (include/coordfs/cron.h)
 *   @changes          is written after a record has changed other than by a run. So each
 *                     `coordctl cron` waits for one value, however many jobs it has
 */
#ifndef COORDFS_CTL_CRON_STORE_H
#define COORDFS_CTL_CRON_STORE_H

#include "ctl/cron/state.h"
#include "ctl/http/client.h"
#include "ctl/locks/record_edit.h"
#include "include/coordfs/cron.h"

#define CRON_RUNS "@runs"
#define CRON_OUTPUT "@output"
#define CRON_CHANGES "@changes"
#define CRON_POST_TTL_S 180 /* far above the time between two posts */
#define CRON_VERSION_BYTES 24

enum cron_stored {
	CRON_STORED,
	CRON_MISSING,
	CRON_UNANSWERED, /* the cluster cannot be reached */
	CRON_WRITE_LOST, /* of this machine, since `after` */
	CRON_REFUSED,    /* a message has said why */
};

/* The body of a request about the value NAME + `suffix`. A prefix alone names its directory. */
cJSON *cron_body(const char *name, const char *suffix);
/* Send a request that may be repeated, and repeat it for a while if the cluster is away. */
enum cron_stored cron_ask(
	struct client *c, const char *path, cJSON *body, struct answer *ret_answer);

/* A change of a value: a read, and a write that names the version that was read. If the write is
 * refused as stale, or its answer is lost, both are repeated. */
struct cron_edit {
	const char *name, *suffix;
	/* Returns the new text, which is freed; NULL: nothing is written. `text` NULL: there is no
	 * such value. */
	char *(*change)(void *arg, const char *text);
	void *arg;
	const char *mode;                 /* of a new value; NULL: all may read it */
	const char *after;                /* as in /cache/write; NULL: none */
	uint64_t limit_ms;                /* 0: longer than an election or a restart takes */
	char version[CRON_VERSION_BYTES]; /* is set to that of the write */
	bool is_foreign;                  /* is set if the value is another user's */
};

enum cron_stored cron_edit(struct client *c, struct cron_edit *e);
/* A `change` that gives the value the text `wanted`. */
char *cron_with_text(void *wanted, const char *text);

/* The same for a record. `change` says whether to write the state, which has no schedule if the job
 * is unknown. NULL: it is only read. `e` needs no `change`. */
enum cron_stored cron_update(struct client *c, struct cron_edit *e,
	bool (*change)(void *arg, struct cron_state *s), struct cron_state *ret_state);

static inline void json_freep(cJSON **json)
{
	cJSON_Delete(*json);
}

/* The entries of /cache/list with this body, in an array that the caller frees. It is empty if the
 * caller may not list them. NULL: the cluster has not answered. */
cJSON *cron_entries(struct client *c, cJSON *body);
/* In the same way, the names of all values of the crontab with this prefix; NULL: of all crontabs.
 */
cJSON *cron_names(struct client *c, const char *prefix);
/* Read a value without a message if that is refused. The caller frees the text, which may be "". */
enum cron_stored cron_peek(struct client *c, const char *name, const char *suffix, char **ret_text);
/* Write a private value that ends unless it is posted again. `text` NULL: remove it. The next post
 * makes up for a failure. */
void cron_post(struct client *c, const char *name, const char *suffix, const char *text);
/* Post a mark with one line of detail; "": remove it. */
void cron_mark(struct client *c, const char *name, const char *suffix, const char *detail);
/* Remove the record with all that belongs to it. */
enum cron_stored cron_remove(struct client *c, const char *name);
/* Make each `coordctl cron` with the prefix of this name read its records again. */
enum cron_stored cron_announce(struct client *c, const char *name);

#endif
