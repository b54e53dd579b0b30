/*
 * coordctl.c - the program coordctl, without the commands that need the daemon's code.
 *
 * Those commands read a node's directory or use the cluster's secret. Their libraries would make
 * every call of coordctl start several times as slowly. So coordd, which has these libraries
 * anyway, contains all commands, and this program becomes coordd for them.
 */
#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <unistd.h>

#include "ctl/ctl.h"
#include "ctl/main.h"

static char **coordd_argv; /* a copy of the command line, with CTL_IN_COORDD in front */

/* The coordd beside this program is of the same release, so it is tried first. */
static _Noreturn void become_coordd(const struct ctl *ctl)
{
	char *self = realpath("/proc/self/exe", NULL), *beside;

	if (self != NULL && asprintf(&beside, "%s/coordd", dirname(self)) >= 0) {
		(void)execv(beside, coordd_argv);
	}
	(void)execvp("coordd", coordd_argv);
	ctl_fail(CTL_FAILED, "%s needs coordd, in the directory of coordctl or in PATH: %s",
		ctl->command, strerror(errno));
}

#define IN_COORDD(command)                                                                         \
	int command(const struct ctl *ctl)                                                         \
	{                                                                                          \
		become_coordd(ctl);                                                                \
	}

CTL_COORDD_COMMANDS(IN_COORDD)

int main(int argc, char **argv)
{
	coordd_argv = xcalloc((size_t)argc + 3, sizeof *coordd_argv);
	coordd_argv[0] = xstrdup("coordctl");
	coordd_argv[1] = xstrdup(CTL_IN_COORDD);
	for (int i = 1; i < argc; i++) {
		coordd_argv[i + 1] = argv[i];
	}
	ctl_main(argc, argv);
}
