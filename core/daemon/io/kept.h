/*
 * kept.h - DIR/holders: lock holders that the log does not know yet, and commands that may have
 * made locks without their clients knowing.
 *
 * A mapped file: stores to it survive a killed process, at the price of a copy in memory. They need
 * not survive the machine, because the holders die with it; so nothing is synced, and the contents
 * from an earlier boot are ignored.
 */
#ifndef COORDFS_IO_KEPT_H
#define COORDFS_IO_KEPT_H

#include <stdbool.h>
#include <stddef.h>

#include "core/base/env.h"

struct kept;

/*
 * Maps the file in `dir`, which is created if missing. Holders left by an earlier process are moved
 * to the first slots and stay there. The caller gets a copy of them, *ret_n holders in
 * *ret_holders, and frees it.
 *
 * -errno: the file cannot be created, mapped or allocated; `err` says so
 */
int kept_open(const char *dir, struct kept **ret_kept, struct kept_holder **ret_holders,
	size_t *ret_n, char *err, size_t err_size);
/* See env->keep_holder(). */
void kept_put(struct kept *k, uint32_t slot, const struct kept_holder *holder);
/* See env->keep_untold(). A value stays, also across processes, until its slot is cleared. */
void kept_put_untold(struct kept *k, uint32_t slot, uint64_t seq);
/* CREATES_MAX numbers; borrowed. */
const uint64_t *kept_untold(const struct kept *k);
/* See env->keep_lost(). */
void kept_put_lost(struct kept *k, bool lost);
bool kept_lost(const struct kept *k);
/* kept_put_lost(true) from another process than the node's. May wait for the disk. */
void kept_mark_lost(const char *dir);
/* Was the file empty or from an earlier boot when it was opened? */
bool kept_is_new(const struct kept *k);
/* Keeps the file. Accepts NULL. */
void kept_close(struct kept *k);

#define KEPT_BOOT_ID_LEN 36

/* The id of this boot. All zeros if it cannot be read: boots are then indistinguishable. */
void kept_boot_id(char id[KEPT_BOOT_ID_LEN]);

/* Map a file, which is created if missing, so that stores to it survive the process. Its space is
 * allocated: a store to a mapped page without disk space would raise SIGBUS. Returns 0 or -errno.
 */
int kept_map(const char *path, size_t bytes, void **ret_map);

#endif
