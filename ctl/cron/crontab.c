/*
 * crontab.c - see crontab.h.
 */
#include "ctl/cron/crontab.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "common/files.h"
#include "ctl/cron/hash.h"
#include "ctl/table.h"

#define BLANKS " \t"
#define NO_BREAK_SPACE "\xc2\xa0"
#define PROGRAM_BYTES 32 /* of the program's name in the name of a job; arbitrary */

static const struct cron_settings defaults = {
	.retry_delay_ms = MINUTE_MS, .grace_ms = 10 * MINUTE_MS};

const struct cron_setting cron_setting_rows[] = {
	{"retries", offsetof(struct cron_settings, retries), {QUANTITY_COUNT, 0, CRON_RETRIES_MAX}},
	{"retry-delay", offsetof(struct cron_settings, retry_delay_ms),
		{QUANTITY_SECONDS, 0, DAY_MS}},
	{"grace", offsetof(struct cron_settings, grace_ms),
		{QUANTITY_SECONDS, SECOND_MS, 7 * DAY_MS}},
	{"max-time", offsetof(struct cron_settings, max_time_ms),
		{QUANTITY_SECONDS, 0, 365 * DAY_MS}},
	{NULL},
};

struct reader {
	struct crontab *tab;
	unsigned line;
	struct cron_settings next; /* of the next job */
	bool has_settings;         /* a comment has changed them */
	char name_above[CRON_NAME_MAX + 1];
	char zone[ZONE_NAME_MAX + 1];
};

static bool PRINTF_LIKE(2, 3) refuse(const struct reader *r, const char *fmt, ...)
{
	char *error = r->tab->error;
	const int len = r->line != 0 ? sprintf(error, "line %u: ", r->line) : 0;
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(error + len, sizeof r->tab->error - (size_t)len, fmt, ap);
	va_end(ap);
	table_clean(error, strlen(error));
	return false;
}

/* Web pages and files that were joined with cat(1) bring the last three. */
static char *trim(char *text)
{
	static const char *const blanks[] = {
		" ", "\t", NO_BREAK_SPACE, "\xe2\x80\x8b", "\xef\xbb\xbf"};
	size_t end = strlen(text);

	for (size_t i = 0; i < ARRAY_SIZE(blanks);) {
		const size_t len = strlen(blanks[i]);

		if (end >= len && memcmp(text, blanks[i], len) == 0) {
			text += len;
		} else if (end < len || memcmp(text + end - len, blanks[i], len) != 0) {
			i++;
			continue;
		}
		end -= len;
		i = 0;
	}
	text[end] = '\0';
	return text;
}

/* --- comments -------------------------------------------------------------------------- */

bool cron_name_is_valid(const char *name)
{
	const size_t len = strlen(name);
	char plain[CRON_NAME_MAX + 1];

	if (len == 0 || len > CRON_NAME_MAX || name[0] == '.' || strpbrk(name, "/@\t\n") != NULL) {
		return false;
	}
	table_clean(memcpy(plain, name, len), len);
	return strcmp(plain, name) == 0;
}

static bool take_name(struct reader *r, const char *name)
{
	if (r->next.name[0] != '\0') {
		return refuse(r, "the next job is called '%s' already", r->next.name);
	}
	if (!cron_name_is_valid(name)) {
		return refuse(r,
			"the name is not valid: give 1 to %d bytes, without / or @, and with no . "
			"in front",
			CRON_NAME_MAX);
	}
	memcpy(r->next.name, name, strlen(name) + 1);
	return true;
}

bool cron_resembles(const char *word, const char *meant)
{
	for (; *word != '\0' && strncasecmp(word, meant, 1) == 0; word++) {
		meant++;
	}
	if (*word == '\0' || *meant == '\0') {
		return strlen(word) + strlen(meant) <= 1;
	}
	return strcasecmp(word + 1, meant + 1) == 0 || strcasecmp(word, meant + 1) == 0 ||
	       strcasecmp(word + 1, meant) == 0 ||
	       (strncasecmp(word, meant + 1, 1) == 0 && strncasecmp(word + 1, meant, 1) == 0 &&
		       strcasecmp(word + 2, meant + 2) == 0);
}

