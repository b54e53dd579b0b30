/*
 * invite_test.c - a machine with a token gets the secret of a cluster; all others are refused, and
 * both sides say why.
 */
#include "tests/unit/io/peers_fixture.h"

#include <time.h>

#include "daemon/net/peers/invite.h"
#include "tests/unit/io/tcp_features.h"

struct visit {
	uv_work_t work;
	const char *through;
	const char *token;
	int rc;
	struct asked secret;
	char err[512];
	bool done;
};

static void visit_runs(uv_work_t *w)
{
	struct visit *v = CONTAINER_OF(w, struct visit, work);

	v->rc = invite_accept(v->through, v->token, &v->secret, v->err, sizeof v->err);
}

static void visit_ran(uv_work_t *w, int status)
{
	CONTAINER_OF(w, struct visit, work)->done = true;
}

static void visit(struct node *n, const char *token, struct visit *ret_visit)
{
	*ret_visit = (struct visit){.through = n->addr, .token = token};
	assert_int_equal(
		uv_queue_work(&n->fixture->loop, &ret_visit->work, visit_runs, visit_ran), 0);
	AWAIT(n->fixture, ret_visit->done);
}

static void make_token(const char *secret, int seconds, char ret_token[INVITE_CHARS + 1])
{
	struct tls tls;
	char err[512];

	assert_int_equal(tls_init(&tls, secret, NULL, err, sizeof err), 0);
	invite_make(&tls, (uint32_t)(time(NULL) + seconds), ret_token);
	tls_fini(&tls);
}

static void a_token_opens_the_door(void **state)
{
	struct fixture *f = *state;
	char token[INVITE_CHARS + 1];
	struct visit v;

	need(tcp_sends_corked_data(), CORKED_DATA);
	start(&f->nodes[1]);
	make_token(SECRET, 60, token);
	visit(&f->nodes[1], token, &v);
	assert_string_equal(v.err, "");
	assert_int_equal(v.rc, 0);
	assert_string_equal(v.secret.body, SECRET);
	assert_string_equal(v.secret.from, "127.0.0.1");
	assert_int_equal(traced(&f->nodes[1], "guest.answered addr=127.0.0.1 path=/secret"), 1);
	free(v.secret.body);
}

static void assert_refused(struct fixture *f, const char *token, const char *why, const char *path)
{
	struct node *n = &f->nodes[1];
	char line[512];
	struct visit v;

	start(n);
	n->trace[0] = '\0';
	visit(n, token, &v);
	assert_true(v.rc < 0);
	assert_null(v.secret.body);
	assert_non_null(strstr(v.err, why));
	(void)snprintf(line, sizeof line, "path=\"%s", path);
	assert_int_equal(traced(n, "http.denied"), 1);
	assert_int_equal(traced(n, line), 1);
	assert_int_equal(traced(n, why), 1);
	assert_int_equal(
		traced(n, "/secret"), strcmp(path, "/secret") == 0); /* a token is secret */
	stop(n);
}

static void bad_tokens_are_refused_on_both_sides(void **state)
{
	struct fixture *f = *state;
	char token[INVITE_CHARS + 1];

	need(tcp_sends_corked_data(), CORKED_DATA);
	make_token(SECRET, -1, token);
	assert_refused(f, token, "has expired", "/secret");
	make_token(SECRET, 60, token);
	token[0] = 'b'; /* a later end */
	assert_refused(f, token, "no node of this cluster has made the token", "/secret");
	make_token("another-secret-of-others", 60, token);
	assert_refused(f, token, "is of another cluster", "/authority/");
}

static void half_a_token_is_not_sent(void **state)
{
	struct fixture *f = *state;
	char token[INVITE_CHARS + 1];
	struct visit v;

	make_token(SECRET, 60, token);
	token[INVITE_CHARS - 1] = '\0';
	start(&f->nodes[1]);
	visit(&f->nodes[1], token, &v);
	assert_int_equal(v.rc, -EINVAL);
	assert_non_null(strstr(v.err, "not whole"));
}

/* It could be anybody who repeats the name of the cluster. */
static void a_false_authority_is_not_trusted(void **state)
{
	char err[512];
	struct tls right, wrong, guest;
	char *both;

	assert_int_equal(tls_init(&right, SECRET, NULL, err, sizeof err), 0);
	assert_int_equal(tls_init(&wrong, "another-secret-of-others", NULL, err, sizeof err), 0);
	assert_int_equal(tls_init_guest(&guest, wrong.authority, right.cluster), -EACCES);
	assert_int_equal(tls_init_guest(&guest, "nonsense", right.cluster), -EACCES);
	both = xcalloc(1, strlen(right.authority) + strlen(wrong.authority) + 1);
	(void)strcat(strcpy(both, right.authority), wrong.authority);
	assert_int_equal(tls_init_guest(&guest, both, right.cluster), 0);
	assert_string_equal(guest.authority, right.authority);
	free(both);
	tls_fini(&guest);
	tls_fini(&wrong);
	tls_fini(&right);
}

static void the_secret_is_not_sent_in_plain_http(void **state)
{
	struct fixture *f = *state;
	char token[INVITE_CHARS + 1], request[512];
	struct raw r;

	start(&f->nodes[1]);
	make_token(SECRET, 60, token);
	raw_connect(&r, &f->nodes[1]);
	(void)snprintf(request, sizeof request,
		"GET /secret HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n\r\n", token);
	raw_say(&r, request);
	AWAIT_POLLING(f, raw_heard(&r, "not_encrypted"));
	assert_null(strstr(r.got, SECRET));
	raw_close(&r);
}

int main(void)
{
#define AT(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
	const struct CMUnitTest tests[] = {
		AT(a_token_opens_the_door),
		AT(bad_tokens_are_refused_on_both_sides),
		AT(half_a_token_is_not_sent),
		cmocka_unit_test(a_false_authority_is_not_trusted),
		AT(the_secret_is_not_sent_in_plain_http),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
