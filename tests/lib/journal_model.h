/*
 * journal_model.h - the core's part of a journal in ordinary memory, for nodes of unit tests and of
 * the simulator.
 */
#ifndef COORDFS_TESTS_JOURNAL_MODEL_H
#define COORDFS_TESTS_JOURNAL_MODEL_H

#include "core/base/journal.h"

struct model_record;

/* Zero-initialised is empty. */
struct journal_model {
	struct model_record *records; /* uthash; owned */
	struct journal_record *array; /* owned: of the last journal_model_read() */
	struct journal_lease lease;
	bool lost;
	bool frozen; /* the process was killed: node_free() changes nothing */
};

struct journal_env journal_model_env(struct journal_model *m);
/* Fills in the lease and the records, which are valid until the next call of the env. */
void journal_model_read(struct journal_model *m, struct predecessor *p);
void journal_model_clear(struct journal_model *m);

#endif