static void note_misspelling(struct reader *r, const char *word)
{
	static const char *const meant[][2] = {{"name", "name"}, {"retries", "retries"},
		{"retry", "retries"}, {"retry-delay", "retry-delay"}, {"grace", "grace"},
		{"max-time", "max-time"}, {"timeout", "max-time"}};
	struct crontab *tab = r->tab;

	for (size_t i = 0; i < ARRAY_SIZE(meant); i++) {
		if (cron_resembles(word, meant[i][0])) {
			GROW(tab->misspelt, tab->misspelt_cap, tab->n_misspelt + 1);
			tab->misspelt[tab->n_misspelt++] =
				(struct cron_misspelling){r->line, meant[i][1]};
			return;
		}
	}
}

/* A job that is commented out takes its settings with it. Otherwise the next job would get its
 * name, and hide that it no longer runs. */
static bool read_comment(struct reader *r, char *text)
{
	char *colon = strchr(text, ':'), error[SCHEDULE_ERROR_MAX + 1];
	struct quantity_error cause;
	const char *word, *value;

	if (schedule_parse(&(struct schedule){0}, text, error) != NULL) {
		if (r->has_settings) {
			r->tab->unused_settings_line = r->line;
		}
		if (r->next.name[0] != '\0') {
			memcpy(r->name_above, r->next.name, sizeof r->name_above);
		}
		r->has_settings = false;
		r->next = defaults;
		return true;
	}
	if (colon == NULL) {
		return true;
	}
	*colon = '\0';
	word = trim(text);
	value = trim(colon + 1);
	if (strcmp(word, "name") == 0) { /* "Name:" is more likely the author's */
		r->has_settings = true;
		return take_name(r, value);
	}
	for (const struct cron_setting *s = cron_setting_rows; s->word != NULL; s++) {
		uint64_t *into = (uint64_t *)(void *)((char *)&r->next + s->offset);

		if (strcasecmp(word, s->word) != 0) {
			continue;
		}
		r->has_settings = true;
		if (!quantity_parse(&s->range, value, into, &cause)) {
			return refuse(r, "'%s' %s", s->word, cause.text);
		}
		return true;
	}
	if (strpbrk(value, BLANKS) == NULL) {
		note_misspelling(r, word);
	}
	return true;
}

/* --- variables ------------------------------------------------------------------------- */

/* Quotes that do not enclose all of the text stay, as in "$HOME/notify" "$COORDFS_JOB". */
static char *unquoted(char *text)
{
	const size_t len = strlen(text);

	if (len >= 2 && (text[0] == '"' || text[0] == '\'') &&
		strchr(text + 1, text[0]) == text + len - 1) {
		text[len - 1] = '\0';
		return text + 1;
	}
	return text;
}

static bool is_variable(const char *line)
{
	const size_t len = strcspn(line, BLANKS "=");

	return len > 0 && line[len + strspn(line + len, BLANKS)] == '=' &&
	       strchr("*@", line[0]) == NULL;
}

const char *cron_short_name(const char *name)
{
	const char *slash = strchr(name, '/');

	return slash != NULL ? slash + 1 : name;
}

void cron_list_name(struct cron_name_list *list, const char *name)
{
	const size_t room = sizeof list->text - list->len;
	char *end = list->text + list->len;

	if (list->n_omitted == 0 && strlen(name) + sizeof ",  and 1000000 more" <= room) {
		list->len += (size_t)snprintf(end, room, "%s%s", list->len > 0 ? ", " : "", name);
	} else {
		(void)snprintf(end, room, " and %zu more", ++list->n_omitted);
	}
}

