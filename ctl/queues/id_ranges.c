/*
 * id_ranges.c - a queue of ranges, whose memory follows the jobs that have not ended.
 */
#include "ctl/queues/id_ranges.h"

#include <signal.h>
#include <stdio.h>

#include "ctl/ctl.h"
#include "ctl/queues/message.h"

void id_ranges_fini(struct id_ranges *r)
{
	free(r->all);
}

void id_ranges_add(struct id_ranges *r, struct id_range range)
{
	sigset_t all, before;

	(void)sigfillset(&all);
	(void)sigprocmask(SIG_BLOCK, &all, &before);
	if (r->at > r->n / 2) {
		memmove(r->all, r->all + r->at, (r->n - r->at) * sizeof *r->all);
		r->n -= r->at;
		r->at = 0;
	}
	GROW(r->all, r->room, r->n + 1);
	r->all[r->n++] = range;
	r->count += range.last - range.first + 1;
	(void)sigprocmask(SIG_SETMASK, &before, NULL);
}

void id_ranges_drop(struct id_ranges *r, uint64_t n)
{
	struct id_range *first = &r->all[r->at];

	ASSERT(n <= first->last - first->first + 1);
	r->count -= n;
	if (n > first->last - first->first) {
		r->at++;
	} else {
		first->first += n;
	}
}

bool id_ranges_have(const struct id_ranges *r, uint64_t id)
{
	size_t i = r->at;

	while (i < r->n && (id < r->all[i].first || id > r->all[i].last)) {
		i++;
	}
	return i < r->n;
}

static struct id_range parse(const char *word)
{
	CLEANUP(freep) char *text = xstrdup(word);
	char *last = text;
	const char *first = strsep(&last, "-");
	struct id_range range;

	message_check_id(first);
	if (last != NULL) {
		message_check_id(last);
	}
	range.first = strtoull(first, NULL, 10);
	range.last = last != NULL ? strtoull(last, NULL, 10) : range.first;
	if (range.last < range.first || range.last - range.first >= CORE_PUSH_MESSAGES_MAX ||
		range.last == UINT64_MAX) {
		ctl_usage("'%s' is not the first and the last id of one push", word);
	}
	return range;
}

static void read_input(struct id_ranges *r)
{
	const uint64_t before = r->count;
	char word[64];

	while (scanf("%63s", word) == 1) {
		id_ranges_add(r, parse(word));
	}
	if (r->count == before || ferror(stdin)) {
		ctl_usage("- needs the ids of the jobs on standard input");
	}
}

void id_ranges_read(struct id_ranges *r, char *const *words)
{
	for (; *words != NULL; words++) {
		if (strcmp(*words, "-") == 0) {
			read_input(r);
		} else {
			id_ranges_add(r, parse(*words));
		}
	}
}
