/*
 * commit_body.h - reads the body of /cache/commit, which is the only one with objects inside.
 */
#ifndef COORDFS_API_VALUES_COMMIT_BODY_H
#define COORDFS_API_VALUES_COMMIT_BODY_H

#include "include/coordfs/cache/commit.h"
#include "include/coordfs/lease.h"
#include "api/internal.h"

struct commit_entry {
	enum {
		ENTRY_IF,
		ENTRY_WRITE,
		ENTRY_REMOVE,
	} kind;
	union {
		struct core_commit_condition condition;
		struct core_commit_write write;
		struct core_name removal;
	};
};

/* Zeros: empty. */
struct commit_body {
	uint64_t id; /* of the commit that it continues; 0: none */
	bool more;
	bool aborts;
	struct commit_entry *entries; /* owned */
	size_t n_entries, entries_cap;
	struct core_name lock; /* empty: there is no "if_lock" */
	struct core_lease_ref lease;
	uint64_t token; /* 0: any */
	cJSON *trees;   /* owned; an array of all objects, which have the keys and the bytes */
};

/* May the caller give values to others? */
bool commit_is_of_operator(const struct api *a, const struct http_request *r);
/* Read the body, and check it against the rules of the caller's token. Refuses the request if it
 * returns false; `id` may be set all the same. */
bool commit_body_read(struct api *a, struct http_request *r, struct commit_body *ret_body);
void commit_body_fini(struct commit_body *body);

#endif