bool crontab_name_is_valid(const char *name, size_t len)
{
	size_t i = 0;

	while (i < len && (isalnum((unsigned char)name[i]) || name[i] == '-' || name[i] == '_')) {
		i++;
	}
	return len > 0 && len <= CRONTAB_NAME_MAX && i == len;
}

static bool name_crontab(struct reader *r, const char *name)
{
	if (r->tab->prefix[0] != '\0' || r->tab->n_jobs > 0) {
		return refuse(r, "CRONTAB_NAME is for the whole file: set it once, above all jobs");
	}
	if (!crontab_name_is_valid(name, strlen(name))) {
		return refuse(r, "CRONTAB_NAME is not valid: give 1 to %d letters, digits, - or _",
			CRONTAB_NAME_MAX);
	}
	memcpy(stpcpy(r->tab->prefix, name), "/", 2);
	return true;
}

static bool read_variable(struct reader *r, char *line)
{
	struct crontab *tab = r->tab;
	char *equals = strchr(line, '=');
	const char *value = unquoted(trim(equals + 1)), *name;

	*equals = '\0';
	name = unquoted(trim(line));
	if (name[0] == '\0') {
		return refuse(r, "the name of the variable is missing");
	}
	if (strcmp(name, "CRONTAB_NAME") == 0 && !name_crontab(r, value)) {
		return false;
	}
	if (strcmp(name, "CRON_TZ") == 0) {
		if (value[0] != '\0' && !zone_exists(value)) {
			return refuse(r,
				"this machine has no time zone '%s': write it as in Europe/Berlin, "
				"and "
				"install the package tzdata",
				value);
		}
		(void)snprintf(
			r->zone, sizeof r->zone, "%s", value[0] != '\0' ? value : tab->local_zone);
	}
	GROW(tab->variables, tab->variables_cap, tab->n_variables + 1);
	NEED_MEMORY(asprintf(&tab->variables[tab->n_variables++], "%s=%s", name, value) >= 0);
	return true;
}

char *cron_environment_line(char *line)
{
	const char *value;
	char *equals;

	line[strcspn(line, "#\r\n")] = '\0'; /* as pam_env(8) does, also within quotes */
	line = trim(line);
	if (strncmp(line, "export ", strlen("export ")) == 0) {
		line = trim(line + strlen("export "));
	}
	equals = line + strcspn(line, BLANKS "=");
	if (equals == line || *equals != '=') {
		return NULL;
	}
	value = unquoted(equals + 1);
	memmove(equals + 1, value, strlen(value) + 1);
	return line;
}

const char *crontab_variable(
	const struct crontab *tab, const struct cron_job *job, const char *name)
{
	const size_t len = strlen(name);

	for (size_t i = job->n_variables; i-- > 0;) {
		if (strncmp(tab->variables[i], name, len) == 0 && tab->variables[i][len] == '=') {
			return tab->variables[i] + len + 1;
		}
	}
	return "";
}

const struct cron_job *crontab_notifying_job(const struct crontab *tab)
{
	static const char *const names[] = {"CRON_NOTIFY", "MAILTO"};

	for (size_t n = 0; n < ARRAY_SIZE(names); n++) {
		for (size_t i = 0; i < tab->n_jobs; i++) {
			if (crontab_variable(tab, &tab->jobs[i], names[n])[0] != '\0') {
				return &tab->jobs[i];
			}
		}
	}
	return tab->jobs;
}

/* --- jobs ------------------------------------------------------------------------------ */

/* The first % ends the command, and each later one a line of its input. \% is a plain %, and in the
 * command, \\ is one backslash. */
