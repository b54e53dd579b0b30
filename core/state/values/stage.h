/*
 * stage.h - values that wait for their commit: docs/internals/decisions/0078.
 *
 * A staged value is an ordinary one, made by an entry of its own. But it is in the state's `stage`,
 * a directory that is no value, has the number 0, and is in no other directory. Its name there says
 * whose it is. A staged directory has the names that it will have, so a commit moves a tree of any
 * size in one step.
 *
 *   ValueStage --> staged --ValueCommit--> in the tree
 *                     +----ValueUnstage, or the end of its session's incarnation--> gone
 *
 * No other command finds a staged value, or anything below one.
 */
#ifndef COORDFS_STATE_VALUES_STAGE_H
#define COORDFS_STATE_VALUES_STAGE_H

#include "core/state/state.h"

/* A commit walks at most so many directories and further names. All releases must agree on it. */
#define COMMIT_WEIGHT_MAX 131072u

/* The number of a stage has that of its token in the upper half, so that a quota can count all
 * stages of the token. */
#define STAGE_TOKEN_SHIFT 32

/* NULL: there is none. */
struct value *stage_find(const struct state *s, uint64_t session, uint64_t stage, uint32_t number);
/* NULL: nothing is staged. */
const struct value *stage_oldest(const struct state *s);
/* Is the value staged, or below a staged directory? */
bool value_is_staged(const struct value *v);
/* What the session has staged, as quotas count it; and the part of that of the stage's token. */
uint64_t stage_bytes_of_session(const struct state *s, uint64_t session);
uint64_t stage_bytes_of_token(const struct state *s, uint64_t session, uint64_t stage);
/* What the command adds to that. */
uint64_t stage_needs(const Wire__ValueStage *cmd);
/* Can a snapshot have this name in the stage? */
bool stage_name_is_valid(const struct state *s, struct core_name name);

/* --- the commands -------------------------------------------------------------------------------
 */

enum status stage_apply(
	struct state *s, const struct session *of, const Wire__Command *cmd, uint64_t *ret_index);
/* Returns whether more is left. */
bool stage_discard(struct state *s, const struct session *of, uint64_t stage);
void stages_drop_session(struct state *s, const struct session *of);

/* commit.c. Is the commit within its limits? Otherwise it is refused. */
bool commit_is_small(const struct state *s, const Wire__ValueCommit *cmd);
enum status commit_apply(struct state *s, const struct session *of, const Wire__ValueCommit *cmd,
	uint64_t *ret_index);

#endif
