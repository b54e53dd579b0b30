/*
 * pairing.c - pairs lines by their names, and then by fewer and fewer traits, in their order.
 */
#include "ctl/cron/pairing.h"

#include "include/coordfs/util.h"

#define NAME 0u
#define COMMAND (1u << CRON_COMMAND)
#define PROGRAM (1u << CRON_PROGRAM)
#define SCHEDULE (1u << CRON_SCHEDULE)
#define VARIABLES (1u << CRON_VARIABLES)

static bool agree(const struct cron_line *a, const struct cron_line *b, unsigned key)
{
	if (key == NAME) {
		return a->name != NULL && b->name != NULL && strcmp(a->name, b->name) == 0;
	}
	for (unsigned i = 0; i < CRON_TRAITS; i++) {
		if ((key & 1u << i) != 0 && a->traits[i] != b->traits[i]) {
			return false;
		}
	}
	return true;
}

static bool has_rival(struct cron_lines lines, const struct cron_line *line, unsigned key)
{
	for (size_t i = 0; i < lines.n; i++) {
		if (&lines.at[i] != line && !lines.at[i].is_certain &&
			agree(&lines.at[i], line, key)) {
			return true;
		}
	}
	return false;
}

static bool is_only_choice(struct cron_lines before, struct cron_lines after,
	const struct cron_line *line, unsigned key)
{
	const struct cron_line *old = line->partner;

	if (key == (COMMAND | SCHEDULE) && (has_rival(before, line, COMMAND | VARIABLES) ||
						   has_rival(after, old, COMMAND | VARIABLES))) {
		return false;
	}
	return (key & COMMAND) != 0 && !has_rival(before, old, key) && !has_rival(after, line, key);
}

static void find_partner(
	struct cron_lines before, struct cron_lines after, struct cron_line *line, unsigned key)
{
	for (size_t i = 0; i < before.n && line->partner == NULL; i++) {
		struct cron_line *old = &before.at[i];

		if (old->partner == NULL && agree(old, line, key)) {
			old->partner = line;
			line->partner = old;
			old->is_certain = key == NAME || is_only_choice(before, after, line, key);
			line->is_certain = old->is_certain;
		}
	}
}

void cron_pair(struct cron_lines before, struct cron_lines after)
{
	static const unsigned keys[] = {NAME, COMMAND | SCHEDULE | VARIABLES, COMMAND | SCHEDULE,
		COMMAND | VARIABLES, COMMAND, PROGRAM | SCHEDULE, SCHEDULE};

	for (size_t k = 0; k < ARRAY_SIZE(keys); k++) {
		for (size_t i = 0; i < after.n; i++) {
			find_partner(before, after, &after.at[i], keys[k]);
		}
	}
}

bool cron_may_continue(const struct cron_line *old, const struct cron_line *line)
{
	return !old->is_certain && !line->is_certain &&
	       (agree(old, line, SCHEDULE) || agree(old, line, COMMAND) ||
		       agree(old, line, PROGRAM));
}
