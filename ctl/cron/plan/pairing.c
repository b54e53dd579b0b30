/*
 * pairing.c - pairs lines by name, then by command, and then where one has replaced one.
 */
#include "ctl/cron/plan/pairing.h"

#include "include/coordfs/util.h"

static bool share(const struct cron_line *a, const struct cron_line *b, enum cron_trait trait)
{
	return a->traits[trait] == b->traits[trait];
}

bool cron_are_similar(const struct cron_line *a, const struct cron_line *b)
{
	return share(a, b, CRON_SCHEDULE) &&
	       (share(a, b, CRON_FIRST_WORD) || share(a, b, CRON_PROGRAM));
}

bool cron_has_traits(const struct cron_line *line)
{
	return line->traits[CRON_SCHEDULE] != 0;
}

#define SAME_NAME 5

/* Equal commands are told apart by their schedules, and then their variables. 0: no match. */
static int likeness(const struct cron_line *old, const struct cron_line *line)
{
	if (line->name != NULL && strcmp(old->name, line->name) == 0) {
		return old->left == 0 || cron_has_traits(old) ? SAME_NAME : 0;
	}
	if (old->is_shared || !share(old, line, CRON_COMMAND) ||
		(line->is_named && (old->left != 0 || !share(old, line, CRON_VARIABLES)))) {
		return 0;
	}
	return 1 + 2 * share(old, line, CRON_SCHEDULE) + share(old, line, CRON_VARIABLES);
}

static void pair_alike(struct cron_lines before, struct cron_lines after, int wanted)
{
	for (struct cron_line *line = after.at; line < after.at + after.n; line++) {
		for (size_t i = 0; i < before.n && line->partner == NULL; i++) {
			if (before.at[i].partner == NULL &&
				likeness(&before.at[i], line) == wanted) {
				before.at[i].partner = line;
				line->partner = &before.at[i];
			}
		}
	}
}

/* The only line without a partner that is similar to `other`; NULL: there are none or several. */
static struct cron_line *only_similar(struct cron_lines lines, const struct cron_line *other)
{
	struct cron_line *found = NULL;

	for (size_t i = 0; i < lines.n; i++) {
		if (lines.at[i].partner == NULL && cron_are_similar(&lines.at[i], other)) {
			if (found != NULL) {
				return NULL;
			}
			found = &lines.at[i];
		}
	}
	return found;
}

/* 0: the lines have different commands, or nothing else in common. Either may be NULL. */
static int closeness(const struct cron_line *a, const struct cron_line *b)
{
	if (a == NULL || b == NULL || !share(a, b, CRON_COMMAND)) {
		return 0;
	}
	return 2 * share(a, b, CRON_VARIABLES) + share(a, b, CRON_SCHEDULE);
}

/* An origin is closer to the line than either is to its partner. A line that has gone passes its
 * pause on only once. */
static void find_origin(struct cron_lines before, struct cron_line *line)
{
	int best = MAX(closeness(line->partner, line), closeness(line->origin, line));

	for (size_t i = 0; i < before.n; i++) {
		const struct cron_line *old = &before.at[i];

		if (closeness(old, line) > MAX(best, closeness(old, old->partner)) &&
			(old->followed == 0 || old->partner != NULL)) {
			best = closeness(old, line);
			line->origin = old;
		}
	}
}

void cron_pair(struct cron_lines before, struct cron_lines gone, struct cron_lines after)
{
	for (int wanted = SAME_NAME; wanted > 0; wanted--) {
		pair_alike(before, after, wanted);
		pair_alike(gone, after, wanted);
	}
	for (struct cron_line *line = after.at; line < after.at + after.n; line++) {
		struct cron_line *old = line->partner == NULL ? only_similar(before, line) : NULL;

		if (old != NULL && !line->is_named && !old->is_shared &&
			only_similar(after, old) == line) {
			old->partner = line;
			line->partner = old;
		}
	}
	for (size_t i = 0; i < after.n; i++) {
		find_origin(before, &after.at[i]);
		find_origin(gone, &after.at[i]);
	}
}
