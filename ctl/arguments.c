/*
 * arguments.c - the order of words on the command line of coordctl:
 *
 *   [SHARED-OPTION...] COMMAND [OPTION | OPERAND]... [-- OPERAND...]
 *
 * Options also end where messages or the words of another program begin.
 */
#include "ctl/arguments.h"

#include <ctype.h>
#include <stdio.h>

#include "common/spelling.h"
#include "include/coordfs/cache.h"
#include "ctl/cluster/explain.h"
#include "ctl/http/client.h"

#define COMPLETE_MAX_MS 2000u /* for the node's list of names; a person waits */

/* --- reading ---------------------------------------------------------------------------------- */

/* Walks through the words that can follow the name of a group. Initialise as {commands}. */
struct verbs {
	const struct command *next;
	char word[32];
	const char *does; /* "": the word is a group again */
};

static bool next_verb(struct verbs *v, const char *group)
{
	while (v->next->name != NULL) {
		const struct command *c = v->next++;
		const char *rest = command_in_group(c, group);
		const size_t len = rest != NULL ? strcspn(rest, " ") : 0;

		if (rest != NULL && (strncmp(v->word, rest, len) != 0 || v->word[len] != '\0')) {
			(void)snprintf(v->word, sizeof v->word, "%.*s", (int)len, rest);
			v->does = rest[len] == '\0' ? c->does : "";
			return true;
		}
	}
	return false;
}

/* The only command of several words that ends with `word`, as "queue push" does; or NULL. */
static const char *command_ending_with(const char *word)
{
	const char *found = NULL;

	for (const struct command *c = commands; c->name != NULL; c++) {
		const char *blank = strchr(c->name, ' ');

		if (blank != NULL && strcmp(blank + 1, word) == 0) {
			if (found != NULL) {
				return NULL;
			}
			found = c->name;
		}
	}
	return found;
}

/* Ends the process if `word` looks like a mistake for one verb of the group. */
static void suggest_verb(const char *group, const char *word)
{
	const char *meant = group[0] == '\0' ? command_ending_with(word) : NULL;
	struct verbs v = {commands};

	while (meant == NULL && next_verb(&v, group)) {
		if (name_is_like(word, v.word) || name_is_like(v.word, word)) {
			meant = v.word;
		}
	}
	if (meant != NULL) {
		ctl_usage("'%s' is not a command: did you mean '%s'?", word, meant);
	}
}

/* `word`: what stands in place of a verb; NULL: nothing. */
static _Noreturn void refuse_verb(const char *group, const char *word)
{
	char all[512] = "";

	for (struct verbs v = {commands}; next_verb(&v, group);) {
		const size_t len = strlen(all);

		(void)snprintf(all + len, sizeof all - len, "%s%s", len > 0 ? ", " : "", v.word);
	}
	if (word == NULL) {
		ctl_usage("the command is missing: one of %s", all);
	}
	suggest_verb(group, word);
	ctl_usage("'%s' is not a command: choose one of %s", word, all);
}

static bool next_is(const struct arguments *a, const char *word)
{
	return *a->cli.words != NULL && strcmp(*a->cli.words, word) == 0;
}

/* Take the next word if it continues the name of a command. */
static bool extend_name(struct arguments *a)
{
	const size_t len = strlen(a->name);

	for (struct verbs v = {commands}; next_verb(&v, a->name);) {
		if (next_is(a, v.word)) {
			(void)snprintf(a->name + len, sizeof a->name - len, "%s%s",
				len > 0 ? " " : "", *a->cli.words++);
			return true;
		}
	}
	return false;
}

static void read_name(struct arguments *a, struct ctl *ctl)
{
	if (!extend_name(a)) {
		refuse_verb(a->name, *a->cli.words);
	}
	if (a->own != NULL) { /* as in: token --client list */
		ctl_usage("'--%s' is not an option here", a->own->name);
	}
	(void)extend_name(a); /* a name may have only one word */
	a->command = command_find(a->name);
	if (a->command != NULL) {
		ctl->command = a->command->name;
		a->cli.options = a->command->options;
		a->cli.shared = commands_shared;
		cli_defaults(a->command->options, ctl);
		a->options_ended = a->command->any_name && *a->cli.words != NULL &&
				   a->cli.words[1] == NULL && !next_is(a, "-h") &&
				   !next_is(a, "--help");
		a->has_dashes = false;
	}
}

/* `help COMMAND` is another way to write `COMMAND --help`. */
static void read_help_topic(struct arguments *a, struct ctl *ctl)
{
	while (a->command == NULL && *a->cli.words != NULL && !cli_is_option(*a->cli.words)) {
		read_name(a, ctl);
	}
	ctl->help = true;
}

static void read_dashes(struct arguments *a)
{
	a->cli.words++;
	a->options_ended = a->has_dashes = true;
}

/* The number of operands before a program or messages. */
static size_t leading(const struct command *c)
{
	return strstr(c->operands, " VALUE -- ") != NULL ? 2 : 1;
}

