/*
 * history_model.h - the past of one kept directory, as a list of copies of its whole tree.
 *
 * The model looks at the present values of a state after each command. It knows nothing of entries.
 */
#ifndef COORDFS_TESTS_HISTORY_MODEL_H
#define COORDFS_TESTS_HISTORY_MODEL_H

#include "core/state/history/history.h"

struct past_name {
	char path[96];
	struct history_stat stat;
	uint64_t content; /* a hash of the bytes */
};

struct past_tree {
	uint64_t from_us;
	struct past_name *names; /* owned; in the order of the paths */
	size_t n, cap;
};

struct history_model {
	const char *dir;
	/* Returns a reference to the bytes, none of which is in the store. NULL: all are here. */
	struct core_data *(*bring)(void *arg, const struct state *s, const struct value *v);
	void *arg;
	struct past_tree *trees; /* owned; the oldest first; none while there is no history */
	size_t n, cap;
	uint64_t clock_us;
};

void history_model_fini(struct history_model *m);
/* Call it after each command. false: the tree has changed at a moment that was final. */
bool history_model_note(struct history_model *m, const struct state *s);

struct past_text {
	char text[2048];
};

/* The right answer to STAT, LIST, or READ of all bytes; "too early" before the first tree. */
struct past_text history_model_answer(
	const struct history_model *m, enum history_ask ask, const char *path, uint64_t at_us);
/* An answer of the product, in the same form. */
struct past_text history_answer_text(enum history_ask ask, const struct history_answer *a);

#endif
