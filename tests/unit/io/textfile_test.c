/*
 * textfile_test.c - secrets, passwords, tokens and options in files as people save them.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "include/coordfs/util.h"
#include "daemon/config/credentials.h"
#include "daemon/config/options_file.h"
#include "daemon/server/start.h"

#define TOKEN "g0Tq3Zs#f7uLb9HcAb12"
#define BOM "\xef\xbb\xbf"

static char path[] = "/tmp/coordfs-textfile.XXXXXX";
static char err[1024];

/* What is before and behind the one line of a file. */
static const char *const variants[][2] = {{"", ""}, {"", "\n"}, {"", "\r\n"}, {"", "\r"},
	{BOM, "\r\n"}, {"", " \t\n"}, {"  ", "\n"}, {"\n\n", "\n \n\r\n"}, {"", "\xc2\xa0\n"},
	{"\xe2\x80\x8b", "\n"}, {BOM "# for n1\r\n", "\r\n"}, {"#for n1\n", "\n#\n"},
	{"", "  # since May\n"}};

static void save(const char *before, const char *text, const char *behind)
{
	FILE *f = fopen(path, "we");

	assert_non_null(f);
	assert_true(fprintf(f, "%s%s%s", before, text, behind) >= 0);
	assert_int_equal(fclose(f), 0);
}

static void assert_refused(int rc, unsigned line, const char *cause)
{
	char where[32];

	(void)snprintf(where, sizeof where, "line %u of ", line);
	assert_int_equal(rc, -EINVAL);
	if (strstr(err, where) != err || strstr(err, path) == NULL || strstr(err, cause) == NULL) {
		fail_msg("not %s'%s': %s", where, cause, err);
	}
}

static void assert_text(char **got, const char *wanted)
{
	assert_string_equal(*got, wanted);
	free(TAKE(*got));
}

/* Returns the role of `token`, or a negative errno. */
static int role_in_file(const char *token)
{
	struct credentials c;
	int rc = credentials_read(&(struct credentials_files){.tokens = path}, &c, err, sizeof err);

	if (rc == 0) {
		const struct core_token *found = credentials_find(&c, token);

		rc = (int)(found != NULL ? found->role : ROLE_NONE);
		credentials_fini(&c);
	}
	return rc;
}

/* `ret_text` gets the words, each with a bar behind it. */
static int read_options(char ret_text[256])
{
	struct option_words words = {0};
	CLEANUP(option_words_fini) struct option_words unused = {0};
	int rc = options_file_read(path, &words, &unused, err, sizeof err);

	ret_text[0] = '\0';
	for (size_t i = 0; i < words.n; i++) {
		(void)strcat(strcat(ret_text, words.at[i].text), "|");
	}
	option_words_fini(&words);
	return rc;
}

static void assert_options(const char *wanted)
{
	char text[256];

	assert_int_equal(read_options(text), 0);
	assert_string_equal(text, wanted);
}

static void each_kind_of_file_takes_each_variant(void **state)
{
	char *text;

	for (size_t i = 0; i < ARRAY_SIZE(variants); i++) {
		save(variants[i][0], TOKEN, variants[i][1]);
		assert_int_equal(start_cluster_secret(path, &text, err, sizeof err), 0);
		assert_text(&text, TOKEN);
		assert_int_equal(start_secret("password", path, &text, err, sizeof err), 0);
		assert_text(&text, TOKEN);
		assert_int_equal(role_in_file(TOKEN), ROLE_ADMIN);

		save(variants[i][0], "Read\t" TOKEN, variants[i][1]);
		assert_int_equal(role_in_file(TOKEN), ROLE_READ);
		assert_int_equal(credentials_first_token(path, &text, err, sizeof err), 0);
		assert_text(&text, TOKEN);

		save(variants[i][0], "COORDD_OPTIONS=--ttl 10s", variants[i][1]);
		assert_options("--ttl|10s|");
	}
}

static void a_secret_may_begin_with_a_hash_and_a_token_may_be_a_phrase(void **state)
{
	char *text;

	save("#", TOKEN, "\n");
	assert_int_equal(start_cluster_secret(path, &text, err, sizeof err), 0);
	assert_text(&text, "#" TOKEN);
	save("work #", TOKEN, "\n");
	assert_int_equal(role_in_file("#" TOKEN), ROLE_WORK);
	save("", "correct horse battery staple", "\n");
	assert_int_equal(role_in_file("correct horse battery staple"), ROLE_ADMIN);
}

static void a_wrong_line_is_refused_with_file_line_and_cause(void **state)
{
	char *text;

	save("\r\n# two\r\n", TOKEN "\r\nshort", "\r\n");
	assert_refused(start_cluster_secret(path, &text, err, sizeof err), 4, "16 to 1024");
	assert_refused(start_secret("password", path, &text, err, sizeof err), 4, "one too many");
	assert_refused(role_in_file(TOKEN), 3, "ROLE TOKEN");
	save(TOKEN "\n", TOKEN "\n", TOKEN);
	assert_refused(start_cluster_secret(path, &text, err, sizeof err), 3, "third secret");
	save("\n", "raed " TOKEN, "\n");
	assert_refused(role_in_file(TOKEN), 2, "ROLE TOKEN");
	save(BOM, "# nothing", "\n");
	assert_int_equal(role_in_file(TOKEN), -EINVAL);
	assert_non_null(strstr(err, "has no token"));
}

static void a_rule_or_setting_needs_a_role(void **state)
{
	static const char *const tails[] = {" name=ci", "\tname=", " quota=1G", " quota=much",
		" max-ttl=10s", " expires=soon", " lock:locks/a", " and more name=ci"};

	for (size_t i = 0; i < ARRAY_SIZE(tails); i++) {
		save(TOKEN, tails[i], "\n");
		assert_refused(role_in_file(TOKEN), 1, "but no role");
	}
}