static void read_operand(struct arguments *a, struct ctl *ctl)
{
	const enum command_rest rest = a->command->rest;
	const struct cli_option *last = a->cli.last;

	if (a->n_operands == 0 && !a->options_ended && last != NULL && last->value != NULL &&
		strcmp(last->value, "TIME") == 0) {
		ctl->open_option = last->name;
		ctl->open_time = a->cli.value;
	}
	ctl->operands[a->n_operands++] = *a->cli.words++;
	if (rest != REST_OPERANDS && a->n_operands == leading(a->command) && next_is(a, "--")) {
		read_dashes(a);
		ctl->open_time = rest == REST_PROGRAM ? NULL : ctl->open_time;
	}
	a->options_ended |= rest == REST_MESSAGES ||
			    (rest == REST_PROGRAM && a->n_operands > leading(a->command));
}

static bool is_shared(const struct cli_option *option)
{
	const struct cli_option *o = commands_shared;

	while (o->name != NULL && o != option) {
		o++;
	}
	return o == option;
}

/* A command that is also a group, and has operands, takes any word that is no verb as the first. */
static bool name_goes_on(const struct arguments *a)
{
	const bool has_operands = a->command != NULL && a->command->operands[0] != '\0';
	bool has_verbs = false;

	for (struct verbs v = {commands}; next_verb(&v, a->name); has_verbs = true) {
		if (has_operands && next_is(a, v.word)) {
			return a->n_operands == 0 && !a->options_ended;
		}
	}
	return has_verbs && !has_operands;
}

bool arguments_read(struct arguments *a, char **words, struct ctl *ctl)
{
	size_t n = 0;
	bool valid = true;

	while (words[n] != NULL) {
		n++;
	}
	ctl->operands = xcalloc(n + 1, sizeof *ctl->operands); /* until the process ends */
	ctl->timeout_ms = ctl->dead = ctl->later = CTL_UNSET;
	ctl->keep_ms = ctl->max_bytes = ctl->max_entries = CTL_UNSET;
	commands_init(ctl);
	a->cli = (struct cli){
		.options = commands_shared, .into = ctl, .words = words, .takes_empty = true};
	while (valid && *a->cli.words != NULL && !ctl->help && !ctl->version) {
		if (!a->options_ended && next_is(a, "--")) {
			read_dashes(a);
		} else if (!a->options_ended && cli_is_option(*a->cli.words)) {
			valid = cli_read(&a->cli);
			a->own = is_shared(a->cli.last) ? a->own : a->cli.last;
		} else if (a->command == NULL && next_is(a, "help")) {
			a->cli.words++;
			read_help_topic(a, ctl);
		} else if (a->name[0] == '\0' && next_is(a, "version")) {
			ctl->version = true;
		} else if (a->command == NULL || name_goes_on(a)) {
			read_name(a, ctl);
		} else {
			read_operand(a, ctl);
		}
	}
	return valid;
}

/* --- checks ----------------------------------------------------------------------------------- */

static void check_count(const struct command *c, char **operand)
{
	CLEANUP(freep) char *synopsis = xstrdup(c->operands);
	bool optional = false;

	for (char *rest = synopsis, *word; (word = strsep(&rest, " ")) != NULL && *word != '\0';) {
		optional = optional || word[0] == '[';
		if (strcmp(word + (word[0] == '['), "--") == 0) {
			continue;
		}
		if (*operand == NULL && !optional) {
			ctl_usage("%.*s is missing", (int)strcspn(word, "[."), word);
		}
		if (*operand == NULL || (rest == NULL && strstr(word, "...") != NULL)) {
			return;
		}
		operand++;
	}
	if (*operand != NULL) {
		ctl_usage("'%s' is one word too many: the command takes %s", *operand,
			c->operands[0] != '\0' ? c->operands : "only options");
	}
}

/* The option that the word names in full, as --NAME, --NAME=VALUE, -L or -LVALUE; NULL: none. */
static const struct cli_option *option_named(const struct cli_option *options, const char *word)
{
	for (const struct cli_option *o = options; o->name != NULL && word[0] == '-'; o++) {
		const size_t len = strlen(o->name);

		if (word[1] == '-' && strncmp(word + 2, o->name, len) == 0 &&
			(word[2 + len] == '\0' || (word[2 + len] == '=' && o->value != NULL))) {
			return o;
		}
		if (o->letter != 0 && word[1] == o->letter &&
			(word[2] == '\0' || o->value != NULL)) {
			return o;
		}
	}
	return NULL;
}

/* Are all words options and their values? Then the messages were meant to come from the input. */
static bool are_all_options(const struct command *c, char **words)
{
	for (; *words != NULL; words++) {
		const struct cli_option *o = option_named(c->options, *words);
		bool has_value;

		if (o == NULL) {
			o = option_named(commands_shared, *words);
		}
		if (o == NULL) {
			return false;
		}
		has_value = (*words)[1] == '-' ? strchr(*words, '=') != NULL : (*words)[2] != '\0';
		if (o->value != NULL && !has_value && words[1] != NULL) {
			words++;
		}
	}
	return true;
}

