/*
 * cron_world.h - machines that run the planner of `coordctl cron` on values in memory.
 */
#ifndef COORDFS_TESTS_UNIT_INPUT_CRON_WORLD_H
#define COORDFS_TESTS_UNIT_INPUT_CRON_WORLD_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "ctl/cron/plan/copies.h"
#include "ctl/cron/record.h"
#include "ctl/ctl.h"

#define START INT64_C(1798243201) /* a second after midnight */
#define SHOP "CRONTAB_NAME=shop\n"
#define MACHINES 3

struct machine {
	const struct crontab *tab; /* NULL: it does not run */
	const char *path;          /* NULL: that of the others */
	const char *zones;         /* its TZDIR; NULL: that of the test */
	int64_t written;           /* when its crontab was written */
	int64_t unsent;            /* when it has read that, until its next round has ended */
	bool is_first, has_claimed;
	int64_t orphaned_since, outdated_since;
	cJSON *writes; /* owned: those of its step that are still to come */
	/* As of its last round: */
	unsigned warnings; /* a bit for each */
	int n_unattended;
	bool has_obstacle;
	char current_on[CRON_HOST_MAX + 1];
};

struct world {
	cJSON *values; /* owned: the texts by their names */
	int64_t now;
	struct machine machines[MACHINES];
	size_t longest;      /* a longer value finds no room; 0: all fit */
	const char *refused; /* no write of this value is allowed; or NULL */
	int64_t restored;
};

struct world world_new(void);
struct world world_copy(const struct world *w);
void world_fini(struct world *w);
/* `text` NULL: remove the value. */
void world_put(struct world *w, const char *name, const char *text);
struct cron_state world_record(const struct world *w, const char *job);
void world_save(struct world *w, const char *job, const struct cron_state *s);
/* The job that a turn of the machine takes for a line; NULL: the machine is outdated. It is valid
 * until the next call. */
const char *world_job(const struct world *w, int machine, size_t line);

/* Start the machine with this crontab, or give it that as an edit. */
void world_load(struct world *w, int machine, const char *crontab);
/* Start the machine from an image that was built at this time. */
void world_boot(struct world *w, int machine, const char *crontab, int64_t built);
void world_stop(struct world *w, int machine);
/* The cluster is made from these values, and all machines start again. */
void world_restore(struct world *w, const cJSON *backup);
/* The machine forgets its round, and starts again. */
void world_crash(struct world *w, int machine);
/* Read and plan, or send one request of the planned step. false: the round has ended. */
bool world_step(struct world *w, int machine);
/* Give the machines whole rounds, until none changes a value. */
void world_settle(struct world *w);

/* The machine takes a turn at its first line. Returns whether that has run; it succeeds at once. */
bool world_turn(struct world *w, int machine);
/* A run of the job begins, whatever its times are. */
void world_begin_run(struct world *w, const char *job);
void world_end_run(struct world *w, const char *job, enum cron_result result);
void world_pause(struct world *w, const char *job, bool paused);

#endif
