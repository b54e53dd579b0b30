/*
 * route_fields.c - the table of the fields that each route takes in the body of a request.
 *
 * api_fields() checks a request against its rows, so a handler checks only what depends on several
 * fields or on the state. tests/mount/api/api_tables.sh compares openapi.json and docs/http-api.md
 * with the rows.
 */
#include "include/coordfs/queue.h"
#include "include/coordfs/rights.h"
#include "api/queues/choice.h"
#include "api/fields/rules.h"

#define KEY_MAX 4000u /* bytes; arbitrary, close to the limit of a path in the mount */

/* clang-format off */
#define ROUTE(path, ...) {path, (const struct field_rule[]){__VA_ARGS__, {0}}}

/* A row is: name, one of these, help, and then any of .otherwise (the default), .required and
 * .takes_scalars. A row that is added to a released route has LATER. */
#define LATER .added_later = true
#define NUMBER(...) RULE_NUMBER, __VA_ARGS__, NULL
#define FLAG RULE_NUMBER, RANGE_FLAG, NULL
#define SIGNED RULE_SIGNED, {0}, NULL
#define TEXT(min, max) RULE_TEXT, {QUANTITY_COUNT, min, max}, NULL
#define ANY_TEXT TEXT(0, UINT64_MAX)
#define LIST(min, max) RULE_LIST, {QUANTITY_COUNT, min, max}, NULL
#define CHOICE(...) RULE_CHOICE, {0}, (const char *const[]){__VA_ARGS__, NULL}

/* Rows that several routes have. */
#define NAME TEXT(1, CORE_NAME_MAX)
#define LOCK_ID {"lock_id", NAME, "the file in locks/", .required = true}
#define CLIENT_ID {"client_id", NAME, "the same text means the same client", .required = true}
#define LEASE_ID(needed) {"lease_id", NAME, "a lease of the cluster, which any node serves", .required = (needed), .added_later = !(needed)}
#define CLIENT_OR_LEASE {"client_id", NAME, "the same text means the same client"}, LEASE_ID(false)
#define LONG_LEASE(ms) {"ttl", NUMBER(RANGE_LONG_LEASE), "the time within which the client renews", .otherwise = (ms)}
#define SLOTS {"max", NUMBER(RANGE_SLOTS), "how many clients may have the lock at once"}
#define LEASE(ms) {"ttl", NUMBER(RANGE_LEASE), "the time within which the client renews", .otherwise = (ms)}
#define TIMEOUT(ms) {"timeout", NUMBER(RANGE_WAIT), "how long the request waits", .otherwise = (ms)}
#define NOTICE {"notice", FLAG, "let renewals answer 'revoked' before a loss"}
#define ENCODING_ROW "encoding", CHOICE("text", "base64"), "base64 is for bytes that are no text"
#define ENCODING {ENCODING_ROW}
#define QUEUE {"queue_name", NAME, "the file in queues/", .required = true}
#define MESSAGE_ID(needed) {"id", NUMBER(RANGE_ID), "the id of a message", .required = (needed)}
#define MESSAGE_IDS {"ids", LIST(1, CORE_MOVE_MAX), "several ids in the place of 'id'"}
#define RECEIPT {"deliveries", NUMBER(RANGE_ID), "as the pop has answered"}, \
	{"held_at", NUMBER(RANGE_ID), "likewise: the node that has the delivery", LATER}, LEASE_ID(false)
#define REASON {"reason", ANY_TEXT, "why the job has failed; its first 320 bytes are kept"}, \
	{"output", ANY_TEXT, "what the job has written; its last 4 KiB are kept"}
#define WORKER \
	{"worker", ANY_TEXT, "the program, for reports"}, \
	{"worker_pid", NUMBER(RANGE_COUNT(UINT32_MAX)), "its process id"}, \
	{"worker_host", ANY_TEXT, "its machine"}
#define KEY(needed) {"key", TEXT(1, KEY_MAX), "a path below cache/", .required = (needed)}
#define VALUE {"value", ANY_TEXT, "the new content", .required = true}
#define WATCH \
	{"not_version", NUMBER(RANGE_ID), "wait for another version than this; 0: for any"}, \
	TIMEOUT(MINUTE_MS)
#define WRITE \
	{"version", NUMBER(RANGE_ID), "change only this version; 0: only a value that does not exist"}, \
	{"mode", ANY_TEXT, "the permissions of the value, such as \"0640\""}, \
	{"dir_mode", ANY_TEXT, "the permissions of new directories, such as \"1777\""}
