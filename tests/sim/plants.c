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
	{"commit-old-term", BIT(PLANT_COMMIT_OLD_TERM), 0, 0, BIAS_SHORT_LEADERS},
	{"vote-not-persisted", BIT(PLANT_VOTE_NOT_PERSISTED), 0, 0, BIAS_PLAIN},
	{"ack-before-durable", BIT(PLANT_ACK_BEFORE_DURABLE), 0, 0, BIAS_PLAIN},
	{"leader-counts-unsynced", BIT(PLANT_LEADER_COUNTS_UNSYNCED), 0, 0, BIAS_PLAIN},
	{"ack-beyond-match", BIT(PLANT_ACK_BEYOND_MATCH), 0, 0, BIAS_PLAIN},
	{"no-read-round", BIT(PLANT_NO_READ_ROUND), 0, 0, BIAS_LEASES},
	{"config-not-undone", BIT(PLANT_CONFIG_NOT_UNDONE), 0, 0, BIAS_MEMBERS,
		.scenario = "change_undone.txt"},
	{"double-vote", BIT(PLANT_DOUBLE_VOTE), 0, 0, BIAS_PLAIN},
	{"no-pump-on-cancel", 0, BIT(PLANT_STATE_NO_PUMP_ON_CANCEL), 0, BIAS_PLAIN},
	{"token-reuse", 0, BIT(PLANT_STATE_TOKEN_REUSE), 0, BIAS_PLAIN},
	{"duplicate-applied", 0, BIT(PLANT_STATE_DUPLICATE_APPLIED), BIT(PLANT_RESEND_UNDEDUPED),
		BIAS_PLAIN},
	{"split-loses-tail", 0, BIT(PLANT_STATE_SPLIT_LOSES_TAIL), 0, BIAS_PLAIN},
	{"join-takes-others", 0, BIT(PLANT_STATE_JOIN_TAKES_OTHERS), 0, BIAS_PLAIN},
	{"cancel-drops-grant", 0, BIT(PLANT_STATE_CANCEL_DROPS_GRANT), 0, BIAS_PLAIN},
	{"flock-ignores-ranges", 0, BIT(PLANT_STATE_FLOCK_IGNORES_RANGES), 0, BIAS_PLAIN},
	{"no-pump-on-downgrade", 0, BIT(PLANT_STATE_NO_PUMP_ON_DOWNGRADE), 0, BIAS_PLAIN},
	{"ring-unseen", 0, BIT(PLANT_STATE_RING_UNSEEN), 0, BIAS_PLAIN},
	{"threads-accused", 0, BIT(PLANT_STATE_THREADS_ACCUSED), 0, BIAS_PLAIN},
	{"waits-not-looked-at", 0, 0, BIT(PLANT_WAITS_NOT_LOOKED_AT), BIAS_PLAIN},
	{"broken-unreported", 0, BIT(PLANT_STATE_BROKEN_UNREPORTED), 0, BIAS_PLAIN, WITH_MAKERS},
	{"resume-drops-names", 0, BIT(PLANT_STATE_RESUME_DROPS_NAMES), 0, BIAS_PLAIN,
		WITH_MAKERS | WITH_KILLS},
	{"unacknowledged-create-stays", 0, BIT(PLANT_STATE_CREATE_STAYS), 0, BIAS_PLAIN,
		WITH_MAKERS | WITH_KILLS},
	{"lease-from-receive", 0, 0, BIT(PLANT_LEASE_FROM_RECEIVE), BIAS_LEASES},
	{"lease-no-round", 0, 0, BIT(PLANT_LEASE_NO_ROUND), BIAS_LEASES},
	{"expire-early", 0, 0, BIT(PLANT_EXPIRE_EARLY), BIAS_PLAIN},
	{"cluster-lease-early", 0, 0, BIT(PLANT_CLUSTER_LEASE_EARLY), BIAS_PLAIN,
		WITH_CLUSTER_LEASES},
	{"no-failstop", 0, 0, BIT(PLANT_NO_FAILSTOP), BIAS_PLAIN,
		.scenario = "delegation_paused_past_the_lease.txt"},
	{"config-early", BIT(PLANT_CONFIG_EARLY), 0, BIT(PLANT_CONFIG_UNREADY), BIAS_MEMBERS},
	{"read-takes-round", BIT(PLANT_READ_TAKES_ROUND), 0, 0, BIAS_PLAIN},
	{"snapshot-config", 0, 0, BIT(PLANT_SNAPSHOT_CONFIG), BIAS_MEMBERS},
	{"one-stream-per-address", BIT(PLANT_ONE_PER_ADDRESS), 0, 0, BIAS_REPLACEMENTS},
	{"handoff-past-given-up", 0, 0, BIT(PLANT_HANDOFF_PAST_GIVEN_UP), BIAS_SLOTS},
	{"handoff-overtakes", 0, 0, BIT(PLANT_HANDOFF_OVERTAKES), BIAS_SLOTS},
	{"resume-unwarned", 0, 0, BIT(PLANT_RESUME_UNWARNED), BIAS_PLAIN, WITH_KILLS,
		.scenario = "all_restart.txt"},
	{"guard-late", 0, 0, BIT(PLANT_GUARD_LATE), BIAS_PLAIN,
		.scenario = "delegation_paused_past_the_lease.txt"},
	{"holders-not-kept", 0, 0, BIT(PLANT_HOLDERS_NOT_KEPT), BIAS_TAKEOVERS, WITH_KILLS},
	{"releases-not-kept", 0, 0, BIT(PLANT_RELEASES_NOT_KEPT), BIAS_TAKEOVERS, WITH_KILLS,
		.scenario = "takeover_after_a_handoff.txt"},
	{"dead-mount-ignored", 0, 0, BIT(PLANT_DEAD_MOUNT_IGNORED), BIAS_SESSIONS},
	{"inherited-pages-stay", 0, 0, BIT(PLANT_INHERITED_PAGES_STAY), BIAS_SESSIONS,
		WITH_TAKEOVERS},
	{"restart-leaves-pages", 0, 0, BIT(PLANT_RESTART_LEAVES_PAGES), BIAS_SESSIONS,
		WITH_TAKEOVERS},
	{"takeover-shortens-ttl", 0, 0, BIT(PLANT_TAKEOVER_SHORTENS_TTL), BIAS_TAKEOVERS,
		WITH_NEW_OPTIONS},
	{"client-uses-outlive", 0, 0, BIT(PLANT_CLIENT_USES_OUTLIVE), BIAS_SESSIONS},
	{"takeover-renews-lease", 0, 0, BIT(PLANT_TAKEOVER_RENEWS_LEASE), BIAS_TAKEOVERS},
	{"break-while-down", 0, 0, BIT(PLANT_BREAK_WHILE_DOWN), BIAS_TAKEOVERS,
		WITH_MAKERS | WITH_KILLS},
	{"timeout-keeps-range", 0, 0, BIT(PLANT_TIMEOUT_KEEPS_RANGE), BIAS_TIMEOUTS},
	{"give-up-forgets-grant", 0, 0, BIT(PLANT_GIVE_UP_FORGETS_GRANT), BIAS_PLAIN,
		.scenario = "ranges_give_up_crosses_grant.txt"},
	{"no-dead-letters", 0, BIT(PLANT_STATE_NO_DEAD_LETTERS), 0, BIAS_QUEUES},
	{"queue-push-twice", 0, 0, BIT(PLANT_QUEUE_PUSH_TWICE), BIAS_QUEUES},
	{"queue-serve-early", 0, 0, BIT(PLANT_QUEUE_SERVE_EARLY), BIAS_QUEUES},
	{"queue-no-barrier", 0, 0, BIT(PLANT_QUEUE_NO_BARRIER), BIAS_QUEUES},
	{"queue-ending-unlisted", 0, 0, BIT(PLANT_QUEUE_ENDING_UNLISTED), BIAS_QUEUES},
	{"queue-old-view", 0, 0, BIT(PLANT_QUEUE_OLD_VIEW), BIAS_QUEUES, WITH_MOMENTS},
	{"queue-pass-ahead", 0, 0, BIT(PLANT_QUEUE_PASS_AHEAD), BIAS_QUEUES},
	{"queue-no-doubt", 0, 0, BIT(PLANT_QUEUE_NO_DOUBT), BIAS_QUEUES},
	{"queue-empty-unasked", 0, 0, BIT(PLANT_QUEUE_EMPTY_UNASKED), BIAS_QUEUES},
	{"clock-of-leader", 0, 0, BIT(PLANT_CLOCK_OF_LEADER), BIAS_QUEUES},
	{"clock-step-counts", 0, 0, BIT(PLANT_CLOCK_STEP_COUNTS), BIAS_PLAIN},
	{"queue-due-early", 0, 0, BIT(PLANT_QUEUE_DUE_EARLY), BIAS_QUEUES},
	{"queue-due-never", 0, 0, BIT(PLANT_QUEUE_DUE_NEVER), BIAS_QUEUES},
	{"queue-pause-ignored", 0, 0, BIT(PLANT_QUEUE_PAUSE_IGNORED), BIAS_QUEUES},
	{"key-not-delayed", 0, BIT(PLANT_STATE_KEY_NOT_DELAYED), 0, BIAS_QUEUES},
	{"key-stays-behind", 0, BIT(PLANT_STATE_KEY_STAYS_BEHIND), 0, BIAS_QUEUES},
	{"store-unwaited", 0, 0, BIT(PLANT_STORE_UNWAITED), BIAS_QUEUES, WITH_STORE},
	{"store-given-up", 0, 0, BIT(PLANT_STORE_GIVEN_UP), BIAS_QUEUES, WITH_STORE},
	{"store-swept-early", 0, 0, BIT(PLANT_STORE_SWEPT_EARLY), BIAS_QUEUES, WITH_STORE},
	{"store-unwaited-value", 0, 0, BIT(PLANT_STORE_UNWAITED), BIAS_VALUES, WITH_STORE},
	{"store-swept-early-value", 0, 0, BIT(PLANT_STORE_SWEPT_EARLY), BIAS_VALUES, WITH_STORE},
	{"cache-no-barrier", 0, 0, BIT(PLANT_CACHE_NO_BARRIER), BIAS_VALUES},
	{"cache-kernel-untold", 0, 0, BIT(PLANT_CACHE_KERNEL_UNTOLD), BIAS_VALUES},
	{"cache-two-writers", 0, 0, BIT(PLANT_CACHE_TWO_WRITERS), BIAS_VALUES},
	{"cache-serve-early", 0, 0, BIT(PLANT_CACHE_SERVE_EARLY), BIAS_VALUES},
	{"cache-loan-ignored", 0, 0, BIT(PLANT_CACHE_LOAN_IGNORED), BIAS_VALUES},
	{"cache-lent-written", 0, 0, BIT(PLANT_CACHE_LENT_WRITTEN), BIAS_VALUES},
	{"cache-unbounded", 0, 0, BIT(PLANT_CACHE_UNBOUNDED), BIAS_VALUES},
	{"cache-copy-forgotten", 0, 0, BIT(PLANT_CACHE_COPY_FORGOTTEN), BIAS_VALUES},
	{"cache-told-unwritten", 0, 0, BIT(PLANT_CACHE_TOLD_UNWRITTEN), BIAS_VALUES},
	{"cache-old-value", 0, BIT(PLANT_STATE_OLD_VALUE), 0, BIAS_VALUES},
	{"cache-outlives", 0, 0, BIT(PLANT_CACHE_OUTLIVES), BIAS_VALUES},
	{"commit-unconditional", 0, BIT(PLANT_STATE_COMMIT_UNCONDITIONAL), 0, BIAS_VALUES,
		WITH_COMMITS},
	{"commit-lacks-line", 0, BIT(PLANT_STATE_COMMIT_LACKS_LINE), 0, BIAS_VALUES, WITH_COMMITS},
	{"commit-unsealed", 0, BIT(PLANT_STATE_COMMIT_UNSEALED), 0, BIAS_VALUES, WITH_COMMITS},
	{"commit-leaves-staged", 0, BIT(PLANT_STATE_COMMIT_LEAVES_STAGED), 0, BIAS_VALUES,
		WITH_COMMITS},
	{"client-feed-gaps", 0, BIT(PLANT_STATE_FEED_GAPS), 0, BIAS_PLAIN, WITH_MOUNTS},
	{"client-misses-break", 0, 0, BIT(PLANT_CLIENT_MISSES_BREAK), BIAS_PLAIN,
		WITH_MOUNTS | WITH_MAKERS},
	{"client-stale-counts", 0, 0, BIT(PLANT_CLIENT_STALE_COUNTS), BIAS_QUEUES, WITH_MOUNTS},
	{"client-stale-snapshot", 0, 0, BIT(PLANT_CLIENT_STALE_SNAPSHOT), BIAS_QUEUES, WITH_MOUNTS},
	{"client-not-forwarded", 0, 0, BIT(PLANT_CLIENT_NOT_FORWARDED), BIAS_VALUES, WITH_MOUNTS},
	{"client-queue-unsaid", 0, 0, BIT(PLANT_CLIENT_QUEUE_UNSAID), BIAS_QUEUES, WITH_MOUNTS},
	{"client-line-unsaid", 0, 0, BIT(PLANT_CLIENT_LINE_UNSAID), BIAS_VALUES, WITH_MOUNTS},
	{"client-lease-from-link", 0, 0, BIT(PLANT_CLIENT_LEASE_FROM_LINK), BIAS_VALUES,
		WITH_MOUNTS},
	{"chunk-file-removed-early", 0, BIT(PLANT_STATE_FILE_REMOVED_EARLY), 0, BIAS_QUEUES,
		WITH_BACKLOG},
	{"changed-chunk-dropped", 0, BIT(PLANT_STATE_CHANGED_CHUNK_DROPPED), 0, BIAS_QUEUES,
		WITH_BACKLOG},
	{"repair-unchecked", 0, BIT(PLANT_STATE_REPAIR_UNCHECKED), 0, BIAS_QUEUES,
		WITH_BACKLOG | WITH_DAMAGE},
	{"damage-not-awaited", 0, BIT(PLANT_STATE_DAMAGE_NOT_AWAITED), 0, BIAS_QUEUES,
		WITH_BACKLOG | WITH_DAMAGE},
	{"snapshot-before-chunks", 0, 0, BIT(PLANT_SNAPSHOT_BEFORE_CHUNKS), BIAS_QUEUES,
		WITH_BACKLOG},
	{"cancel-forgotten", 0, 0, BIT(PLANT_CANCEL_FORGOTTEN), BIAS_PLAIN},
	{"grant-delegated", 0, BIT(PLANT_STATE_GRANT_DELEGATED), 0, BIAS_PLAIN},
	{"grant-after-return", 0, 0, BIT(PLANT_GRANT_AFTER_RETURN), BIAS_PLAIN},
	{"return-forgets", 0, 0, BIT(PLANT_RETURN_FORGETS), BIAS_PLAIN,
		.scenario = "delegation_failover_during_return.txt"},
	{"handoff-to-another", 0, 0, BIT(PLANT_HANDOFF_TO_ANOTHER), BIAS_HANDOVERS,
		.scenario = "handoff_for_an_earlier_wait.txt"},
	{"delegations-outlive", 0, 0, BIT(PLANT_DELEGATIONS_OUTLIVE), BIAS_PLAIN,
		.scenario = "delegation_paused_past_the_lease.txt"},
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
