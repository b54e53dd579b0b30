/*
 * streams.c - notices that a replica has taken over without puts that this node has acknowledged.
 *
 * Redis names the stream of a master's writes by a replication id. A promoted replica tells which
 * stream it has followed, and up to which offset. If a put came after that offset, it is lost.
 * This serves only the status. A replica that has restarted may have forgotten its stream. It
 * counts as stale if it was behind, or still in its first sync, when its master last told of it.
 */
#include "daemon/net/redis/internal.h"

#define STREAMS_MAX 1024u /* arbitrary; each start of a master begins one */

struct redis_stream {
	struct redis_position before_put; /* of the last acknowledged one */
	UT_hash_handle hh;                /* redis->streams */
};

void redis_streams_note_put(struct redis *r, const struct redis_position *before)
{
	struct redis_stream *s;

	if (before->stream.text[0] == '\0') {
		return;
	}
	if (HASH_COUNT(r->streams) > STREAMS_MAX) {
		s = r->streams;
		TABLE_DROP(r->streams, s);
	}
	s = TABLE_GET(r->streams, before_put.stream, before->stream);
	s->before_put.offset = MAX(s->before_put.offset, before->offset);
}

void redis_streams_judge(struct redis_link *master, const struct redis_replica *replica)
{
	const bool has_synced =
		redis_stream_is(&master->promoted_at.stream, &replica->missed.stream);
	const bool has_caught_up =
		has_synced && master->promoted_at.offset > replica->missed.offset;

	master->stale = master->stale || (replica->behind && !has_caught_up) ||
			(replica->joins && !has_synced);
}

void redis_streams_tick(struct redis *r)
{
	for (struct redis_link *l = r->map.links; l != NULL; l = l->next) {
		struct redis_stream *s = TABLE_FIND(r->streams, l->promoted_at.stream);

		if (s != NULL && l->promoted_at.offset <= s->before_put.offset &&
			redis_map_uses(r, l)) {
			TABLE_DROP(r->streams, s);
			l->stale = true;
		}
	}
}

void redis_forget_failovers(struct redis *r)
{
	for (struct redis_link *l = r->map.links; l != NULL; l = l->next) {
		l->stale = false;
	}
}

void redis_streams_fini(struct redis *r)
{
	TABLE_FREE(r->streams);
}
