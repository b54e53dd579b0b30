/*
 * problem_table_test.c - the alert rules, the manual and the description of the API follow the
 * tables of problems and metrics.
 *
 * With COORDFS_REWRITE=1, the test writes etc/kubernetes/chart/alerts.yml instead of comparing it.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/reports/metrics.h"
#include "include/coordfs/problem_table.h"
#include "core/wire.h"

#define ALERTS SOURCE_DIR "/etc/kubernetes/chart/alerts.yml"

static char *read_file(const char *path)
{
	FILE *f = fopen(path, "re");
	char *text = NULL;
	size_t size = 0;

	assert_non_null(f);
	assert_true(getdelim(&text, &size, '\0', f) > 0);
	assert_int_equal(fclose(f), 0);
	return text;
}

static void PRINTF_LIKE(2, 3) assert_in_file(const char *path, const char *format, ...)
{
	CLEANUP(freep) char *text = read_file(path);
	char wanted[512];
	va_list args;

	va_start(args, format);
	(void)vsnprintf(wanted, sizeof wanted, format, args);
	va_end(args);
	if (strstr(text, wanted) == NULL) {
		fail_msg("%s lacks: %s", path, wanted);
	}
}

/* Count the rows of the table with this header. */
static size_t rows_below(const char *path, const char *header)
{
	CLEANUP(freep) char *text = read_file(path);
	const char *line = strstr(text, header);
	size_t lines = 0;

	assert_non_null(line);
	for (; line[0] == '|'; line += strcspn(line, "\n") + 1) {
		lines++;
	}
	return lines - 2;
}

static const char *const levels[PROBLEM_LEVELS_] = {
	[PROBLEM_CRITICAL] = "critical", [PROBLEM_WARNING] = "warning", [PROBLEM_NOTICE] = "info"};

static bool is_about_a_node(const struct problem_row *row)
{
	return row->label != NULL && strcmp(row->label, "node") == 0;
}

/* If a target has a label "node", Prometheus renames that of the series to "exported_node". */
static void print_series(struct wire_buf *b, const struct problem_row *row, const char *join)
{
	const bool is_merged = row->seen != SEEN_DIFFERENTLY, of_node = is_about_a_node(row);
	/* With a token, these series only repeat token_quota, which has its own rule. */
	const bool has_alias =
		row == problem_row(PROBLEM_QUOTA) || row == problem_row(PROBLEM_SHARE_OBJECTS);

	if (is_merged) {
		wire_buf_print(
			b, "max without (instance, pod, %s) (", of_node ? "exported_node" : "node");
	}
	wire_buf_print(b, "%scoordfs_problem{problem=\"%s\"%s}%s", of_node ? "label_replace(" : "",
		row->name, has_alias ? ",token=\"\"" : "", join);
	if (of_node) {
		wire_buf_print(b, ", \"node\", \"$1\", \"exported_node\", \"(.+)\")");
	}
	wire_buf_append(b, ")", is_merged);
}

/* There is one alert, whether all, some or none of the targets know the host name. */
static void print_expression(struct wire_buf *b, const struct problem_row *row)
{
	if (is_about_a_node(row)) {
		print_series(b, row,
			" * ignoring (problem, node_host) group_left (node_host) "
			"coordfs_node_info");
		wire_buf_print(b, "\n          or ignoring (node_host) ");
	}
	print_series(b, row, "");
	wire_buf_print(b, "\n");
}

static const char *operand_filter(const struct problem_row *row)
{
	if (row == problem_row(PROBLEM_CRON_JOB)) {
		return " | reReplaceAll `^once-per-cron.|@unsent$` ``";
	}
	return row == problem_row(PROBLEM_MESSAGES_LOST) ? " | reReplaceAll `@.*` ``" : "";
}

/* As advice_for(), but Prometheus puts in the name, and quotes it for a shell. */
static void print_advice(struct wire_buf *b, const struct problem_row *row)
{
	const char *rest = row->advice, *at;

	for (; (at = strstr(rest, "NAME`")) != NULL; rest = at + strlen("NAME")) {
		const char *space = memrchr(rest, ' ', (size_t)(at - rest));
		const bool is_value =
			memmem(rest, (size_t)(at - rest), "--name ", strlen("--name ")) != NULL;

		wire_buf_print(b, "%.*s %s'{{ $labels.%s%s | reReplaceAll `'` `'\\\\''` }}'",
			(int)(space - rest), rest, is_value ? "" : "-- ", row->label,
			operand_filter(row));
	}
	wire_buf_print(b, "%s", rest);
}

static void print_rule(struct wire_buf *b, const struct problem_row *row)
{
	wire_buf_print(b, "      - alert: %s\n        expr: ", row->alert);
	print_expression(b, row);
	wire_buf_print(b, "        for: %s\n", row->alert_after);
	wire_buf_print(b, "        labels: {severity: %s}\n", levels[row->level]);
	wire_buf_print(b, "        annotations:\n          summary: \"");
	if (row->seen == SEEN_DIFFERENTLY) {
		wire_buf_print(b, "{{ $labels.instance }}: ");
	}
	if (is_about_a_node(row)) {
		wire_buf_print(b, "{{ with $labels.node_host }}{{ . }}, {{ end }}");
	}
	if (row->label != NULL) {
		wire_buf_print(b, "%s {{ $labels.%s }}: ", row->label, row->label);
	}
	wire_buf_print(b, "%s\"\n          description: \"Next step: ", row->summary);
	print_advice(b, row);
	wire_buf_print(b, ".\"\n");
}