static void split_command(struct cron_job *job, const char *text)
{
	char *to = job->command = xcalloc(strlen(text) + 1, 1);
	bool is_input = false;

	job->input = xcalloc(strlen(text) + 1, 1);
	for (; *text != '\0'; text++) {
		if (text[0] == '\\' && (text[1] == '%' || (text[1] == '\\' && !is_input))) {
			*to++ = *++text;
		} else if (text[0] == '\\' && text[1] != '\0') {
			*to++ = *text++;
			*to++ = *text;
		} else if (*text != '%') {
			*to++ = *text;
		} else if (is_input) {
			*to++ = '\n';
		} else {
			is_input = true;
			to = job->input;
		}
	}
	if (job->input[0] != '\0' && to[-1] != '\n') {
		*to = '\n'; /* in the place of the first % */
	}
}

static const struct cron_job *job_called(const struct crontab *tab, const char *name)
{
	for (size_t i = 0; i < tab->n_jobs; i++) {
		if (strcmp(cron_short_name(tab->jobs[i].is.name), name) == 0) {
			return &tab->jobs[i];
		}
	}
	return NULL;
}

/* The program and a hash of the command, such as backup.sh-5d41402a, and a number for a repeat.
 * A command that begins with NAME=VALUE gives no program: everybody sees the names of jobs, and
 * the value may be a password. */
static void name_after(const struct crontab *tab, const char *command, char *ret_name)
{
	const char *end = command + strcspn(command, BLANKS), *begin = end;
	const bool is_assignment = memchr(command, '=', (size_t)(end - command)) != NULL;
	size_t len = 0;

	while (!is_assignment && begin > command && begin[-1] != '/') {
		begin--;
	}
	for (; begin < end && len < PROGRAM_BYTES; begin++) {
		if (isalnum((unsigned char)*begin) || (len > 0 && strchr("._-", *begin) != NULL)) {
			ret_name[len++] = *begin;
		}
	}
	len += (size_t)sprintf(ret_name + len, "%s-%08x", len > 0 ? "" : "job", cron_hash(command));
	for (unsigned n = 2; job_called(tab, ret_name) != NULL; n++) {
		(void)sprintf(ret_name + len, "-%u", n);
	}
}

static bool read_job(struct reader *r, const char *line)
{
	struct crontab *tab = r->tab;
	struct cron_job job = {.line = r->line, .is = r->next, .n_variables = tab->n_variables};
	const struct cron_job *namesake = job_called(tab, job.is.name);
	char error[SCHEDULE_ERROR_MAX + 1];
	const char *command = schedule_parse(&job.schedule, line, error);

	if (command == NULL) {
		return refuse(r, "%s%s", error,
			strstr(line, NO_BREAK_SPACE) != NULL ? "; the line has a no-break space"
							     : "");
	}
	if (command[0] == '\0' || command[0] == '%') {
		return refuse(r, "the command is missing after '%s'", job.schedule.text);
	}
	if (strchr("*?", command[0]) != NULL && strcspn(command, BLANKS) == 1) {
		return refuse(r, "the schedule has six fields: write five, or @every for seconds");
	}
	if (namesake != NULL) {
		return refuse(
			r, "the job of line %u is called '%s' too", namesake->line, job.is.name);
	}
	if (tab->n_jobs == CRON_JOBS_MAX) {
		return refuse(r, "there are too many jobs: the limit is %d", CRON_JOBS_MAX);
	}
	job.is_named = r->next.name[0] != '\0';
	if (!job.is_named) {
		name_after(tab, command, r->next.name);
	}
	memcpy(stpcpy(job.is.name, tab->prefix), r->next.name, strlen(r->next.name) + 1);
	memcpy(job.zone, r->zone, sizeof job.zone);
	memcpy(job.name_above, r->name_above, sizeof job.name_above);
	job.hash = cron_hash(command);
	split_command(&job, command);
	GROW(tab->jobs, tab->jobs_cap, tab->n_jobs + 1);
	tab->jobs[tab->n_jobs++] = job;
	r->has_settings = false;
	r->next = defaults;
	return true;
}

/* --- the file -------------------------------------------------------------------------- */

static bool read_line(struct reader *r, char *line)
{
	if (line[0] == '#') {
		return read_comment(r, trim(line + strspn(line, "#")));
	}
	if (is_variable(line)) {
		return read_variable(r, line);
	}
	if (line[0] != '\0' && !read_job(r, line)) {
		return false;
	}
	r->name_above[0] = '\0';
	return true;
}

