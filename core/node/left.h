/*
 * left.h - what a killed process has left for the next one: the records of env->journal_put(), as
 * struct node_start wants them.
 */
#ifndef COORDFS_LEFT_H
#define COORDFS_LEFT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/wire.h"

struct left {
	Wire__SavedNode node; /* the caller fills in session, incarnation and lease_end_ms */
	size_t bytes;
	bool unusable; /* damaged, or too much for one command */
};

void left_init(struct left *l);
/* Adds a record, after all of lower kinds. Others than those of enum journal_kind are ignored. */
void left_add(struct left *l, uint32_t kind, const void *bytes, size_t len);
/* Packs it for node_start->relay. The caller frees the result. */
void left_pack(const struct left *l, uint8_t **ret_packed, size_t *ret_len);
void left_fini(struct left *l);

#endif
