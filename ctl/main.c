/*
 * main.c - coordctl: global options, and what all commands share.
 */
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <locale.h>
#include <stdarg.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "coordfs/version.h"
#include "ctl/commands.h"
#include "ctl/ctl.h"
#include "ctl/signals.h"
#include "core/daemon/io/units.h"

static const char usage[] =
	"Usage: coordctl [--socket FILE | --url URL] [--json] COMMAND\n"
	"Asks a node of a coordfs cluster, or works with its locks and queues.\n"
	"\n";

static const char options_help[] =
	"\n"
	"  --socket FILE   of the node, DIR/http.sock; also COORDFS_SOCKET. Without it: of the "
	"node\n"
	"                  that runs on this machine\n"
	"  --url URL       of a node's HTTP API, such as https://n1:8081; also COORDFS_URL\n"
	"                  With several, repeated or with commas: the first healthy node\n"
	"  --ca FILE       with --url: what 'coordctl ca' prints on a node; also COORDFS_CA\n"
	"  --token-file FILE\n"
	"                  with --url: has the token, in one line; also COORDFS_TOKEN_FILE\n"
	"  --json          answers for programs\n"
	"  --help, --version\n"
	"\n"
	"'coordctl COMMAND --help' has the options of a command. See coordctl(1).\n";

/* For error messages; NULL: the command is not known yet. */
static const struct command *current;
/* Also for error messages: see ctl_progress(). */
static char progress[128];

/* --- shared by all commands ------------------------------------------------------------ */

/* Exit without freeing memory. */
static _Noreturn void end(int status)
{
	if (fflush(stdout) != 0 && status == CTL_OK) {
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
	end(status);
}

void ctl_progress(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(progress, sizeof progress, fmt, ap);
	va_end(ap);
}

void ctl_usage(const char *fmt, ...)
{
	va_list ap;

	(void)fprintf(stderr, "coordctl: ");
	va_start(ap, fmt);
	(void)vfprintf(stderr, fmt, ap);
	va_end(ap);
	(void)fprintf(stderr, "\nTry 'coordctl %s%s--help'.\n",
		current != NULL ? current->name : "", current != NULL ? " " : "");
	end(CTL_USAGE);
}

int ctl_need(int result)
{
	if (result < 0) {
		ctl_fail(CTL_FAILED, "cannot start a process: %s", strerror(errno));
	}
	return result;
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
	struct timespec now;

	(void)clock_gettime(CLOCK_BOOTTIME, &now); /* always there */
	return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

uint64_t ctl_parse_seconds(const char *text, const char *option)
{
	const double max_s = 1e9;
	char *end;
	double seconds = strtod(text, &end);
	uint64_t ms;

	if (end != text && *end == '\0' && seconds >= 0 && seconds <= max_s) {
		return (uint64_t)(seconds * 1000);
	}
	if (!units_parse(text, units_time, 0, (uint64_t)max_s * 1000, &ms)) {
		ctl_usage("%s: '%s' is not a time, such as 5, 0.5, 500ms, 2m, 3h or 1d", option,
			text);
	}
	return ms;
}

uint64_t ctl_parse_number(const char *text, uint64_t max, const char *option)
{
	char *end;
	uint64_t value = strtoull(text, &end, 10);

	if (text[0] < '0' || text[0] > '9' || *end != '\0' || value > max) {
		ctl_usage("%s: '%s' is not a number up to %llu", option, text,
			(unsigned long long)max);
	}
	return value;
}

double ctl_number(const cJSON *of, const char *field)
{
	const cJSON *value = cJSON_GetObjectItemCaseSensitive(of, field);

	return cJSON_IsNumber(value) ? value->valuedouble : 0;
}

const char *ctl_text(const cJSON *of, const char *field)
{
	const char *value = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(of, field));

	return value != NULL ? value : "";
}

bool ctl_is(const cJSON *of, const char *field)
{
	return cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(of, field));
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

void ctl_no_arguments(int argc, char **argv)
{
	if (argc > 1) {
		ctl_usage("unexpected argument: %s", argv[1]);
	}
}

/* --- the command line ------------------------------------------------------------------ */

/* Returns the values of all --url so far, with commas between them. */
static const char *add_url(const char *url)
{
	static char *urls;
	const size_t len = urls != NULL ? strlen(urls) : 0;

	urls = xrealloc(urls, len + strlen(url) + sizeof ",");
	(void)sprintf(urls + len, "%s%s", len > 0 ? "," : "", url);
	return urls;
}

/* Returns false after --help or --version. */
static bool parse(int argc, char **argv, struct ctl *ctl)
{
	static const struct option options[] = {{"socket", required_argument, NULL, 's'},
		{"url", required_argument, NULL, 'u'}, {"ca", required_argument, NULL, 'c'},
		{"token-file", required_argument, NULL, 't'}, {"json", no_argument, NULL, 'j'},
		{"help", no_argument, NULL, 'h'}, {"version", no_argument, NULL, 'v'}, {0}};
	int opt;

	while ((opt = getopt_long(argc, argv, "+", options, NULL)) != -1) {
		switch (opt) {
		case 's':
			ctl->socket = optarg;
			break;
		case 'u':
			ctl->socket = add_url(optarg);
			break;
		case 'c':
			(void)setenv(CTL_CA, optarg, 1); /* fails only without memory */
			break;
		case 't':
			(void)setenv(CTL_TOKEN, optarg, 1);
			break;
		case 'j':
			ctl->json = true;
			break;
		case 'h':
			(void)fputs(usage, stdout);
			commands_help(NULL);
			(void)fputs(options_help, stdout);
			return false;
		case 'v':
			(void)printf("coordctl %s (%s)\n", COORDFS_VERSION, coordfs_commit);
			return false;
		default:
			ctl_usage("the option is not known or lacks its value");
		}
	}
	return true;
}

static bool is_help(const char *word)
{
	return word != NULL && (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0);
}

/* Find the command, and answer --help right behind its name; what follows later may be meant for
 * another program. NULL: there is nothing left to do. */
static const struct command *find_command(char **words, int *ret_words)
{
	const struct command *c = command_find(words, ret_words);

	if (c != NULL && is_help(words[*ret_words])) {
		command_help(c);
		return NULL;
	}
	if (c == NULL && *ret_words == 1 && is_help(words[1])) {
		(void)fputs(usage, stdout);
		commands_help(words[0]);
		return NULL;
	}
	if (c == NULL) {
		ctl_usage("there is no command '%s%s%s'", words[0],
			*ret_words == 1 && words[1] != NULL ? " " : "",
			*ret_words == 1 && words[1] != NULL ? words[1] : "");
	}
	return c;
}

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

int main(int argc, char **argv)
{
	const char *url = getenv("COORDFS_URL");
	struct ctl ctl = {.socket = url != NULL ? url : getenv("COORDFS_SOCKET")};
	int first, words;

	open_standard();
	(void)setlocale(LC_CTYPE, "C.UTF-8"); /* reports are UTF-8, whatever the locale */
	if (!parse(argc, argv, &ctl)) {
		return CTL_OK;
	}
	if (optind >= argc) {
		ctl_usage("which command?");
	}
	current = find_command(argv + optind, &words);
	if (current == NULL) {
		end(CTL_OK);
	}
	if (!current->offline) { /* the others wait for children of their own */
		signals_act_as_init();
	}
	if (ctl.socket == NULL && !current->offline) {
		ctl.socket = ctl_find_socket();
	}
	first = optind + words - 1;
	optind = 0; /* restart getopt for the command's own options */
	end(current->run(&ctl, argc - first, argv + first));
}
