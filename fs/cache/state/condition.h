/*
 * condition.h - the version that the next write of a description needs: user.coordfs.if_version.
 *
 * Pure. A condition lasts until a write meets it, or the program sets another one. In doubt a write
 * is refused that could have succeeded; none succeeds that had to be refused.
 */
#ifndef COORDFS_FS_CONDITION_H
#define COORDFS_FS_CONDITION_H

#include <stdbool.h>
#include <stdint.h>

struct condition {
	uint64_t version; /* 0: there is none */
	uint32_t tid;     /* the thread that has set it */
	bool refused;     /* a write has failed because of it; never with version 0 */
};

/* `certain`: the caller means this description. Otherwise a condition that no write has used yet
 * stays, unless the new one is older. */
void condition_set(struct condition *c, uint64_t version, uint32_t tid, bool certain);
/* A write has met the condition, or was refused. */
void condition_used(struct condition *c, bool met);

/* The open(2) of the description has emptied the value, and it has not written since. */
struct truncation {
	uint64_t was_version; /* before the open */
	uint64_t version;     /* now */
	bool written_here;    /* no other node has changed the bytes since */
};

/* A program can name the version that it wants to replace only after its open has emptied the
 * value. If it names the right one, this moves the condition on to the empty value. true: it names
 * another one, and expects that nothing has changed, so put the former value back. */
bool condition_undoes(struct condition *c, const struct truncation *t);

#endif
