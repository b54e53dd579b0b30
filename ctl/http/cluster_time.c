/*
 * cluster_time.c - learns the cluster's time from a node: see cluster_time.h.
 */
#include "ctl/http/cluster_time.h"

#include <poll.h>

#include "include/coordfs/clock.h"
#include "include/coordfs/cluster_time.h"
#include "ctl/ctl.h"

#define STATUS_PATH "/raft/status"
#define NEED_MAX_MS 30000u /* as long as a node waits for the cluster by default */
#define AGAIN_MS 100

static uint64_t began_boot_ms, began_unix_ms, restored_ms;

uint64_t cluster_time_began_ms(void)
{
	if (began_boot_ms == 0) {
		began_unix_ms = clock_unix_ms();
		began_boot_ms = ctl_now_ms();
	}
	return began_unix_ms;
}

uint64_t cluster_time_ms(void)
{
	const uint64_t began_ms = cluster_time_began_ms();

	return began_ms + ctl_now_ms() - began_boot_ms;
}

uint64_t cluster_time_restored_ms(void)
{
	return restored_ms;
}

/* The node has read its clock between `asked_ms`, as of cluster_time_ms(), and now. */
static bool learn(const struct answer *status, uint64_t asked_ms)
{
	const uint64_t told_ms = (uint64_t)ctl_number(status->json, "time");
	const uint64_t now_ms = cluster_time_ms();

	if (told_ms == 0) {
		return false;
	}
	restored_ms = (uint64_t)ctl_number(status->json, "restored");
	if (told_ms > now_ms + CLOCK_WRONG_MS || told_ms + CLOCK_WRONG_MS < asked_ms) {
		began_unix_ms += told_ms - now_ms;
	}
	return true;
}

bool cluster_time_ask(struct client *c, struct answer *ret_status)
{
	const uint64_t asked_ms = cluster_time_ms();

	*ret_status = CALL(c, STATUS_PATH, .deadline_ms = call_in(REPORT_MAX_MS));
	return learn(ret_status, asked_ms);
}

void cluster_time_need(struct client *c)
{
	for (const uint64_t until_ms = ctl_now_ms() + NEED_MAX_MS; ctl_now_ms() < until_ms;) {
		const uint64_t asked_ms = cluster_time_ms();
		CLEANUP(answer_fini) struct answer status = client_must(c, STATUS_PATH, NULL);

		if (learn(&status, asked_ms)) {
			return;
		}
		(void)poll(NULL, 0, AGAIN_MS);
	}
	ctl_fail(CTL_FAILED, "the node does not know the time, because it has not reached the "
			     "cluster since its start: see 'coordctl status'");
}
