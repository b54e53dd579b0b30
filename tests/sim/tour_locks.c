/*
 * tour_locks.c - the tours of a lock by name, and of locks whose holders get notice.
 */
#include "tests/sim/tours.h"

#include <stdio.h>

#include "core/json.h"

#define OWNER_UID 7u
#define OTHER_UID 8u
#define LEASE_MS 3000u

static struct core_lock_info info_of(const struct tour *t, struct core_name name)
{
	struct core_lock_info info;

	TOUR_CHECK(t, core_lock_info(t->core, name, &info));
	return info;
}

static void await_no_lock(struct tour *t)
{
	struct core_lock_info info;

	tour_await(t, !core_lock_info(t->core, t->name, &info));
}

/* --- a lock by name --------------------------------------------------------------------------- */

static struct core_name second_name(const struct tour *t)
{
	return (struct core_name){t->second, strlen(t->second)};
}

static void take(struct tour *t)
{
	(void)snprintf(t->second, sizeof t->second, "%s-link", t->text);
	t->op = core_name_take(
		t->core, &(struct core_name_request){.name = t->name}, tour_answered, t);
}

static void link_lock(struct tour *t)
{
	core_name_acknowledge(t->core, t->op);
	(void)core_name_link(
		t->core, &(struct core_link_request){t->name, second_name(t)}, tour_answered, t);
}

static void drop_first(struct tour *t)
{
	const struct core_lock_info first = info_of(t, t->name);
	const struct core_lock_info second = info_of(t, second_name(t));
	struct core_usage usage;
	struct core_name name;

	TOUR_CHECK(t, first.here && second.here && second.token == t->result);
	TOUR_CHECK(t, first.links == 2 && first.file != 0 && first.file == second.file);
	for (uint64_t cursor = 0; core_lock_next(t->core, &cursor, &name);) {
		t->calls += tour_is_named(t, name);
	}
	TOUR_CHECK(t, t->calls == 1);
	core_usage(t->core, &usage);
	TOUR_CHECK(t, usage.locks >= 2 && usage.locks <= usage.locks_max);
	(void)core_name_drop(t->core, t->name, tour_answered, t);
}

static void drop_second(struct tour *t)
{
	TOUR_CHECK(t, info_of(t, second_name(t)).links == 1);
	(void)core_name_drop(t->core, second_name(t), tour_answered, t);
}

static void make_permanent(struct tour *t)
{
	(void)core_lock_set_attr(t->core, t->name, CORE_SET_MODE,
		&(struct core_attr){.mode = 0640, .uid = OWNER_UID}, OWNER_UID, tour_answered, t);
}

static void remove_as(struct tour *t, uint32_t uid)
{
	const struct core_lock_info info = info_of(t, t->name);

	TOUR_CHECK(t, info.permanent && info.mode == CORE_FREE && info.attr.mode == 0640);
	(void)core_lock_remove(t->core, t->name, uid, tour_answered, t);
}

static void remove_as_other(struct tour *t)
{
	remove_as(t, OTHER_UID);
}

static void remove_as_owner(struct tour *t)
{
	remove_as(t, OWNER_UID);
}

const struct tour_kind tour_of_names = {
	"names", (const struct tour_step[]){{take}, {link_lock}, {drop_first}, {drop_second},
			 {make_permanent}, {remove_as_other, ST_DENIED}, {remove_as_owner},
			 {await_no_lock}, {NULL}}};

/* --- a lock of an HTTP client on one node ----------------------------------------------------- */

static void lock_for_client(struct tour *t)
{
	t->owner = UINT64_C(1) << 32 | t->serial; /* the lock outlives the numbers of a process */
	(void)core_lock(t->core,
		&(struct core_lock_request){.name = t->name,
			.owner = core_flock_owner(t->owner),
			.lease_ms = LEASE_MS,
			.client = t->name,
			.notice = true},
		tour_answered, t);
}

static bool count_leased(void *tour, const struct core_leased_lock *lock)
{
	struct tour *t = tour;

	if (tour_is_named(t, lock->name)) {
		TOUR_CHECK(t, lock->owner == t->owner && lock->granted && lock->notice);
		TOUR_CHECK(t, lock->lease_ms == LEASE_MS && strcmp(lock->client, t->text) == 0);
		t->calls++;
	}
	return true;
}