/* Options after the name of the queue were probably not meant as messages. */
static void check_messages(const struct command *c, char **messages)
{
	const bool only_options = are_all_options(c, messages);
	const char *suspect = NULL;

	for (char **m = messages; *m != NULL && strcmp(*m, "--") != 0; m++) {
		const struct cli_option *o = option_named(c->options, *m);

		if (o != NULL && (*m)[1] == '-' && (o->value != NULL || only_options)) {
			ctl_usage("%s comes before the name of the queue; to push this very text, "
				  "write -- before the first message",
				*m);
		}
		if (suspect == NULL && (*m)[0] == '-' &&
			(isalpha((unsigned char)(*m)[1 + ((*m)[1] == '-')]) ||
				strcmp(*m, "-0") == 0)) {
			suspect = *m;
		}
	}
	if (suspect != NULL) {
		(void)fprintf(stderr,
			"coordctl: %s: warning: '%s' is taken as a message. Options come before "
			"the name of the queue; -- after the name turns this warning off\n",
			c->name, suspect);
	}
}

/* The node would speak of an empty name, or of a slash. The status is that of its refusal. */
static void refuse_path(const struct command *c, const char *name)
{
	const char *slash = strrchr(name, '/'), *value = strstr(name, "/cache/");

	if (c->run == ctl_lock_break && slash == name && strlen(name) == CORE_CACHE_LOCK_NAME_LEN &&
		name[1] == '0') {
		return; /* a lock on a value that has no key to show */
	}
	if (c->run == ctl_lock_break && value != NULL && strchr("/.", name[0]) != NULL) {
		ctl_fail(CTL_FAILED, "%s: NAME: '%s' is a path: give only %s", c->name, name,
			value + 1);
	}
	if (name[0] == '/' || strncmp(name, "./", 2) == 0 || strncmp(name, "../", 3) == 0) {
		ctl_fail(CTL_FAILED, "%s: NAME: '%s' is a path: give only the name of the %s%s%s",
			c->name, name, c->names == NAMES_LOCK ? "lock" : "queue",
			slash[1] != '\0' ? ", " : "", slash + 1);
	}
}

void arguments_check(const struct arguments *a, const struct ctl *ctl)
{
	if (a->command == NULL) {
		refuse_verb(a->name, NULL);
	}
	if (ctl->cluster != NULL && ctl->socket != NULL) {
		ctl_usage("--cluster does not go with --socket or --url: give only one of them");
	}
	check_count(a->command, ctl->operands);
	if (ctl->operands[0] != NULL &&
		(a->command->names == NAMES_LOCK || a->command->names == NAMES_QUEUE)) {
		refuse_path(a->command, ctl->operands[0]);
	}
	if (a->command->rest == REST_MESSAGES && !a->has_dashes) {
		check_messages(a->command, ctl->operands + 1);
	}
}

/* --- completion ------------------------------------------------------------------------------- */

static bool is_printable(const char *name)
{
	while (*name != '\0' && !iscntrl((unsigned char)*name)) {
		name++;
	}
	return *name == '\0';
}

static void offer_names(const struct ctl *ctl, const struct command *command, const char *begun)
{
	const bool of_locks = command->names == NAMES_LOCK;
	struct client *c = client_new(ctl->socket != NULL ? ctl->socket : ctl_find_socket(ctl));
	struct answer a = {0};
	const cJSON *row;

	/* Without an answer, nothing is offered. */
	a = CALL(c, of_locks ? "/lock/status" : "/queue/status",
		.deadline_ms = call_in(COMPLETE_MAX_MS), .no_pause = true);
	cJSON_ArrayForEach(
		row, cJSON_GetObjectItemCaseSensitive(a.json, of_locks ? "locks" : "queues"))
	{
		const bool is_of_value = ctl_text(row, "name")[0] == '/';

		if (is_printable(ctl_shown_name(row)) &&
			(!is_of_value || command->run == ctl_lock_break)) {
			cli_offer(begun, "", ctl_shown_name(row), "");
		}
	}
	answer_fini(&a);
	client_free(c);
}

void arguments_complete(char **words, struct ctl *ctl)
{
	const char *begun = cli_cut_last(words);
	struct arguments a = {0};
	const bool valid = arguments_read(&a, words, ctl);
	const struct command *c = a.command;

	if ((!valid && !cli_lacks_value(&a.cli)) ||
		(!a.options_ended && cli_complete(&a.cli, begun))) {
		return;
	}
	for (struct verbs v = {commands}; a.n_operands == 0 && next_verb(&v, a.name);) {
		cli_offer(begun, "", v.word, v.does);
	}
	if (c == NULL) {
		return;
	}
	if (a.n_operands >= leading(c) && c->rest == REST_PROGRAM) {
		(void)printf("command\t%zu\n", a.n_operands + 1 - leading(c));
	} else if (a.n_operands == 0 && c->names == NAMES_FILE) {
		(void)puts("files");
	} else if (a.n_operands == 0 && c->names == NAMES_MESSAGE) {
		explain_offer(begun);
	} else if (a.n_operands == 0 && c->names != NAMES_NONE) {
		offer_names(ctl, c, begun);
	}
}
