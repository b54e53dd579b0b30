/*
 * rights.h - what a token allows: rules, each a verb and a prefix of names, and two limits.
 *
 * rights_allow() is the only function that compares a name with rules. Servers call it for all
 * that a client sends (core/state/access.h), the HTTP API for its tokens, and a client for its own
 * programs. A pointer to rights may be NULL, which allows everything.
 */
#ifndef COORDFS_RIGHTS_H
#define COORDFS_RIGHTS_H

#include "include/coordfs/core.h"

#define RIGHTS_RULES_MAX 32u   /* arbitrary */
#define RIGHTS_PREFIX_MAX 255u /* bytes behind the folder */
/* Of a rule or an access as text, with the NUL. */
#define RIGHTS_TEXT_BYTES (sizeof "write:queues/" + RIGHTS_PREFIX_MAX)

/* Frames have the numbers of these two enums. */
enum verb {
	VERB_READ,
	VERB_PUSH,
	VERB_TAKE,  /* includes READ */
	VERB_LOCK,  /* includes SHARE */
	VERB_WRITE, /* includes all others */
	VERB_SHARE, /* includes READ. Frames never have it: 0.3.0 would refuse them */
	VERBS_
};

enum folder {
	FOLDER_QUEUES,
	FOLDER_LOCKS,
	FOLDER_CACHE,
	FOLDERS_
};

/* What a request needs or, with a prefix in the place of the name, what a rule allows. */
struct access {
	enum verb verb;
	enum folder folder;
	size_t len;
	char name[RIGHTS_PREFIX_MAX]; /* below the folder; of a longer path, the beginning */
};

/* All zeros: everything is allowed. */
struct rights {
	bool has_rules; /* otherwise all names are allowed */
	size_t n_rules;
	struct access rules[RIGHTS_RULES_MAX];
	uint64_t max_ttl_ms; /* of a client's session, and of leases over HTTP; 0: no limit */
	uint64_t quota;      /* bytes under the names that the token may write; 0: no limit */
};

static inline bool rights_are_limited(const struct rights *r)
{
	return r->has_rules || r->max_ttl_ms != 0 || r->quota != 0;
}

/* Add a rule such as "take:queues/ci-". Returns NULL, or a sentence that says what is wrong. */
const char *rights_add(struct rights *r, const char *rule);
/* The same for a stored rule, whose prefix may look like a second rule of a later release. */
const char *rights_add_stored(struct rights *r, const char *rule);

bool rights_allow(const struct rights *r, const struct access *a);
/* Does a rule with the verb cover anything whose name begins with that of `a`? */
bool rights_allow_below(const struct rights *r, const struct access *a);

/* Returns `ret_access`. The name may be empty. */
struct access *access_set(
	struct access *ret_access, enum verb verb, enum folder folder, struct core_name name);
/* Write it as a rule is written. Returns the length. */
size_t access_text(const struct access *a, char ret_text[RIGHTS_TEXT_BYTES]);

/* --- for front-ends ------------------------------------------------------------------------- */

/* The limits of this node's token; NULL: none. */
const struct rights *core_rights(struct core *c);
/* Does this node's token allow the access? Always on a member, and on a client that has not heard
 * of its rules yet. A refusal is reported. */
bool core_may(struct core *c, enum verb verb, enum folder folder, struct core_name name);
/* The same by number. A queue or value that is gone has no name that could be refused. */
bool core_may_queue(struct core *c, enum verb verb, uint64_t queue);
bool core_may_value(struct core *c, enum verb verb, uint64_t file);
/* Report that the token of CORE_ACT_AS() has asked to break a lock. */
void core_report_break(struct core *c, struct core_name lock);
/* Report that a token of the HTTP API was refused. */
void core_report_denied(struct core *c, const char *token, const struct access *a);

#endif
