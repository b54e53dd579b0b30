/*
 * meter_test.c - after many samples, the line of progress still shows the present rate.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/mman.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "ctl/queues/meter.h"
#include "include/coordfs/util.h"

#define SAMPLES 32 /* as in meter.c: one for each second with progress */

static time_t now_s = UINT32_MAX / 1000 - 10;

int __wrap_clock_gettime(clockid_t clock, struct timespec *ret_now);
int __wrap_isatty(int fd);
int __wrap_tcgetattr(int fd, struct termios *ret_settings);

int __wrap_clock_gettime(clockid_t clock, struct timespec *ret_now)
{
	*ret_now = (struct timespec){now_s};
	return 0;
}

int __wrap_isatty(int fd)
{
	return fd == STDERR_FILENO;
}

int __wrap_tcgetattr(int fd, struct termios *ret_settings)
{
	*ret_settings = (struct termios){.c_lflag = ICANON};
	return 0;
}

/* A second passes. The meter draws into a file, which must get `expected`. */
static void update(struct meter *m, uint64_t done, const char *expected)
{
	const int file = memfd_create("terminal", 0), before = dup(STDERR_FILENO);
	char shown[512] = "";

	now_s++;
	assert_true(dup2(file, STDERR_FILENO) >= 0);
	meter_update(m, &(struct meter_counts){.done = done});
	(void)fflush(stderr);
	assert_true(dup2(before, STDERR_FILENO) >= 0);
	assert_true(pread(file, shown, sizeof shown - 1, 0) > 0);
	(void)close(before);
	(void)close(file);
	assert_non_null(strstr(shown, expected));
}

static void the_rate_is_that_of_the_latest_samples(void **state)
{
	static const struct {
		uint64_t per_s;
		const char *text;
	} phases[] = {{500, ", 500/s"}, {20, ", 20/s"}, {9000, ", 9000/s"}, {70, ", 70/s"}};
	struct meter *m = meter_new("jobs");
	uint64_t done = 0;

	for (size_t i = 0; i < ARRAY_SIZE(phases); i++) {
		for (int second = 1; second <= 2 * SAMPLES + 1; second++) {
			done += phases[i].per_s;
			update(m, done, second >= SAMPLES ? phases[i].text : " done, ");
		}
	}
	meter_free(m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_rate_is_that_of_the_latest_samples),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
