/*
 * pushed.h - DIR/pushes: remembers the ids that clients gave to their pushes, across restarts.
 *
 * A ring of records in a mapped file. A store to it waits while the disk is frozen, so a helper
 * thread makes it, and until then the record is in the journal. A crash of the machine may lose the
 * newest records; a push that is repeated after that is duplicated.
 */
#ifndef COORDFS_API_QUEUES_PUSHED_H
#define COORDFS_API_QUEUES_PUSHED_H

#include <stdbool.h>
#include <stdint.h>
#include <xxhash.h>

#include "include/coordfs/due.h"
#include "api/saved.h"

#define PUSHED_MAX 65536u /* if there are more, the oldest is overwritten */

struct pushed_record {
	XXH128_hash_t key;
	uint64_t message;
	uint64_t steady_ms; /* as in struct core_time */
};

struct pushed;

/* `dues` is borrowed until pushed_close(). Returns 0 or a negative errno. */
int pushed_open(const char *dir, const struct api_journal *journal, struct dues *dues,
	struct pushed **ret_pushed);
/* Accepts NULL. */
void pushed_close(struct pushed *p);
void pushed_put(struct pushed *p, const struct pushed_record *record);
/* Before the first put: read the records, oldest first. `cursor` starts at 0 and is advanced.
 * false: no more records. */
bool pushed_next(const struct pushed *p, uint64_t *cursor, struct pushed_record *ret_record);

#endif
