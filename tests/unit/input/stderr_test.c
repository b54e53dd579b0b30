/*
 * stderr_test.c - a worker remembers the end of each command's output, however much came before.
 */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "ctl/run/stderr.h"
#include "include/coordfs/queue.h"
#include "include/coordfs/util.h"

static void command_writes(const struct stderr_copy *s, const char *text)
{
	const pid_t pid = fork();
	int status;

	assert_true(pid >= 0);
	if (pid == 0) {
		_exit(!stderr_redirect(s) || write(STDERR_FILENO, text, strlen(text)) < 0);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
}

/* The ring has room for four times CORE_OUTPUT_MAX. The longest texts exceed it. */
static void each_command_has_its_own_tail(void **state)
{
	struct stderr_copy *s = stderr_copy_both(open("/dev/null", O_WRONLY));
	static char text[6 * CORE_OUTPUT_MAX];

	for (size_t len = 1; len < sizeof text; len += len / 2 + 1) {
		CLEANUP(freep) char *tail = NULL;

		for (size_t i = 0; i < len; i++) {
			text[i] = (char)('a' + (len + i) % 23);
		}
		stderr_copy_reset(s);
		command_writes(s, text);
		tail = stderr_copy_tail(s);
		assert_string_equal(tail, text + len - MIN(len, CORE_OUTPUT_MAX));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_command_has_its_own_tail),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
