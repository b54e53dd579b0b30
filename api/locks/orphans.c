/*
 * orphans.c - claims that clients have made through the predecessor.
 *
 * The log keeps only a hash and the beginning of a client's name, so a claim is an orphan until its
 * client sends a request. The journal (leases.h) says whether the client has heard of the grant.
 *
 *   claim                     after a restart                     after a kill
 *   the client has heard      stays for the client's ttl          the same
 *   it has not, or it waits   stays for RETURN_MS, for the        is released: the client's
 *                             request to be made again            connection has ended
 */
#include <utlist.h>

#include "api/locks/hold.h"

/* Only clients with TLS need this time: the requests of all others come with the takeover. */
#define RETURN_MS 2000u

struct api_orphan {
	struct api *api;        /* borrowed */
	struct api_orphans *of; /* borrowed: valid while its list has members */
	uint64_t owner;
	struct api_user user;
	uint64_t ttl_ms;
	bool notice;
	bool waits; /* as far as its client knows */
	struct due lease;
	struct api_orphan *prev, *next; /* of->list */
	uint8_t name_len;
	char name[CORE_NAME_MAX];
};

/* The orphans of all clients whose names begin alike. */
struct api_orphans {
	char beginning[CORE_COMMAND_MAX];
	struct api_orphan *list; /* owned; utlist */
	UT_hash_handle hh;       /* api->orphans */
};

static struct core_name name_of(const struct api_orphan *o)
{
	return (struct core_name){o->name, o->name_len};
}

/* `beginning` has CORE_COMMAND_MAX bytes. NULL: there are no orphans with this beginning. */
static struct api_orphans *orphans_find(const struct api *a, const char *beginning)
{
	return TABLE_FIND_BYTES(hh, a->orphans, beginning, CORE_COMMAND_MAX);
}

static void orphan_add(struct api_orphan *o, const char *beginning)
{
	struct api_orphans *of = orphans_find(o->api, beginning);

	if (of == NULL) {
		of = xcalloc(1, sizeof *of);
		memcpy(of->beginning, beginning, sizeof of->beginning);
		HASH_ADD(hh, o->api->orphans, beginning, sizeof of->beginning, of);
	}
	o->of = of;
	DL_APPEND(of->list, o);
}

static void orphan_free(struct api_orphan *o)
{
	struct api_orphans *of = o->of;

	due_clear(&o->api->dues, &o->lease);
	DL_DELETE(of->list, o);
	if (of->list == NULL) {
		TABLE_DROP(o->api->orphans, of);
	}
	free(o);
}

/* Orphans that may belong to the client; NULL: none. */
static struct api_orphan *orphans_like(const struct api *a, struct core_name client)
{
	struct core_task task = {0};
	const struct api_orphans *of;

	hold_name_task(&task, client);
	of = orphans_find(a, task.command);
	return of == NULL ? NULL : of->list;
}

static void on_orphan_over(struct due *d)
{
	struct api_orphan *o = CONTAINER_OF(d, struct api_orphan, lease);

	o->api->o.begin(o->api->o.ctx);
	core_unlock_leased(o->api->o.core, name_of(o), o->owner);
	leases_remove(o->api->leases, o->owner);
	orphan_free(o);
}

/* --- adoption -------------------------------------------------------------------------- */

struct adoption {
	struct api *api;
	bool complete;   /* api->leases has all locks of which clients have heard */
	bool keep_waits; /* the predecessor has handed over, and no request has come since */
};

static bool adopt_lock(void *arg, const struct core_leased_lock *lock)
{
	const struct adoption *ad = arg;
	struct api *a = ad->api;
	struct lease_record record = {
		lock->lease_ms, lock->uid, lock->uid == API_NOBODY, BEARER_UNKNOWN};
	bool heard =
		lock->granted && (leases_get(a->leases, lock->owner, &record) || !ad->complete);
	struct api_orphan *o;

	if (!heard && !ad->keep_waits) {
		/* This does nothing if the claim is that of a request to this process. */
		core_unlock_leased(a->o.core, lock->name, lock->owner);
		return true;
	}
	o = xcalloc(1, sizeof *o);
	o->api = a;
	o->owner = lock->owner;
	o->user = (struct api_user){
		record.uid, .anonymous = record.anonymous, .bearer = record.bearer};
	o->ttl_ms = record.ttl_ms;
	o->notice = lock->notice;
	o->waits = !heard;
	o->name_len = (uint8_t)lock->name.len;
	memcpy(o->name, lock->name.bytes, lock->name.len);
	orphan_add(o, lock->client);
	due_set(&a->dues, &o->lease, heard ? o->ttl_ms : RETURN_MS, on_orphan_over);
	if (heard) {
		leases_put(a->leases, o->owner, &record);
		api_promise(a, api_notice_ms(a, o->ttl_ms)); /* as the predecessor may have */
	}
	return true;
}

