/*
 * view.h - the stored values that a machine has read in one round of its planner (plan.h).
 */
#ifndef COORDFS_CTL_CRON_VIEW_H
#define COORDFS_CTL_CRON_VIEW_H

#include <uthash.h>

#include "ctl/cron/names.h"
#include "ctl/cron/state.h"

/* After a prefix: a JSON object whose keys are the names of that directory. No value is called so.
 */
#define CRON_LISTING "@@"

/* What has become of the last write of a value in this round. */
enum cron_outcome {
	CRON_UNWRITTEN, /* there was none, or another machine's write came first */
	CRON_WRITTEN,
	CRON_DENIED,  /* the value is another user's */
	CRON_BLOCKED, /* by a full store, or the rules of a token */
	CRON_ASSUMED, /* an optional write was refused: this round goes on with its text */
};

struct cron_value {
	char name[CRON_KEY_BYTES];
	bool is_known; /* otherwise only `outcome` and `has_edit` count */
	bool is_unreadable;
	char *text;              /* owned; NULL: missing or unreadable */
	cJSON *json;             /* owned: the text, if it is JSON and no record */
	struct cron_state state; /* of a record */
	enum cron_outcome outcome;
	bool has_edit; /* this round has written it with cron_write.is_edit */
	UT_hash_handle hh;
};

struct cron_view {
	struct cron_value *values; /* uthash; owned */
	int64_t now;
	int64_t restored; /* when the cluster was made from a backup; or 0 */
	/* Since when all rounds have ended with cron_step.is_orphaned; 0: the last one has not. */
	int64_t orphaned_since;
	int64_t outdated_since; /* as in the last step of the last round */
	bool is_first; /* the first round since the file was read: only then is an edit news */
	bool is_idle;  /* nothing was announced since the last round, whose records these are */
};

/* Has the value this text? NULL stands for none. */
bool cron_value_is(const struct cron_value *v, const char *text);
/* NULL: the round has not met the value. */
struct cron_value *cron_view_find(const struct cron_view *view, const char *name);
struct cron_value *cron_view_set(struct cron_view *view, const char *name, const char *text);
/* Have all values read again. */
void cron_view_forget(struct cron_view *view);
/* Begin a round. Without `is_idle`, this frees all memory. */
void cron_view_reset(struct cron_view *view, bool is_idle);

#endif