bool crontab_parse(struct crontab *ret_tab, const char *text, size_t len)
{
	struct reader r = {.tab = ret_tab, .next = defaults};
	CLEANUP(freep) char *copy = memcpy(xcalloc(len + 1, 1), text, len);

	*ret_tab = (struct crontab){0};
	if (strlen(copy) != len) {
		return refuse(&r, "it has NUL bytes: save it as plain text, not as UTF-16");
	}
	if (copy[strspn(copy, BLANKS "\r\n")] == '\0') { /* as after `generate >FILE` has failed */
		return refuse(&r, "it is empty: to have no jobs, comment them out");
	}
	zone_local_name(ret_tab->local_zone);
	memcpy(r.zone, ret_tab->local_zone, sizeof r.zone);
	for (char *rest = copy; *rest != '\0';) {
		char *line = rest, *end = line + strcspn(line, "\r\n");

		rest = end + (*end != '\0') + (strncmp(end, "\r\n", 2) == 0);
		r.line++;
		ret_tab->unfinished_line = *end == '\0' ? r.line : 0;
		*end = '\0';
		if (!read_line(&r, trim(line))) {
			return false;
		}
	}
	return true;
}

bool crontab_read(struct crontab *ret_tab, const char *path)
{
	const struct reader r = {.tab = ret_tab};
	CLEANUP(freep) char *text = xmalloc(CRONTAB_BYTES_MAX + 1);
	CLEANUP(fclosep) FILE *file = fopen(path, "re");
	const size_t len = file != NULL ? fread(text, 1, CRONTAB_BYTES_MAX + 1, file) : 0;

	*ret_tab = (struct crontab){0};
	if (file == NULL || ferror(file)) {
		return refuse(&r, "it cannot be read: %s", strerror(errno));
	}
	if (len > CRONTAB_BYTES_MAX) {
		return refuse(&r, "it is larger than %u MiB", CRONTAB_BYTES_MAX >> 20);
	}
	if (strcmp(path, "/etc/crontab") == 0 || strncmp(path, "/etc/cron.d/", 12) == 0) {
		return refuse(&r,
			"it is a crontab of the system, which names a user in each line, and "
			"which cron(8) runs too: copy the jobs, without the user");
	}
	return crontab_parse(ret_tab, text, len);
}

static bool has_unnamed_line(const struct crontab *tab, uint32_t hash)
{
	for (size_t i = 0; i < tab->n_jobs; i++) {
		if (!tab->jobs[i].is_named && tab->jobs[i].hash == hash) {
			return true;
		}
	}
	return false;
}

/* The file alone cannot show the mistake: an unrelated line may follow a job that is switched off.
 */
bool crontab_keeps_job_names(const struct crontab *was, struct crontab *tab)
{
	for (size_t i = 0; i < tab->n_jobs; i++) {
		const struct cron_job *job = &tab->jobs[i];
		const char *name = job->name_above;

		if (!job->is_named && name[0] != '\0' && job_called(was, name) != NULL &&
			job_called(tab, name) == NULL && !has_unnamed_line(was, job->hash)) {
			return refuse(&(struct reader){tab, job->line},
				"the job '%s' would lose its name and settings to the line that is "
				"commented out: move that line above '# name:'. If this is another "
				"job, give it a name",
				name);
		}
	}
	return true;
}

void crontab_fini(struct crontab *tab)
{
	for (size_t i = 0; i < tab->n_jobs; i++) {
		free(tab->jobs[i].command);
		free(tab->jobs[i].input);
	}
	for (size_t i = 0; i < tab->n_variables; i++) {
		free(tab->variables[i]);
	}
	free(tab->jobs);
	free(tab->variables);
	free(tab->misspelt);
	*tab = (struct crontab){0};
}
