/*
 * store.h - reads and writes the values of `coordctl cron`, which names.h lists.
 */
#ifndef COORDFS_CTL_CRON_STORE_H
#define COORDFS_CTL_CRON_STORE_H

#include "ctl/cron/names.h"
#include "ctl/cron/state.h"
#include "ctl/http/client.h"
#include "ctl/locks/record_edit.h"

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
	bool is_quiet;                    /* a refusal gets no message */
	char version[CRON_VERSION_BYTES]; /* is set to that of the write */
	bool is_foreign;                  /* is set if the value is another user's */
};

enum cron_stored cron_edit(struct client *c, struct cron_edit *e);

/* The same for a record. `change` says whether to write the state, which has no schedule if the job
 * is unknown. NULL: it is only read. `e` needs no `change`. */
enum cron_stored cron_update(struct client *c, struct cron_edit *e,
	bool (*change)(void *arg, struct cron_state *s), struct cron_state *ret_state);

/* The entries of /cache/list with this body, in an array that the caller frees. It is empty if the
 * caller may not list them. NULL: the cluster has not answered. */
cJSON *cron_entries(struct client *c, cJSON *body);
/* In the same way, the values of the crontab with this prefix, as the keys of an object.
 * `readable`: only those that the caller's token may read, which needs a node of 0.6.0. */
cJSON *cron_names(struct client *c, const char *prefix, bool readable);
/* Those of all crontabs that the token may read. */
cJSON *cron_all_names(struct client *c);
/* Read a value without a message if that is refused. The caller frees the text, which may be "". */
enum cron_stored cron_peek(struct client *c, const char *name, const char *suffix, char **ret_text);
/* Write a private value that ends unless it is posted again. `text` NULL: remove it. The next post
 * makes up for a failure. */
void cron_post(struct client *c, const char *name, const char *suffix, const char *text);
/* The same, for another time than CRON_POST_TTL_S. */
void cron_post_for(
	struct client *c, const char *name, const char *suffix, const char *text, int64_t ttl_s);
/* Post a mark with one line of detail; "": remove it. */
void cron_mark(struct client *c, const char *name, const char *suffix, const char *detail);
/* Remove the value only if it has this text. `ret_is_stale`: it has another. */
enum cron_stored cron_remove_if(
	struct client *c, const char *name, const char *text, bool *ret_is_stale);
/* Remove the record with all that belongs to it. */
enum cron_stored cron_remove(struct client *c, const char *name);
/* Make each `coordctl cron` with the prefix of this name read its records again. */
enum cron_stored cron_announce(struct client *c, const char *name);

#endif
