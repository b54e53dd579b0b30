/*
 * past.h - what this node remembers of the last hour, for reports. All of it is lost with the
 * process.
 */
#ifndef COORDFS_PAST_H
#define COORDFS_PAST_H

#include <cjson/cJSON.h>

#include "core/base/base.h"

void past_init(struct node *n);
void past_tick(struct node *n);
void past_fini(struct node *n);

void past_queue_event(struct node *n, const struct queue_event *e);
/* The node is about to get a new state, whose counters do not continue those of the old one. */
void past_pause(struct node *n);
/* This client keeps its state, but each queue gets the counters of another server with its next
 * event. */
void past_feed_resumes(struct node *n);

/* The jobs that were done since this node started, without those of its replayed log. */
uint64_t past_done(const struct node *n, const struct queue *q);
/* The same for failed deliveries. */
uint64_t past_failed(const struct node *n, const struct queue *q);

/* The samples: how many messages each queue had, how many of its jobs were done or failed, and how
 * many requests waited for locks. */
void past_report(const struct node *n, cJSON *root);

#endif
