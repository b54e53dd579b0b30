/*
 * progress.c - shows the progress of a node that is catching up.
 */
#include "ctl/cluster/progress.h"

#include <stdio.h>
#include <string.h>

#include "ctl/ctl.h"

#define SHOW_EVERY_MS 2000u /* arbitrary */

bool progress_text(const cJSON *report, char ret_text[PROGRESS_TEXT_MAX])
{
	const cJSON *p = cJSON_GetObjectItemCaseSensitive(report, "catching_up");
	const double done = ctl_number(p, "done"), total = ctl_number(p, "total");

	if (p == NULL) {
		ret_text[0] = '\0';
	} else if (strcmp(ctl_text(p, "unit"), "bytes") == 0) {
		(void)snprintf(ret_text, PROGRESS_TEXT_MAX, "%.1f of %.1f MiB", done / (1 << 20),
			total / (1 << 20));
	} else {
		(void)snprintf(ret_text, PROGRESS_TEXT_MAX, "%.0f of %.0f entries", done, total);
	}
	return p != NULL;
}

bool progress_watch(struct progress_watch *w, const cJSON *raft)
{
	const double received = ctl_number(raft, "last") + ctl_number(raft, "snapshot_received");
	const bool moved = cJSON_HasObjectItem(raft, "last") && received != w->received;
	char text[PROGRESS_TEXT_MAX];

	w->received = moved ? received : w->received;
	if (progress_text(raft, text) && ctl_now_ms() >= w->shown_ms + SHOW_EVERY_MS) {
		w->shown_ms = ctl_now_ms();
		(void)fprintf(stderr, "Catching up with the cluster: %s\n", text);
	}
	return moved;
}