static void return_locks(struct api *a, struct core_name client)
{
	struct api_orphan *o, *next;

	DL_FOREACH_SAFE (orphans_like(a, client), o, next) {
		if (o->waits || hold_owner(client, name_of(o)) != o->owner) {
			continue;
		}
		if (hold_find(client_find(a, client), name_of(o)) == NULL) {
			struct hold *h = hold_get(a, client, name_of(o));

			h->notice = o->notice;
			h->recorded = true;
			client_set(h->client, o->user, o->ttl_ms);
		}
		orphan_free(o);
	}
}

static void adopt(struct api *a, bool keep_waits)
{
	struct adoption ad = {.api = a, .keep_waits = keep_waits};
	const struct core_health health = api_health(a);
	struct api_client *c, *next;

	if (!health.session) {
		return;
	}
	if (!a->adopted) {
		a->adopted = true;
		ad.complete = leases_are_complete(a->leases, health.predecessor);
		core_locks_leased(a->o.core, adopt_lock, &ad);
		leases_sweep(a->leases);
		a->wants_review = true;
		/* Some have asked before there was a session, and a request that waits keeps the
		 * lease. */
		HASH_ITER (hh, a->clients, c, next) {
			return_locks(a, (struct core_name){c->id, c->id_len});
		}
	}
	leases_set_incarnation(a->leases, health.incarnation);
}

void orphans_adopt(struct api *a)
{
	adopt(a, false);
}

void api_locks_open(struct api *a)
{
	a->leases = leases_open(a->o.dir, &a->o.journal);
	adopt(a, a->o.inherited != NULL);
}

/* --- requests of their clients --------------------------------------------------------- */

bool orphans_allow(
	struct api *a, struct core_name client, struct api_user user, const struct rights *rights)
{
	const struct api_orphan *o;
	struct access need;

	DL_FOREACH (orphans_like(a, client), o) {
		/* The log does not tell an anonymous client from the user nobody. */
		const bool is_own =
			(o->waits && user.uid == o->user.uid) || api_acts_for(a, user, o->user);

		if (!(is_own && rights_allow(rights, access_set(&need, hold_verb(a, o->owner),
							     FOLDER_LOCKS, name_of(o)))) &&
			hold_owner(client, name_of(o)) == o->owner) {
			return false;
		}
	}
	return true;
}

void orphans_claim(struct api *a, struct core_name client)
{
	orphans_adopt(a);
	return_locks(a, client);
}

static struct api_orphan *find_wait(struct api *a, struct core_name client, uint64_t owner)
{
	struct api_orphan *o = orphans_like(a, client);

	while (o != NULL && !(o->waits && o->owner == owner)) {
		o = o->next;
	}
	return o;
}

bool orphans_have_wait(struct api *a, struct core_name client, uint64_t owner)
{
	return find_wait(a, client, owner) != NULL;
}

bool orphans_take_wait(struct api *a, struct core_name client, uint64_t owner)
{
	struct api_orphan *o = find_wait(a, client, owner);

	if (o == NULL) {
		return false;
	}
	orphan_free(o);
	return true;
}

bool orphans_delay_stop(const struct api *a, bool promised)
{
	const struct api_orphan *o;

	for (const struct api_orphans *of = a->orphans; of != NULL; of = of->hh.next) {
		DL_FOREACH (of->list, o) {
			if ((o->notice || promised) && !o->waits) {
				return true;
			}
		}
	}
	return false;
}

void orphans_review(struct api *a)
{
	struct api_orphan *o;

	for (const struct api_orphans *of = a->orphans; of != NULL; of = of->hh.next) {
		DL_FOREACH (of->list, o) {
			if (!api_lease_is_allowed(a, o->user.bearer, hold_verb(a, o->owner),
				    FOLDER_LOCKS, name_of(o))) {
				due_set(&a->dues, &o->lease, 0, on_orphan_over);
			}
		}
	}
}

void orphans_close(struct api *a)
{
	while (a->orphans != NULL) {
		orphan_free(a->orphans->list);
	}
}
