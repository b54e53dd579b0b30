/*
 * advice.c - puts the name of a problem's queue, job, lock or token into its advice.
 */
#include "core/reports/advice.h"

#include "include/coordfs/shell_word.h"

#define PLACEHOLDER "NAME`"

/* As coordctl takes it. A cron job's key begins with its directory and a separator. A queue stands
 * for its delayed messages and dead letters. */
static struct core_name operand_of(const struct problem *p)
{
	const size_t skip = p->what == PROBLEM_CRON_JOB ? sizeof CORE_CRON_DIR : 0;
	const char *bytes = p->name.bytes;

	if (p->what == PROBLEM_MESSAGES_LOST) {
		const char *view = memchr(bytes, '@', p->name.len);

		return (struct core_name){
			bytes, view != NULL ? (size_t)(view - bytes) : p->name.len};
	}
	return p->name.len > skip ? (struct core_name){bytes + skip, p->name.len - skip}
				  : (struct core_name){"", 0};
}

char *advice_for(const struct problem *p)
{
	const char *rest = p->advice != NULL ? p->advice : problem_row(p->what)->advice, *at;
	const struct core_name operand = operand_of(p);
	CLEANUP(freep) char *name = strndup(operand.bytes, operand.len), *word = NULL;
	struct wire_buf text = {0};

	NEED_MEMORY(name != NULL);
	/* With a backtick in the name, a reader could not tell where the command ends. */
	if (name[0] == '\0' || strchr(name, '`') != NULL) {
		return xstrdup(rest);
	}
	word = shell_word(name);
	for (; (at = strstr(rest, PLACEHOLDER)) != NULL; rest = at + strlen(PLACEHOLDER)) {
		const char *space = memrchr(rest, ' ', (size_t)(at - rest));
		bool is_value; /* of an option, and no operand */

		ASSERT(space != NULL);
		is_value = memmem(rest, (size_t)(at - rest), "--name ", strlen("--name ")) != NULL;
		wire_buf_print(&text, "%.*s %s", (int)(space - rest), rest,
			name[0] == '-' && !is_value ? "-- " : "");
		wire_buf_append(&text, word, strlen(word)); /* too long for wire_buf_print() */
		wire_buf_print(&text, "`");
	}
	wire_buf_append(&text, rest, strlen(rest) + 1);
	return (char *)text.data;
}
