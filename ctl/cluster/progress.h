/*
 * progress.h - how far a node has come that is catching up with its cluster.
 */
#ifndef COORDFS_CTL_CLUSTER_PROGRESS_H
#define COORDFS_CTL_CLUSTER_PROGRESS_H

#include <cjson/cJSON.h>
#include <stdbool.h>
#include <stdint.h>

#define PROGRESS_TEXT_MAX 80

/* Format the field `catching_up` of a report: "12 of 40 MiB". false: there is none, and the text is
 * empty. */
bool progress_text(const cJSON *report, char ret_text[PROGRESS_TEXT_MAX]);

/* Zero-initialised: nothing was seen yet. */
struct progress_watch {
	double received;
	uint64_t shown_ms;
};

/* Take the next /raft/status of a node that joins, and show its progress on standard error every
 * few seconds. Returns whether the node has received more since the last call. */
bool progress_watch(struct progress_watch *w, const cJSON *raft);

#endif