#define CHANGE \
	WRITE, \
	{"ttl", NUMBER(RANGE_VALUE_TTL), "the time without a change that removes the value; 0: none"}, \
	{"sync", FLAG, "answer when the value is on the disks of a majority", .otherwise = true}
#define SETTING(id, bit, name, type, member, range, otherwise, format, fields, help) \
	{name, RULE_NUMBER, range, NULL, help, .added_later = (bit) > CORE_QUEUE_SET_FREES_KEYS},

const struct route_fields route_fields[] = {
	ROUTE("/lock/acquire", LOCK_ID, CLIENT_OR_LEASE,
		{"type", CHOICE("exclusive", "shared"), "whether other clients may share the lock"},
		SLOTS, TIMEOUT(0), LONG_LEASE(0),
		{"keep_place", FLAG, "the lease goes on waiting when the request has ended", LATER},
		NOTICE,
		{"message", ANY_TEXT, "why the client wants the lock; its first 200 bytes are kept", LATER, .takes_scalars = true}),
	ROUTE("/lock/renew", CLIENT_OR_LEASE, LONG_LEASE(0)),
	ROUTE("/lock/release", LOCK_ID, CLIENT_OR_LEASE, SLOTS,
		{"if_token", NUMBER(RANGE_TOKEN), "release only the grant with this token", LATER},
		{"if_waiting", FLAG, "only leave the wait queue, and release no grant", LATER}),
	ROUTE("/lock/break", LOCK_ID,
		{"token", NUMBER(RANGE_TOKEN), "the largest token of the holders that lose the lock"}),
	ROUTE("/lock/read", LOCK_ID),
	ROUTE("/lock/write", LOCK_ID, CLIENT_OR_LEASE, VALUE, ENCODING),
	ROUTE("/lease/end", LEASE_ID(true),
		{"if_serial", NUMBER(RANGE_ID), "end only the lease with this serial"}),
	ROUTE("/queue/push", QUEUE,
		{"message", ANY_TEXT, "the message"},
		{"messages", LIST(0, FIELDS_LISTED_MAX), "several strings in the place of 'message'"},
		ENCODING,
		{"id", TEXT(1, UINT64_MAX), "lets the node recognise a repeated push"},
		{"delay", NUMBER(RANGE_SECONDS), "the time until the messages join the queue"},
		{"at", NUMBER(RANGE_AT), "when the messages join the queue"},
		{"unique", TEXT(1, CORE_KEY_MAX), "add nothing while a message has this key"}),
	ROUTE("/queue/pop",
		{"queue_name", NAME, "the file in queues/"},
		{"queue_names", LIST(1, CHOICE_QUEUES_MAX), "several names in the place of 'queue_name'"},
		{"count", NUMBER({QUANTITY_COUNT, 0, CORE_MOVE_MAX}), "take up to so many, as a list"},
		TIMEOUT(0), LEASE_ID(false), LEASE(API_TTL_DEFAULT_MS), ENCODING, NOTICE,
		{"tentative", FLAG, "count no failure before the first renewal"},
		{"delayed", FLAG, "count the messages that wait for their retry"},
		WORKER),
	ROUTE("/queue/ack", QUEUE, MESSAGE_ID(false), MESSAGE_IDS, RECEIPT,
		{"result", ANY_TEXT, "what the job has returned; its first 960 KiB are kept", LATER, .takes_scalars = true},
		{ENCODING_ROW, LATER},
		{"result_cut", FLAG, "'result' is only the beginning", LATER}),
	ROUTE("/queue/bury", QUEUE, MESSAGE_ID(true), RECEIPT, REASON),
	ROUTE("/queue/nack", QUEUE, MESSAGE_ID(true), RECEIPT, REASON,
		{"delay", NUMBER(RANGE_SECONDS), "the time until the next delivery"},
		{"failed", FLAG, "count a failure", .otherwise = true},
		{"spare", CHOICE("never", "auto", "always"), "auto: retry elsewhere; always: also from the end of the queue"}),
	ROUTE("/queue/renew", QUEUE, MESSAGE_ID(true), RECEIPT, LEASE(0), WORKER),
	ROUTE("/queue/peek", QUEUE,
		{"after", NUMBER(RANGE_ID), "begin behind the message with this id"},
		{"count", NUMBER(RANGE_PEEK_COUNT), "list up to so many", .otherwise = PEEK_COUNT_DEFAULT},
		ENCODING,
		{"delayed", FLAG, "list the delayed messages instead, the next one first"}),
	ROUTE("/queue/remove", QUEUE, MESSAGE_ID(false), MESSAGE_IDS),
	ROUTE("/queue/requeue", QUEUE, MESSAGE_ID(false), MESSAGE_IDS),
	ROUTE("/queue/wait", QUEUE, TIMEOUT(0),
		{"first_id", NUMBER(RANGE_ID), "wait only for this message"},
		{"last_id", NUMBER(RANGE_ID), "and for those up to this one, of the same push"}),
	ROUTE("/queue/results", QUEUE, TIMEOUT(0), ENCODING,
		{"first_id", NUMBER(RANGE_ID), "the first job", .required = true},
		{"last_id", NUMBER(RANGE_ID), "the last job, of the same push"}),
	ROUTE("/queue/finished", QUEUE,
		{"count", NUMBER(RANGE_FINISHED_COUNT), "list up to so many", .otherwise = PEEK_COUNT_DEFAULT}),
	ROUTE("/queue/show", QUEUE, MESSAGE_ID(true), ENCODING),
	ROUTE("/queue/purge", QUEUE,
		{"only", CHOICE("pending", "dead", "delayed"), "which messages; pending: all but the dead"}),
	ROUTE("/queue/delete", QUEUE),
	ROUTE("/queue/skip", QUEUE),
	ROUTE("/queue/workers", QUEUE),
	ROUTE("/writable", {"queue_name", NAME, "the file in queues/"},
		{"lock_id", NAME, "the file in locks/, in the place of 'queue_name'"}),
	ROUTE("/queue/set", QUEUE_SETTINGS(SETTING) QUEUE),
	ROUTE("/cache/read", KEY(true), ENCODING, WATCH,
		{"follow", FLAG, "follow symbolic links"}),
	ROUTE("/cache/list", KEY(false),
		{"recursive", FLAG, "list the directories below too"},
		{"details", FLAG, "add the size and the attributes of each entry", LATER},
		{"cursor", ANY_TEXT, "list what follows the answer with this cursor; empty: all"},
		WATCH),
	ROUTE("/cache/write", KEY(true), VALUE, ENCODING, CHANGE,
		{"after", NUMBER(RANGE_ID), "a version: follow all later writes of this node", LATER}),
	ROUTE("/cache/add", KEY(true),
		{"by", SIGNED, "the number to add", .otherwise = 1},
		CHANGE),
	ROUTE("/cache/remove", KEY(true), {"version", NUMBER(RANGE_ID), "remove only this version"}),
	ROUTE("/cache/hold", KEY(true), CLIENT_OR_LEASE,
		{"value", TEXT(1, UINT64_MAX), "the content, of at most 16 KiB", .required = true},
		ENCODING, WRITE, LONG_LEASE(MINUTE_MS / 2),
		{"standby", FLAG, "keep the value for this lease when a later holder ends", LATER}),
	ROUTE("/cache/renew", KEY(true), CLIENT_OR_LEASE, LONG_LEASE(MINUTE_MS / 2)),
	ROUTE("/cache/release", KEY(true), CLIENT_OR_LEASE),
	ROUTE("/members",
		{"op", CHOICE("add", "promote", "demote", "remove"), "the change", .required = true},
		{"addr", ANY_TEXT, "HOST:PORT of the node to add"},
		{"id", NUMBER(RANGE_ID), "the number of the node to change"}),
	ROUTE("/log/level", {"level", ANY_TEXT, "error, warn, info or debug; without it nothing changes"}),
	ROUTE("/token/create",
		{"name", ANY_TEXT, "the name of the token"},
		{"ttl", NUMBER(RANGE_TOKEN_TTL), "the time until the token expires"},
		{"allow", LIST(1, RIGHTS_RULES_MAX), "rules such as \"take:queues/ci-\""},
		{"max_ttl", NUMBER(RANGE_MAX_TTL), "the longest --ttl of its clients"},
		{"quota", NUMBER({QUANTITY_COUNT, 1, JSON_WHOLE_MAX}), "a limit of the store in bytes"}),
	ROUTE("/token/revoke",
		{"name", ANY_TEXT, "the name of the token", .required = true}),
	{0},
};
/* clang-format on */

const struct field_rule *route_fields_of(const char *path)
{
	const struct route_fields *route = route_fields;

	while (route->path != NULL && strcmp(route->path, path) != 0) {
		route++;
	}
	return route->rules;
}

bool route_fields_have_list(const char *name)
{
	for (const struct route_fields *route = route_fields; route->path != NULL; route++) {
		for (const struct field_rule *rule = route->rules; rule->name != NULL; rule++) {
			if (rule->kind == RULE_LIST && strcmp(rule->name, name) == 0) {
				return true;
			}
		}
	}
	return false;
}
