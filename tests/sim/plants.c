/*
 * plants.c - the list of planted bugs: see plants.h. It is empty without COORDFS_PLANT.
 *
 * Some safeguards of the core back each other up, so removing only one of them has no visible
 * effect:
 *   - DUPLICATE_APPLIED: the leader lets no duplicate into the log, so this bug is planted together
 *     with a leader that does.
 *   - CONFIG_EARLY: a leader makes no change before it is ready, so this bug is planted together
 *     with CONFIG_UNREADY.
 *   - EXTEND_EXPIRING is not in the list. A leader proposes a session's end only after a silence
 *     longer than any lease that it or an earlier leader has granted. A node whose lease has run
 *     out has forgotten the session, so a late answer extends nothing.
 */
#include "tests/sim/plants.h"

#include "core/plant.h"
#include "core/raft/plant.h"
#include "core/state/plant.h"

#ifdef COORDFS_PLANT

#define BIT(bug) (UINT64_C(1) << (bug))

unsigned coordfs_planted;
unsigned coordfs_planted_state;
uint64_t coordfs_planted_node;

static const struct sim_plant plants[] = {
	{"commit-old-term", BIT(PLANT_COMMIT_OLD_TERM), 0, 0, BIAS_SHORT_LEADERS, 4000, 894},
	{"vote-not-persisted", BIT(PLANT_VOTE_NOT_PERSISTED), 0, 0, BIAS_NONE, 100},
	{"ack-before-durable", BIT(PLANT_ACK_BEFORE_DURABLE), 0, 0, BIAS_NONE, 100},
	{"leader-counts-unsynced", BIT(PLANT_LEADER_COUNTS_UNSYNCED), 0, 0, BIAS_NONE, 1000, 2},
	{"ack-beyond-match", BIT(PLANT_ACK_BEYOND_MATCH), 0, 0, BIAS_NONE, 500, 9},
	{"no-read-round", BIT(PLANT_NO_READ_ROUND), 0, 0, BIAS_LEASES, 1000},
	{"config-not-undone", BIT(PLANT_CONFIG_NOT_UNDONE), 0, 0, BIAS_NONE, 1000, 999},
	{"double-vote", BIT(PLANT_DOUBLE_VOTE), 0, 0, BIAS_NONE, 500},
	{"no-pump-on-cancel", 0, BIT(PLANT_STATE_NO_PUMP_ON_CANCEL), 0, BIAS_NONE, 100, 10},
	{"token-reuse", 0, BIT(PLANT_STATE_TOKEN_REUSE), 0, BIAS_NONE, 100, 2},
	{"duplicate-applied", 0, BIT(PLANT_STATE_DUPLICATE_APPLIED), BIT(PLANT_RESEND_UNDEDUPED),
		BIAS_NONE, 500},
	{"split-loses-tail", 0, BIT(PLANT_STATE_SPLIT_LOSES_TAIL), 0, BIAS_NONE, 100, 3},
	{"join-takes-others", 0, BIT(PLANT_STATE_JOIN_TAKES_OTHERS), 0, BIAS_NONE, 100, 2},
	{"cancel-drops-grant", 0, BIT(PLANT_STATE_CANCEL_DROPS_GRANT), 0, BIAS_NONE, 100, 4},
	{"flock-ignores-ranges", 0, BIT(PLANT_STATE_FLOCK_IGNORES_RANGES), 0, BIAS_NONE, 100, 2},
	{"no-pump-on-downgrade", 0, BIT(PLANT_STATE_NO_PUMP_ON_DOWNGRADE), 0, BIAS_NONE, 100, 4},
	{"ring-unseen", 0, BIT(PLANT_STATE_RING_UNSEEN), 0, BIAS_NONE, 100},
	{"threads-accused", 0, BIT(PLANT_STATE_THREADS_ACCUSED), 0, BIAS_NONE, 100, 4},
	{"waits-not-looked-at", 0, 0, BIT(PLANT_WAITS_NOT_LOOKED_AT), BIAS_NONE, 200, 5},
	{"broken-untold", 0, BIT(PLANT_STATE_BROKEN_UNTOLD), 0, BIAS_NONE, 200, 4},
	{"resume-drops-names", 0, BIT(PLANT_STATE_RESUME_DROPS_NAMES), 0, BIAS_NONE, 200, 246},
	{"unacknowledged-create-stays", 0, BIT(PLANT_STATE_CREATE_STAYS), 0, BIAS_NONE, 200, 224},
	{"lease-from-receive", 0, 0, BIT(PLANT_LEASE_FROM_RECEIVE), BIAS_LEASES, 1000, 38},
	{"lease-no-round", 0, 0, BIT(PLANT_LEASE_NO_ROUND), BIAS_LEASES, 1000},
	{"expire-early", 0, 0, BIT(PLANT_EXPIRE_EARLY), BIAS_NONE, 500},
	{"no-failstop", 0, 0, BIT(PLANT_NO_FAILSTOP), BIAS_NONE, 500, 16},
	{"config-early", BIT(PLANT_CONFIG_EARLY), 0, BIT(PLANT_CONFIG_UNREADY), BIAS_MEMBERS, 50},
	{"read-takes-round", BIT(PLANT_READ_TAKES_ROUND), 0, 0, BIAS_NONE, 50},
	{"snapshot-config", 0, 0, BIT(PLANT_SNAPSHOT_CONFIG), BIAS_MEMBERS, 50},
	{"handoff-past-given-up", 0, 0, BIT(PLANT_HANDOFF_PAST_GIVEN_UP), BIAS_SLOTS, 50},
	{"handoff-overtakes", 0, 0, BIT(PLANT_HANDOFF_OVERTAKES), BIAS_SLOTS, 50},
	{"resume-unwarned", 0, 0, BIT(PLANT_RESUME_UNWARNED), BIAS_NONE, 100, 10},
	{"guard-late", 0, 0, BIT(PLANT_GUARD_LATE), BIAS_NONE, 300, 146},
	{"holders-not-kept", 0, 0, BIT(PLANT_HOLDERS_NOT_KEPT), BIAS_TAKEOVERS, 200},
	{"releases-not-kept", 0, 0, BIT(PLANT_RELEASES_NOT_KEPT), BIAS_TAKEOVERS, 2000, 507},
	{"dead-mount-ignored", 0, 0, BIT(PLANT_DEAD_MOUNT_IGNORED), BIAS_TAKEOVERS, 100, 16},
	{"inherited-pages-stay", 0, 0, BIT(PLANT_INHERITED_PAGES_STAY), BIAS_TAKEOVERS, 100, 26},
	{"takeover-renews-lease", 0, 0, BIT(PLANT_TAKEOVER_RENEWS_LEASE), BIAS_TAKEOVERS, 50},
	{"break-while-down", 0, 0, BIT(PLANT_BREAK_WHILE_DOWN), BIAS_TAKEOVERS, 50},
	{"timeout-keeps-range", 0, 0, BIT(PLANT_TIMEOUT_KEEPS_RANGE), BIAS_TIMEOUTS, 100, 11},
	{"give-up-forgets-grant", 0, 0, BIT(PLANT_GIVE_UP_FORGETS_GRANT), BIAS_NONE, 500, 28},
	{"no-dead-letters", 0, BIT(PLANT_STATE_NO_DEAD_LETTERS), 0, BIAS_QUEUES, 100, 12},
	{"queue-push-twice", 0, 0, BIT(PLANT_QUEUE_PUSH_TWICE), BIAS_QUEUES, 200, 6},
	{"queue-serve-early", 0, 0, BIT(PLANT_QUEUE_SERVE_EARLY), BIAS_QUEUES, 200, 3},
	{"queue-no-barrier", 0, 0, BIT(PLANT_QUEUE_NO_BARRIER), BIAS_QUEUES, 500, 109},
	{"queue-ending-unlisted", 0, 0, BIT(PLANT_QUEUE_ENDING_UNLISTED), BIAS_QUEUES, 500, 2},
	{"queue-old-view", 0, 0, BIT(PLANT_QUEUE_OLD_VIEW), BIAS_QUEUES, 500, 359},
	{"queue-pass-ahead", 0, 0, BIT(PLANT_QUEUE_PASS_AHEAD), BIAS_QUEUES, 200, 2},
	{"queue-no-doubt", 0, 0, BIT(PLANT_QUEUE_NO_DOUBT), BIAS_QUEUES, 500, 103},
	{"queue-empty-unasked", 0, 0, BIT(PLANT_QUEUE_EMPTY_UNASKED), BIAS_QUEUES, 60, 156},
	{"queue-due-early", 0, 0, BIT(PLANT_QUEUE_DUE_EARLY), BIAS_QUEUES, 200},
	{"queue-due-never", 0, 0, BIT(PLANT_QUEUE_DUE_NEVER), BIAS_QUEUES, 200},
	{"queue-pause-ignored", 0, 0, BIT(PLANT_QUEUE_PAUSE_IGNORED), BIAS_QUEUES, 200},
	{"key-not-delayed", 0, BIT(PLANT_STATE_KEY_NOT_DELAYED), 0, BIAS_QUEUES, 200},
	{"key-stays-behind", 0, BIT(PLANT_STATE_KEY_STAYS_BEHIND), 0, BIAS_QUEUES, 200},
	{"store-unwaited", 0, 0, BIT(PLANT_STORE_UNWAITED), BIAS_STORE, 100},
	{"store-given-up", 0, 0, BIT(PLANT_STORE_GIVEN_UP), BIAS_STORE, 200, 3},
	{"store-swept-early", 0, 0, BIT(PLANT_STORE_SWEPT_EARLY), BIAS_STORE, 200},
	{"store-unwaited-value", 0, 0, BIT(PLANT_STORE_UNWAITED), BIAS_STORED_VALUES, 100, 2},
	{"store-swept-early-value", 0, 0, BIT(PLANT_STORE_SWEPT_EARLY), BIAS_STORED_VALUES, 500},
	{"cache-no-barrier", 0, 0, BIT(PLANT_CACHE_NO_BARRIER), BIAS_VALUES, 200},
	{"cache-kernel-untold", 0, 0, BIT(PLANT_CACHE_KERNEL_UNTOLD), BIAS_VALUES, 200},
	{"cache-two-writers", 0, 0, BIT(PLANT_CACHE_TWO_WRITERS), BIAS_VALUES, 200},
	{"cache-serve-early", 0, 0, BIT(PLANT_CACHE_SERVE_EARLY), BIAS_VALUES, 200},
	{"cache-unbounded", 0, 0, BIT(PLANT_CACHE_UNBOUNDED), BIAS_VALUES, 500, 15},
	{"cache-copy-forgotten", 0, 0, BIT(PLANT_CACHE_COPY_FORGOTTEN), BIAS_VALUES, 500, 3},
	{"cache-told-unwritten", 0, 0, BIT(PLANT_CACHE_TOLD_UNWRITTEN), BIAS_VALUES, 500, 61},
	{"cache-old-value", 0, BIT(PLANT_STATE_OLD_VALUE), 0, BIAS_VALUES, 500, 5},
	{"cache-outlives", 0, 0, BIT(PLANT_CACHE_OUTLIVES), BIAS_VALUES, 200, 12},
	{"client-feed-gaps", 0, BIT(PLANT_STATE_FEED_GAPS), 0, BIAS_NONE, 100, 0, true},
	{"client-misses-break", 0, 0, BIT(PLANT_CLIENT_MISSES_BREAK), BIAS_NONE, 100, 0, true},
	{"client-stale-counts", 0, 0, BIT(PLANT_CLIENT_STALE_COUNTS), BIAS_QUEUES, 100, 0, true},
	{"client-stale-snapshot", 0, 0, BIT(PLANT_CLIENT_STALE_SNAPSHOT), BIAS_QUEUES, 100, 0,
		true},
	{"client-not-forwarded", 0, 0, BIT(PLANT_CLIENT_NOT_FORWARDED), BIAS_VALUES, 100, 0, true},
	{"client-queue-unsaid", 0, 0, BIT(PLANT_CLIENT_QUEUE_UNSAID), BIAS_QUEUES, 100, 0, true},
	{"client-line-unsaid", 0, 0, BIT(PLANT_CLIENT_LINE_UNSAID), BIAS_VALUES, 100, 0, true},
	{"client-lease-from-link", 0, 0, BIT(PLANT_CLIENT_LEASE_FROM_LINK), BIAS_VALUES, 100, 0,
		true},
	{"chunk-file-removed-early", 0, BIT(PLANT_STATE_FILE_REMOVED_EARLY), 0, BIAS_QUEUES, 100, 0,
		false, true},
	{"changed-chunk-dropped", 0, BIT(PLANT_STATE_CHANGED_CHUNK_DROPPED), 0, BIAS_QUEUES, 100, 0,
		false, true},
	{"snapshot-before-chunks", 0, 0, BIT(PLANT_SNAPSHOT_BEFORE_CHUNKS), BIAS_QUEUES, 100, 0,
		false, true},
	{"cancel-forgotten", 0, 0, BIT(PLANT_CANCEL_FORGOTTEN), BIAS_NONE, 100, 2},
	{"grant-delegated", 0, BIT(PLANT_STATE_GRANT_DELEGATED), 0, BIAS_NONE, 100, 3},
	{"grant-after-return", 0, 0, BIT(PLANT_GRANT_AFTER_RETURN), BIAS_NONE, 100},
	{"return-forgets", 0, 0, BIT(PLANT_RETURN_FORGETS), BIAS_NONE, 500, 7},
	{"handoff-to-another", 0, 0, BIT(PLANT_HANDOFF_TO_ANOTHER), BIAS_HANDOVERS, 300, 169},
	{"delegations-outlive", 0, 0, BIT(PLANT_DELEGATIONS_OUTLIVE), BIAS_NONE, 500, 6},
};

const struct sim_plant *plant_list(size_t *ret_n)
{
	*ret_n = ARRAY_SIZE(plants);
	return plants;
}

void plant_switch_on(const struct sim_plant *p)
{
	if (p != NULL) {
		coordfs_planted = p->raft;
		coordfs_planted_state = p->state;
		coordfs_planted_node = p->node;
	}
}

#else

const struct sim_plant *plant_list(size_t *ret_n)
{
	*ret_n = 0;
	return NULL;
}

void plant_switch_on(const struct sim_plant *p)
{
	ASSERT(p == NULL);
}

#endif

const struct sim_plant *plant_find(const char *name)
{
	size_t n;
	const struct sim_plant *list = plant_list(&n);

	for (size_t i = 0; i < n; i++) {
		if (strcmp(list[i].name, name) == 0) {
			return &list[i];
		}
	}
	return NULL;
}
