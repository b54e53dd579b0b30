/*
 * status_rules.c - the causes for which `coordctl status` exits with 1.
 */
#include "ctl/cluster/status_rules.h"

#include "ctl/ctl.h"

/* A standby always waits for its leader's lock, and a job may be long. */
bool status_has_no_fault(const cJSON *problems)
{
	const cJSON *problem;

	cJSON_ArrayForEach(problem, cJSON_GetObjectItemCaseSensitive(problems, "problems"))
	{
		const char *kind = ctl_text(problem, "kind");

		if (strcmp(kind, "lock") != 0 && strcmp(kind, "client") != 0 &&
			strcmp(kind, "job") != 0) {
			return false;
		}
	}
	return true;
}

bool status_succeeds(const cJSON *raft, const cJSON *problems, bool checks)
{
	if (ctl_number(raft, "leader") == 0 || ctl_number(raft, "lease_ms") == 0) {
		return false;
	}
	if (ctl_is(problems, "blocked")) { /* releases up to 0.5.0 lack it */
		return false;
	}
	return !checks || status_has_no_fault(problems);
}
