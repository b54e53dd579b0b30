/*
 * stat_ahead.c - asks for the lines of a directory's values before programs look the names up.
 *
 * `ls -l` lists a directory and then looks up one name after the other, and each lookup would wait
 * for round trips. So when several lookups have had to wait after a listing, each further one asks
 * for the next names of the listing at once. A listing alone asks for nothing: writers on other
 * nodes have to take each line back.
 *
 * The requests are those that the lookups would make, so coherence does not depend on this file.
 */
#include "common/guesses.h"
#include "fs/cache/cache.h"

/* These are arbitrary. */
#define MISSES_FIRST 2 /* lookups that have to wait before names are asked for */
#define NAMES_AHEAD 128
#define PAUSE_MAX_MS 5000 /* between two such lookups; above the round trips of a slow link */

static struct cached_listing *listing_of(const struct fs *fs, uint64_t dir)
{
	return &fs->cached_state->listings[dir % CACHED_LISTINGS];
}

void cached_note_listing(struct fs *fs, uint64_t dir)
{
	*listing_of(fs, dir) = (struct cached_listing){.dir = dir, .last_ms = uv_now(fs->loop)};
}

struct asking {
	struct core *core;
	uint64_t dir;
};

static void ask_for(void *arg, const struct core_cache_entry *e)
{
	const struct asking *a = arg;

	(void)core_cache_is_current(a->core, a->dir, e->name); /* else it asks for the line */
}

void cached_stat_ahead(struct fs *fs, uint64_t dir)
{
	struct cached_listing *l = listing_of(fs, dir);
	struct core *core = fs->o.core;

	if (l->dir != dir || uv_now(fs->loop) > l->last_ms + PAUSE_MAX_MS ||
		core_cache_lease_end_ms(core) == 0) {
		return;
	}
	l->last_ms = uv_now(fs->loop);
	if (++l->misses < MISSES_FIRST) {
		return;
	}
	guess_count(GUESS_LISTING_IS_EXAMINED);
	(void)core_cache_list(
		core, dir, &l->asked, NAMES_AHEAD, ask_for, &(struct asking){core, dir});
}
