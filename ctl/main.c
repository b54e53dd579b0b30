/*
 * main.c - coordctl: the start.
 */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "include/coordfs/version.h"
#include "ctl/arguments.h"
#include "ctl/ctl.h"
#include "ctl/http/client.h"
#include "ctl/http/url_credentials.h"
#include "ctl/main.h"
#include "ctl/run/signals.h"

/* Open descriptors 0 to 2 if they are closed: otherwise the next files opened would become standard
 * input and output. */
static void open_standard(void)
{
	int fd;

	do {
		fd = open("/dev/null", O_RDWR);
	} while (fd >= 0 && fd <= STDERR_FILENO);
	(void)close(fd); /* nothing was written to it */
}

/* coordd reads the options anew, so pipes must stay unread until such a command makes a client. */
static bool runs_in_coordd(int (*run)(const struct ctl *ctl))
{
#define OR_IS(command) || run == (command)
	return false CTL_COORDD_COMMANDS(OR_IS);
}

void ctl_main(int argc, char **argv)
{
	static struct arguments arguments;
	const char *url = getenv("COORDFS_URL");
	const char *node = url != NULL ? url : getenv("COORDFS_SOCKET");
	struct ctl ctl = {.socket = node, .env_socket = node};

	ctl_set_name(arguments.name);
	ctl.output_was_closed = fcntl(STDOUT_FILENO, F_GETFD) < 0;
	open_standard();
	if (argc > 1 && strcmp(argv[1], "--complete") == 0) {
		arguments_complete(argv + 2, &ctl);
		ctl_end(CTL_OK);
	}
	if (!arguments_read(&arguments, argv + MIN(argc, 1), &ctl)) {
		if (arguments.cli.too_far) { /* the status of a request that a node refuses */
			ctl_fail(CTL_FAILED, "%s: %s", arguments.name, arguments.cli.error);
		}
		ctl_usage("%s", arguments.cli.error);
	}
	if (ctl.help) {
		commands_help(arguments.name);
		ctl_end(CTL_OK);
	}
	if (ctl.version) {
		(void)printf("coordctl %s (%s)\n", coordfs_version, coordfs_commit);
		ctl_end(CTL_OK);
	}
	arguments_check(&arguments, &ctl);
	ctl.names_node = ctl.socket != NULL;
	if (ctl.socket != NULL && client_is_url(ctl.socket) &&
		!runs_in_coordd(arguments.command->run)) {
		url_credentials_open();
	}
	if (!arguments.command->offline) { /* the others wait for children of their own */
		signals_act_as_init();
		if (ctl.forwards_hup) {
			signals_forward_hup();
		}
		ctl_await_socket(&ctl);
	}
	ctl_end(arguments.command->run(&ctl));
}