/* 26 hours: a nightly backup may be slow, and a day may have 25 hours. Each node has the time, but
 * one that is catching up has an older one. */
static const char backup_rules[] =
	"      - alert: CoordfsBackupOld\n"
	"        expr: time() - (max without (instance, pod, node) "
	"(coordfs_backup_last_success_timestamp_seconds) > 0) > 26 * 3600\n"
	"        for: 10m\n"
	"        labels: {severity: warning}\n"
	"        annotations:\n"
	"          summary: \"the last backup was saved {{ $value | humanizeDuration }} ago\"\n"
	"          description: \"Next step: run `coordctl backup FILE`, and find out why the "
	"nightly one does not run.\"\n"
	"      - alert: CoordfsNoBackup\n"
	"        expr: max without (instance, pod, node) "
	"(coordfs_backup_last_success_timestamp_seconds) == 0\n"
	"        for: 26h\n"
	"        labels: {severity: warning}\n"
	"        annotations:\n"
	"          summary: \"no backup was ever saved\"\n"
	"          description: \"Next step: set up a nightly backup as in "
	"docs/guide/maintain.md, or silence this alert.\"\n";

static void the_alert_rules_are_made_from_the_table(void **state)
{
	CLEANUP(wire_buf_fini) struct wire_buf b = {0};
	CLEANUP(freep) char *text = NULL;

	wire_buf_print(&b,
		"# Alert rules for Prometheus, made from core/reports/problem_table.c. "
		"Scrape GET /metrics of all nodes in a job whose name\n"
		"# begins with \"coordfs\": see docs/guide/monitor.md. `coordctl status` "
		"says more about each alert.\n"
		"groups:\n"
		"  - name: coordfs\n"
		"    rules:\n"
		"      - alert: CoordfsNodeDown\n"
		"        expr: up{job=~\"coordfs.*\"} == 0\n"
		"        for: 1m\n"
		"        labels: {severity: warning}\n"
		"        annotations:\n"
		"          summary: \"{{ $labels.instance }} does not answer: start "
		"coordd there\"\n");
	/* A pod that is gone is no target, so it has no `up` that could be 0. */
	wire_buf_print(&b, "      - alert: CoordfsAllNodesDown\n"
			   "        expr: max by (job, cluster, namespace, release) "
			   "(up{job=~\"coordfs.*\"}) == 0 or absent(up{job=~\"coordfs.*\"})\n"
			   "        for: 1m\n"
			   "        labels: {severity: critical}\n"
			   "        annotations:\n"
			   "          summary: \"no node answers, or Prometheus finds none: start "
			   "the servers\"\n");
	for (enum core_problem what = 0; what < PROBLEMS_; what++) {
		print_rule(&b, problem_row(what));
	}
	wire_buf_print(&b, "%s", backup_rules);
	wire_buf_append(&b, "", 1);
	if (getenv("COORDFS_REWRITE") != NULL) {
		FILE *f = fopen(ALERTS, "we");

		assert_non_null(f);
		assert_true(fputs((const char *)b.data, f) >= 0);
		assert_int_equal(fclose(f), 0);
	}
	text = read_file(ALERTS);
	if (strcmp(text, (const char *)b.data) != 0) {
		fail_msg("%s is outdated: run this test with COORDFS_REWRITE=1", ALERTS);
	}
}

static void each_problem_has_a_name_and_an_alert_of_its_own(void **state)
{
	for (enum core_problem what = 0; what < PROBLEMS_; what++) {
		const struct problem_row *row = problem_row(what);

		assert_non_null(row->advice);
		assert_int_equal(problem_named(row->name), what);
		assert_null(strpbrk(row->summary, "\"\\")); /* they are quoted without escapes */
		assert_null(strpbrk(row->advice, "\"\\"));
		for (enum core_problem other = 0; other < what; other++) {
			assert_string_not_equal(row->alert, problem_row(other)->alert);
		}
	}
}

static void the_manual_lists_the_problems(void **state)
{
	static const char manual[] = SOURCE_DIR "/docs/reference/problems.md";

	for (enum core_problem what = 0; what < PROBLEMS_; what++) {
		const struct problem_row *row = problem_row(what);

		assert_in_file(
			manual, "\n| `%s` | %s | %s | ", row->name, row->kind, levels[row->level]);
		assert_in_file(SOURCE_DIR "/api/pages/openapi.json", "\"%s\"", row->kind);
	}
	assert_int_equal(rows_below(manual, "| problem | kind |"), PROBLEMS_);
}

static void the_manual_lists_the_metrics(void **state)
{
	static const char manual[] = SOURCE_DIR "/docs/reference/monitoring.md";
	CLEANUP(freep) char *text = read_file(manual);
	const char *table = strstr(text, "| subject | metrics |");
	const struct metric_declared *m;
	size_t count = 0, backticks = 0;

	for (; (m = metrics_declared(count)) != NULL; count++) {
		if (m->labels[0] == '\0') {
			assert_in_file(manual, " `%s`", m->name);
		} else {
			assert_in_file(manual, " `%s` (%s)", m->name, m->labels);
		}
	}
	assert_non_null(table);
	for (const char *c = table, *end = strstr(table, "\n\n"); c < end; c++) {
		backticks += *c == '`';
	}
	assert_int_equal(backticks, 2 * count);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_alert_rules_are_made_from_the_table),
		cmocka_unit_test(each_problem_has_a_name_and_an_alert_of_its_own),
		cmocka_unit_test(the_manual_lists_the_problems),
		cmocka_unit_test(the_manual_lists_the_metrics),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
