/*
 * history.h - what the routes of histories share.
 *
 *   request.c   a request that waits for the core, and its refusals
 *   past.c      reads and lists the past
 *   changes.c   lists changes; sets, ends and erases a history
 *
 * These are paths of their own, and no fields of /cache/read and /cache/list: an older release
 * would ignore a field, and answer with the present.
 */
#ifndef COORDFS_API_HISTORY_HISTORY_H
#define COORDFS_API_HISTORY_HISTORY_H

#include "include/coordfs/history/history.h"
#include "api/internal.h"

struct history_call;

/* Answers the request, unless it returns false to have it refused for `a->status`. */
typedef bool history_answer_fn(const struct history_call *c, const struct history_answer *a);

struct history_call {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed, and so is the key */
	struct core_name key;         /* empty: all histories */
	struct history_user user;
	bool base64;
	bool in_pieces; /* a read may get only a part of the value */
	history_answer_fn *answer;
	struct core_history_op *op; /* borrowed from the core; the caller sets it */
};

/* Read the key, and check that the caller's token and that of the machine may use its history.
 * Refuses the request if it returns false. */
bool history_call_init(struct history_call *ret_call, struct api *a, struct http_request *r,
	const struct fields *f, history_answer_fn *answer);
/* Returns a copy that waits for history_call_answered(), which frees it. */
struct history_call *history_call_wait(const struct history_call *call);
core_history_fn history_call_answered;
/* Both, for a question. Its user and its path are filled in. */
void history_call_ask(const struct history_call *call, struct history_question q);
/* Does the caller's token allow the history of this directory? For lists of all histories. */
bool history_call_sees(const struct history_call *c, struct core_name dir);

void history_json_moment(struct json *j, const char *field, uint64_t us);
/* Write a name or a path, and "not_utf8" if it is none. */
void history_json_name(struct json *j, const char *field, struct core_name name);
/* Write "type", and "size" unless it is a directory. */
void history_json_type(struct json *j, const struct history_stat *stat);

#endif
