/*
 * ctl.c - what all commands share: their end, failures, and the clock.
 */
#include "ctl/ctl.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "include/coordfs/clock.h"

/* Error messages name the command. */
static const char *command_name = "";
/* Also for error messages: see ctl_progress(). */
static char progress[256];
static void (*at_failure)(void);

void ctl_end(int status)
{
	if ((fflush(stdout) != 0 || ferror(stdout)) && status == CTL_OK) {
		(void)fprintf(
			stderr, "coordctl: the answer cannot be written: %s\n", strerror(errno));
		status = CTL_FAILED;
	}
	_exit(status);
}

void ctl_fail(enum ctl_exit status, const char *fmt, ...)
{
	va_list ap;

	(void)fflush(stdout); /* keeps the output in order */
	(void)fprintf(stderr, "coordctl: ");
	va_start(ap, fmt);
	(void)vfprintf(stderr, fmt, ap);
	va_end(ap);
	(void)fprintf(stderr, "\n");
	if (progress[0] != '\0') {
		(void)fprintf(stderr, "coordctl: %s\n", progress);
	}
	if (at_failure != NULL) {
		at_failure();
	}
	ctl_end(status);
}

void ctl_at_failure(void (*say_more)(void))
{
	at_failure = say_more;
}

void ctl_progress(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(progress, sizeof progress, fmt, ap);
	va_end(ap);
}

void ctl_set_name(const char *name)
{
	command_name = name;
}

void ctl_usage(const char *fmt, ...)
{
	const char *name = command_name;
	va_list ap;

	(void)fprintf(stderr, "coordctl: %s%s", name, name[0] != '\0' ? ": " : "");
	va_start(ap, fmt);
	(void)vfprintf(stderr, fmt, ap);
	va_end(ap);
	(void)fprintf(stderr, "\nTry 'coordctl %s%s--help'.\n", name, name[0] != '\0' ? " " : "");
	ctl_end(CTL_USAGE);
}

int ctl_need(int result)
{
	if (result < 0) {
		ctl_fail(CTL_FAILED, CTL_CANNOT_START ": %s", strerror(errno));
	}
	return result;
}

void *ctl_shared(size_t bytes)
{
	void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

	NEED_MEMORY(memory != MAP_FAILED);
	return memory;
}

void ctl_leave_pipes(void)
{
	int null = open("/dev/null", O_RDWR | O_CLOEXEC);

	if (null >= 0) {
		(void)dup2(null, STDIN_FILENO);
		(void)dup2(null, STDOUT_FILENO);
		(void)close(null);
	}
}

uint64_t ctl_now_ms(void)
{
	return clock_boot_ms();
}

uint64_t ctl_left_ms(uint64_t end_ms)
{
	const uint64_t now_ms = ctl_now_ms();

	return end_ms - MIN(end_ms, now_ms);
}

const char *ctl_key(const struct ctl *ctl)
{
	return ctl->operands[0] + (strncmp(ctl->operands[0], "cache/", 6) == 0 ? 6 : 0);
}

void ctl_tell_cut(const cJSON *report, const char *field)
{
	const int rows = cJSON_GetArraySize(cJSON_GetObjectItemCaseSensitive(report, field));
	const double total = ctl_number(report, "total");

	if (total > rows) {
		(void)fflush(stdout); /* keeps the output in order */
		(void)fprintf(
			stderr, "coordctl: only %d of %.0f %s are listed\n", rows, total, field);
	}
}