static void check_held(struct tour *t)
{
	uint64_t left_ms;

	t->token = t->result;
	core_locks_leased(t->core, count_leased, t);
	TOUR_CHECK(t, t->calls == 1);
	TOUR_CHECK(t, !core_lock_wanted(t->core, t->name, core_flock_owner(t->owner)));
	TOUR_CHECK(t, !core_lock_is_revoked(t->core, t->owner, &left_ms));
	TOUR_CHECK(t, core_lock_give_notice(t->core, t->name, t->token, OWNER_UID) > 0);
	tour_go_on(t);
}

static void await_notice(struct tour *t)
{
	uint64_t left_ms;

	(void)core_lock_give_notice(t->core, t->name, t->token, OWNER_UID); /* it may be over */
	tour_await(t, core_lock_is_revoked(t->core, t->owner, &left_ms));
}

static void unlock_for_client(struct tour *t)
{
	core_unlock_leased(t->core, t->name, t->owner);
	tour_go_on(t);
}

const struct tour_kind tour_of_notices = {
	"notices", (const struct tour_step[]){{lock_for_client}, {check_held}, {await_notice},
			   {unlock_for_client}, {await_no_lock}, {NULL}}};

/* --- a lock under a lease of the cluster ------------------------------------------------------ */

static void lock_under_lease(struct tour *t)
{
	(void)core_lease_lock(t->core, tour_new_lease(t),
		&(struct core_lock_request){.name = t->name, .notice = true}, tour_leased, t);
}

static void set_value(struct tour *t)
{
	t->token = t->result;
	(void)core_lease_set_value(t->core, &t->ref, t->name, t->text, t->name.len, tour_leased, t);
}

static void count_lease(void *tour, const struct core_lease *l)
{
	struct tour *t = tour;

	t->calls += l->serial == t->lease.serial;
}

/* Only the clients of rules.c have tokens that limit their leases. */
static void check_token(void *tour, uint64_t token)
{
	const struct tour *t = tour;

	TOUR_CHECK(t, token != 0 && sim_has(t->node->sim, WITH_RULES));
}

static void check_lease(struct tour *t)
{
	const struct core_lock_info info = info_of(t, t->name);
	CLEANUP(freep) char *report = core_report_leases(t->core);
	struct core_lease found;
	struct json left = {0};
	uint64_t client = SIM_IDS_MAX + 1;

	TOUR_CHECK(t, tour_is_named(t, (struct core_name){info.value, info.value_len}));
	TOUR_CHECK(t, core_lease_find(t->core, &t->ref, &found) && found.serial == t->lease.serial);
	core_leases_each(t->core, count_lease, t);
	TOUR_CHECK(t, t->calls == 1);
	core_leases_tokens(t->core, check_token, t);
	TOUR_CHECK(t, !core_client_leases_review(t->core, tour_leased));
	TOUR_CHECK(t, strstr(report, t->text) != NULL);
	core_report_left_leases(t->core, &client, 1, &left); /* a server has made this lease */
	TOUR_CHECK(t, memmem(left.text.data, left.text.len, t->text, t->name.len) == NULL);
	wire_buf_fini(&left.text);
	tour_go_on(t);
}

static void note_revoked(void *is_revoked, const struct core_lease_lock *lock)
{
	*(bool *)is_revoked = lock->revoked;
}

static void await_revoked(struct tour *t)
{
	const struct core_lease_lock lock = {t->name, t->token};
	bool is_revoked = false;

	core_lease_locks(t->core, t->lease.serial, note_revoked, &is_revoked);
	if (!is_revoked && t->serial % 2 == 0) {
		TOUR_CHECK(t, core_lease_give_notice(t->core, t->name, t->token, OWNER_UID));
	} else if (!is_revoked) {
		TOUR_CHECK(t, core_lease_warn_holder(t->core, &lock));
	}
	tour_await(t, is_revoked);
}

static void end_lease(struct tour *t)
{
	(void)core_lease_end(t->core, &t->ref, 0, tour_leased, t);
}

static void renew_ended(struct tour *t)
{
	struct core_lock_info info;

	TOUR_CHECK(t, !core_lock_info(t->core, t->name, &info));
	(void)core_lease_renew(t->core, &t->ref, false, tour_leased, t);
}

const struct tour_kind tour_of_leases = {
	"leases", (const struct tour_step[]){{lock_under_lease}, {set_value}, {check_lease},
			  {await_revoked}, {end_lease}, {renew_ended, ST_NOT_FOUND}, {NULL}}};
