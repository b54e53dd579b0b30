/*
 * conditions.h - problems that only the machine that has them can see, such as a full disk.
 *
 * This file keeps those of this machine (coordfs/problem.h), and those that other machines have
 * reported. core/node/health.c sends them around.
 */
#ifndef COORDFS_CONDITIONS_H
#define COORDFS_CONDITIONS_H

#include "include/coordfs/problem.h"
#include "core/base/base.h"

/* A certificate or a token is reported for so long before it expires: time to renew it by hand. */
#define EXPIRY_WARNING_MS (UINT64_C(14) * 24 * 3600 * 1000)

/* In the detail of PROBLEM_DAMAGE, also from other machines: the damage cannot be repaired. */
#define DETAIL_NO_COPY "no node has a copy"
/* The same for PROBLEM_STATE_DIFFERS: it is not known which server is the odd one. */
#define DETAIL_NO_MAJORITY "no majority tells which server is right"

void conditions_init(struct node *n);
void conditions_fini(struct node *n);
/* Bring the conditions up to date that follow from the node's state, or that end with time. */
void conditions_refresh(struct node *n);
/* As core_inotify_lag() has told it. */
uint64_t conditions_inotify_lag_ms(const struct node *n);
/* Have the conditions of this machine changed since the last call? */
bool conditions_take_change(struct node *n);

/* Fill in the conditions of this machine, which are borrowed until the next change. Returns their
 * number. */
size_t conditions_to_wire(const struct node *n, Wire__Condition ret_conditions[PROBLEMS_]);
/* Replace all that is known of the machine `w->node`. It counts until `until_ms`. */
void conditions_from_wire(struct node *n, const Wire__Health *w, uint64_t until_ms);
void conditions_forget(struct node *n, uint64_t machine);

/* The detail of a machine's condition, which may be "". NULL: the machine does not have it. */
const char *conditions_detail(const struct node *n, uint64_t machine, enum core_problem what);
bool conditions_any_member_has(const struct node *n, enum core_problem what);
typedef void condition_fn(void *arg, uint64_t machine, enum core_problem what, const char *detail);
/* Call `fn` for each condition, first for those of this machine. */
void conditions_each(const struct node *n, condition_fn *fn, void *arg);

#endif