static void a_rule_or_setting_is_no_token(void **state)
{
	static const char *const words[] = {"push:queues/results", "name=team-payments-prod",
		"expires=2031-06-30T18:00Z", "quota=10000000000", "max-ttl=1800000ms"};

	for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
		save("admin " TOKEN "\nwork  ", words[i], " read:cache/a/\n");
		assert_refused(role_in_file(words[i]), 2, "in the place of its token");
		save("", words[i], "\n");
		assert_refused(role_in_file(words[i]), 1, "in the place of its token");
	}
	save("work ", "team:" TOKEN "==", "\n");
	assert_int_equal(role_in_file("team:" TOKEN "=="), ROLE_WORK);
}

static struct core_token token_in_file(const char *before, const char *behind)
{
	struct credentials c;
	struct core_token t;

	save(before, TOKEN, behind);
	assert_int_equal(
		credentials_read(&(struct credentials_files){.tokens = path}, &c, err, sizeof err),
		0);
	t = *credentials_find(&c, TOKEN);
	credentials_fini(&c);
	return t;
}

static void the_name_of_a_token_depends_on_nothing_else_in_the_file(void **state)
{
	const struct core_token alone = token_in_file("", "\n");
	const struct core_token second =
		token_in_file("read another-token-before-it\nwork ", " read:cache/a=b\n");

	assert_true(core_token_name_is_valid(alone.name));
	assert_string_equal(alone.name, second.name);
	assert_int_equal(alone.id, second.id);
}

static void a_token_has_settings(void **state)
{
	static const char *const wrong[] = {"name=", "name=a/b", "quota=0", "quota=x", "max-ttl=2h",
		"expires=1h", "expires=tomorrow", "expires=2031-06-30T18:00", "ttl=1"};
	const struct core_token t =
		token_in_file("work ", " name=ci quota=1M max-ttl=10s expires=2031-06-30T18:00Z\n");

	assert_string_equal(t.name, "ci");
	assert_int_equal(t.rights.quota, 1 << 20);
	assert_int_equal(t.rights.max_ttl_ms, 10000);
	assert_int_equal(t.expires_unix_ms, 1940608800000);
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
		save("work " TOKEN " ", wrong[i], "\n");
		assert_refused(role_in_file(TOKEN), 1, "=");
	}
}

static void options_are_written_as_for_systemd_or_a_shell(void **state)
{
	static const char *const forms[] = {
		"COORDD_OPTIONS=--ttl 10s --dir '/a b'",
		"export COORDD_OPTIONS=\"--ttl 10s --dir '/a b'\" #note",
		"COORDD_OPTIONS = '--ttl 10s --dir \"/a b\"'",
		"COORDD_OPTIONS=\"--ttl 10s --dir \\\"/a b\\\"\"",
		"COORDD_OPTIONS=--ttl 10s \\\r\n  --dir /a\\ b",
		"COORDD_OPTIONS=\"\n  --ttl 10s # slow disks\n  --dir '/a b'\n\"",
		"#COORDD_OPTIONS=--id=1\n; note\nTZ=it's\n--ttl 10s\n--dir \"/a b\"",
		"COORDD_OPTIONS=--id 1\nCOORDD_OPTIONS=--ttl 10s --dir '/a b'",
	};

	for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
		save("", forms[i], "\n");
		assert_options("--ttl|10s|--dir|/a b|");
	}
}

static void options_are_never_dropped_silently(void **state)
{
	char text[256];

	save("\n", "COORD_OPTIONS=--ttl 10s", "\n");
	assert_refused(read_options(text), 2, "only COORDD_OPTIONS counts");
	save("\n", "COORDD_OPTIONS: --ttl 10s", "\n");
	assert_refused(read_options(text), 2, "is neither COORDD_OPTIONS=");
	save("\n", "COORDD_OPTIONS=\"--ttl 10s", "\n\n# end\n");
	assert_refused(read_options(text), 2, "quote");
	save("\n", "COORDD_OPTIONS=--dir '/a", "\n");
	assert_refused(read_options(text), 2, "quote");
}

static void the_environment_counts_only_if_the_file_has_no_options(void **state)
{
	assert_int_equal(setenv("COORDD_OPTIONS", "--weight 2", 1), 0);
	save("", "TZ=UTC", "\n");
	assert_options("--weight|2|");
	save("", "COORDD_OPTIONS=", "\n");
	assert_options("");
	assert_int_equal(unsetenv("COORDD_OPTIONS"), 0);
}

static int make_file(void **state)
{
	return close(mkstemp(path));
}

static int remove_file(void **state)
{
	return unlink(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_kind_of_file_takes_each_variant),
		cmocka_unit_test(a_secret_may_begin_with_a_hash_and_a_token_may_be_a_phrase),
		cmocka_unit_test(a_wrong_line_is_refused_with_file_line_and_cause),
		cmocka_unit_test(a_rule_or_setting_needs_a_role),
		cmocka_unit_test(a_rule_or_setting_is_no_token),
		cmocka_unit_test(the_name_of_a_token_depends_on_nothing_else_in_the_file),
		cmocka_unit_test(a_token_has_settings),
		cmocka_unit_test(options_are_written_as_for_systemd_or_a_shell),
		cmocka_unit_test(options_are_never_dropped_silently),
		cmocka_unit_test(the_environment_counts_only_if_the_file_has_no_options),
	};

	return cmocka_run_group_tests(tests, make_file, remove_file);
}
