/*
 * peers_http_test.c - the port for streams and requests: answers, refusals, and clients that are
 * slow, many or hostile.
 */
#include "tests/unit/io/peers_fixture.h"

#include "common/libcurl.h"
#include "daemon/net/members_http.h"
#include "daemon/net/peers/tls.h"
#include "tests/unit/io/tcp_features.h"

/* --- asking from a thread ---------------------------------------------------------------- */

struct ask {
	uv_work_t work;
	const char *addr;
	const char *secret;
	const char *method;
	const char *path;
	const char *body;
	int rc;
	char *answer; /* owned */
	char err[512];
	bool done;
};

static void ask_runs(uv_work_t *w)
{
	struct ask *a = CONTAINER_OF(w, struct ask, work);

	a->rc = peers_ask(
		a->addr, a->secret, a->method, a->path, a->body, &a->answer, a->err, sizeof a->err);
}

static void ask_ran(uv_work_t *w, int status)
{
	CONTAINER_OF(w, struct ask, work)->done = true;
}

/* Ask with the certificate of another cluster, and do not look at that of the node. */
static void stranger_runs(uv_work_t *w)
{
	struct ask *a = CONTAINER_OF(w, struct ask, work);
	CURL *easy;
	char url[64];
	struct tls tls;
	long status = 0;

	assert_null(libcurl_load());
	easy = libcurl.init();
	assert_int_equal(tls_init(&tls, a->secret, NULL, a->err, sizeof a->err), 0);
	(void)snprintf(url, sizeof url, "https://%s/members", a->addr);
	assert_int_equal(tls_use(&tls, easy), CURLE_OK);
	assert_int_equal(libcurl.setopt(easy, CURLOPT_SSL_VERIFYPEER, 0L), CURLE_OK);
	assert_int_equal(libcurl.setopt(easy, CURLOPT_URL, url), CURLE_OK);
	assert_int_equal(libcurl.setopt(easy, CURLOPT_NOBODY, 1L), CURLE_OK);
	assert_int_equal(libcurl.perform(easy), CURLE_OK);
	assert_int_equal(libcurl.getinfo(easy, CURLINFO_RESPONSE_CODE, &status), CURLE_OK);
	a->rc = (int)status;
	libcurl.cleanup(easy);
	tls_fini(&tls);
}

static void ask_begin(
	struct ask *a, struct node *n, const char *method, const char *path, const char *body)
{
	*a = (struct ask){
		.addr = n->addr, .secret = SECRET, .method = method, .path = path, .body = body};
	assert_int_equal(uv_queue_work(&n->fixture->loop, &a->work, ask_runs, ask_ran), 0);
}

static void ask_end(struct ask *a, struct node *n, int status, const char *text)
{
	AWAIT(n->fixture, a->done);
	assert_string_equal(a->err, "");
	assert_int_equal(a->rc, status);
	assert_non_null(strstr(a->answer, text));
	free(a->answer);
}

/* --- requests ---------------------------------------------------------------------------- */

static void a_request_is_answered_at_once(void **state)
{
	struct fixture *f = *state;
	struct node *n = &f->nodes[1];
	struct ask a;

	start(n);
	ask_begin(&a, n, "POST", "/members", "{\"op\":\"add\"}");
	ask_end(&a, n, 200, "{\"ok\":true}");
	assert_string_equal(n->request_line, "POST /members");
	assert_int_equal(n->request_len, 12);
	ask_begin(&a, n, "GET", "/raft/status", NULL);
	ask_end(&a, n, 200, "{\"ok\":true}");
	assert_string_equal(n->request_line, "GET /raft/status");
	assert_int_equal(n->request_len, 0);
}

static void a_request_may_be_answered_later(void **state)
{
	struct fixture *f = *state;
	struct node *n = &f->nodes[1], *b = &f->nodes[2];
	struct ask a;

	n->answers_later = true;
	start(n);
	start(b);
	ask_begin(&a, n, "POST", "/members", "x");
	AWAIT(f, n->request != NULL);
	CONNECT_TO(b, 1); /* streams still work meanwhile */
	AWAIT(f, b->ups == 1);
	assert_false(a.done);
	http_answer(n->request, 409, "application/json", "{\"error\":\"busy\"}", 16);
	ask_end(&a, n, 409, "{\"error\":\"busy\"}");
}

static void a_request_that_waits_is_answered_when_the_node_stops(void **state)
{
	struct fixture *f = *state;
	struct node *n = &f->nodes[1];
	struct ask a;

	n->answers_later = true;
	start(n);
	ask_begin(&a, n, "POST", "/members", "x");
	AWAIT(f, n->request != NULL);
	stop(n);
	ask_end(&a, n, 503, "\"error\":\"shutdown\"");
}

static size_t stream_reads_nothing(void *arg, char *to, size_t max)
{
	(*(size_t *)arg)++;
	return 0;
}

static void stream_ended(void *arg)
{
}

/* A reader that is woken in the turn in which the server closes waits no more. */
static void a_stream_ends_when_the_node_stops(void **state)
{
	struct fixture *f = *state;
	struct node *n = &f->nodes[1];
	size_t reads = 0;
	const struct http_stream stream = {stream_reads_nothing, stream_ended, &reads};
	struct raw r;

	n->answers_later = true;
	start(n);
	raw_connect(&r, n);
	raw_say(&r, "GET /x HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " SECRET "\r\n\r\n");
	AWAIT(f, n->request != NULL);
	http_answer_stream(n->request, "text/plain", &stream);
	AWAIT(f, reads > 0);
	http_stream_wake(n->request);
	stop(n);
	AWAIT_POLLING(f, raw_hung_up(&r));
	raw_close(&r);
}

/* The client has gone before the answer; the next client gets its own. */
static void a_request_may_be_abandoned(void **state)
{
	struct fixture *f = *state;
	struct node *n = &f->nodes[1];
	struct raw r;

	n->answers_later = true;
	start(n);
	raw_connect(&r, n);
	raw_say(&r, "GET /x HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " SECRET "\r\n\r\n");
	AWAIT(f, n->request != NULL);
	raw_close(&r);
	http_answer(n->request, 200, "text/plain", "late", 4);
	n->request = NULL;
	raw_connect(&r, n);
	raw_say(&r, "GET /y HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " SECRET "\r\n\r\n");
	AWAIT(f, n->request != NULL);
	http_answer(n->request, 200, "text/plain", "in time", 7);
	AWAIT_POLLING(f, raw_heard(&r, "in time"));
	raw_close(&r);
}

static void one_connection_serves_many_requests(void **state)
{
	struct fixture *f = *state;
	struct node *n = &f->nodes[1];
	struct raw r;

	start(n);
	raw_connect(&r, n);
	for (size_t i = 1; i <= 5; i++) {
		raw_say(&r,
			"POST /members HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " SECRET "\r\n"
			"Content-Length: 3\r\n\r\nabc");
		AWAIT_POLLING(f, raw_heard(&r, "{\"ok\":true}"));
		assert_int_equal(n->n_requests, i);
		assert_int_equal(n->request_len, 3);
		r.len = 0;
		r.got[0] = '\0';
	}
	raw_close(&r);
}

static void learner_runs(uv_work_t *w)
{
	struct ask *a = CONTAINER_OF(w, struct ask, work);
	struct raft_config servers = {0};
	uint64_t id;

	a->rc = members_http_join(
		a->addr, SECRET, "n4:7101", true, &id, &servers, a->err, sizeof a->err);
	raft_config_fini(&servers);
}

static void answer_members(struct node *n, const char *asked, unsigned status, const char *answer)
{
	AWAIT(n->fixture, n->request != NULL);
	assert_string_equal(n->request_body, asked);
	http_answer(TAKE(n->request), status, "application/json", answer, strlen(answer));
}

/* As by a node that is too old for it. */
static void a_refused_learner_leaves_no_member(void **state)
{
	struct fixture *f = *state;
	struct node *n = &f->nodes[1];
	struct ask a = {.addr = n->addr};

	n->answers_later = true;
	start(n);
	assert_int_equal(uv_queue_work(&f->loop, &a.work, learner_runs, ask_ran), 0);
	answer_members(n, "{\"op\":\"add\",\"addr\":\"n4:7101\"}", 200,
		"{\"id\":4,\"servers\":[{\"id\":1,\"addr\":\"n1:7101\",\"voter\":true}]}");
	answer_members(n, "{\"op\":\"demote\",\"id\":4}", 409,
		"{\"error\":\"EPROTO\",\"message\":\"a node is too old\"}");
	answer_members(n, "{\"op\":\"remove\",\"id\":4}", 200, "{\"id\":4}");
	AWAIT(f, a.done);
	assert_int_equal(a.rc, -EPERM);
	assert_non_null(strstr(a.err, "a node is too old"));
}

/* One byte more is refused below, where no client is still sending when the answer comes. */
static void a_body_of_a_mebibyte_passes(void **state)
{
	struct fixture *f = *state;
	struct node *n = &f->nodes[1];
	char *body = xmalloc((1 << 20) + 1);
	struct ask a;

	memset(body, 'x', 1 << 20);
	body[1 << 20] = '\0';
	start(n);
	ask_begin(&a, n, "POST", "/members", body);
	ask_end(&a, n, 200, "true");
	assert_int_equal(n->request_len, 1 << 20);
	free(body);
}

static void a_chunked_body_has_the_same_limit(void **state)
{
	static char piece[16384];
	struct fixture *f = *state;
	struct node *n = &f->nodes[1];
	struct raw r;

	start(n);
	raw_connect(&r, n);
	raw_say(&r, "POST /members HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " SECRET "\r\n"
		    "Transfer-Encoding: chunked\r\n\r\n");
	for (int i = 0; i < 65; i++) {
		raw_chunk(&r, piece, sizeof piece);
		(void)uv_run(&f->loop, UV_RUN_NOWAIT);
	}
	raw_say(&r, "0\r\n\r\n");
	AWAIT_POLLING(f, raw_heard(&r, "HTTP/1.1 413 "));
	assert_int_equal(n->n_requests, 0);
	raw_close(&r);
}

static void nobody_home_is_an_error_with_a_sentence(void **state)
{
	struct fixture *f = *state;
	char *body = NULL;
	char err[256];
	int rc = peers_ask(f->nodes[1].addr, SECRET, "GET", "/", NULL, &body, err, sizeof err);

	assert_int_equal(rc, -ECONNREFUSED);
	assert_non_null(strstr(err, f->nodes[1].addr));
	assert_null(body);
}

/* --- refusals ---------------------------------------------------------------------------- */

static void refused(struct node *n, const char *request, const char *status, const char *error)
{
	struct raw r;

	raw_connect(&r, n);
	raw_say(&r, request);
	AWAIT_POLLING(n->fixture, raw_heard(&r, "\r\n\r\n{") && raw_heard(&r, "}\n"));
	assert_non_null(strstr(r.got, status));
	assert_non_null(strstr(r.got, error));
	raw_close(&r);
}

#define AUTH "Host: x\r\nAuthorization: Bearer " SECRET "\r\n"
#define CHUNKED "Transfer-Encoding: chunked\r\n\r\n"

static void what_is_wrong_with_a_request_is_said_in_json(void **state)
{
	struct fixture *f = *state;
	struct node *n = &f->nodes[1];

	start(n);
	refused(n, "GET /members HTTP/1.1\r\nHost: x\r\n\r\n", " 401 ",
		"\"error\":\"unauthorized\"");
	refused(n, "GET /x HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer\r\n\r\n", " 401 ",
		"unauthorized");
	refused(n, "GET /x HTTP/1.1\r\nHost: x\r\nAuthorization: Basic " SECRET "\r\n\r\n", " 401 ",
		"unauthorized");
	refused(n, "GET /x HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " SECRET "x\r\n\r\n",
		" 401 ", "unauthorized");
	refused(n, "POST /x HTTP/1.1\r\n" AUTH "Content-Length: 1048577\r\n\r\n", " 413 ",
		"too_large");
	assert_int_equal(n->n_requests, 0);
}

static void a_certificate_of_another_cluster_is_refused(void **state)
{
	struct fixture *f = *state;
	struct node *n = &f->nodes[1];
	struct ask a = {.addr = n->addr, .secret = SECRET};

	start(n);
	assert_int_equal(uv_queue_work(&f->loop, &a.work, stranger_runs, ask_ran), 0);
	AWAIT(f, a.done);
	assert_int_equal(a.rc, 200);
	a = (struct ask){.addr = n->addr, .secret = "another-secret-altogether"};
	assert_int_equal(uv_queue_work(&f->loop, &a.work, stranger_runs, ask_ran), 0);
	AWAIT(f, a.done);
	assert_int_equal(a.rc, 401);
	assert_int_equal(n->n_requests, 1);
	assert_int_equal(traced(n, "http.denied addr=127.0.0.1 path=\"/members\" status=401"), 1);
}

static void a_node_with_another_secret_is_not_asked(void **state)
{
	struct fixture *f = *state;
	struct node *n = &f->nodes[1];
	struct ask a = {.addr = n->addr,
		.secret = "another-secret-altogether",
		.method = "POST",
		.path = "/members"};

	start(n);
	assert_int_equal(uv_queue_work(&f->loop, &a.work, ask_runs, ask_ran), 0);
	AWAIT(f, a.done && traced(n, "http.denied") == 1);
	assert_int_equal(a.rc, -EACCES);
	assert_non_null(strstr(a.err, "it has another secret"));
	assert_int_equal(n->n_requests, 0);
}

/* --- hostile clients --------------------------------------------------------------------- */

static void nodes_still_talk(struct fixture *f)
{
	struct node *n = &f->nodes[1], *b = &f->nodes[2];
	size_t frames = n->frames[2];

	if (b->peers == NULL) {
		start(b);
		CONNECT_TO(b, 1);
		AWAIT(f, b->ups == 1);
	}
	send_frame(b, 1, 1, 60);
	peers_flush(b->peers);
	AWAIT(f, n->frames[2] == frames + 1);
}

static void nonsense_hurts_nobody(void **state)
{
	static const char *const nonsense[] = {
		"\r\n\r\n\r\n",
		"hello\r\n\r\n",
		"GET\r\n\r\n",
		"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
		"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
		"GET / HTTP/9.9\r\n" AUTH "\r\n",
		"GET /\x01\x02%00%zz HTTP/1.1\r\n" AUTH "\r\n",
		"POST /x HTTP/1.1\r\n" AUTH "Content-Length: -1\r\n\r\nx",
		"POST /x HTTP/1.1\r\n" AUTH "Content-Length: 99999999999999999999999\r\n\r\nx",
		"POST /x HTTP/1.1\r\n" AUTH "Content-Length: 3\r\nContent-Length: 4\r\n\r\nabcd",
		"POST /x HTTP/1.1\r\n" AUTH CHUNKED "-5\r\nabc\r\n",
		"POST /x HTTP/1.1\r\n" AUTH CHUNKED "zzz\r\nabc\r\n",
		"POST /x HTTP/1.1\r\n" AUTH CHUNKED "ffffffffffffffffffff\r\nabc\r\n",
		"POST /x HTTP/1.1\r\n" AUTH CHUNKED "3\r\nabcdefgh",
		"GET / HTTP/1.1\r\nAuthorization: Bearer " SECRET "\r\n: : :\r\n\r\n",
	};
	struct fixture *f = *state;
	struct raw r;

	start(&f->nodes[1]);
	for (size_t i = 0; i < ARRAY_SIZE(nonsense); i++) {
		raw_connect(&r, &f->nodes[1]);
		raw_say(&r, nonsense[i]);
		nodes_still_talk(f);
		raw_close(&r);
		nodes_still_talk(f);
	}
}

static void an_endless_header_is_cut_off(void **state)
{
	static char line[1024];
	struct fixture *f = *state;
	struct raw r;

	start(&f->nodes[1]);
	memset(line, 'x', sizeof line);
	memcpy(line, "X: ", 3);
	memcpy(line + sizeof line - 2, "\r\n", 2);
	raw_connect(&r, &f->nodes[1]);
	raw_say(&r, "GET / HTTP/1.1\r\n");
	for (int i = 0; i < 4096 && !raw_hung_up(&r); i++) { /* 4 MiB */
		(void)send(r.fd, line, sizeof line, MSG_NOSIGNAL | MSG_DONTWAIT);
		(void)uv_run(&f->loop, UV_RUN_NOWAIT);
	}
	AWAIT_POLLING(f, raw_hung_up(&r));
	assert_int_equal(f->nodes[1].n_requests, 0);
	raw_close(&r);
	nodes_still_talk(f);
}

/* Each further byte makes the node search the whole header again: a long one would keep it busy. */
static void a_header_has_no_more_than_32_kib(void **state)
{
	static char line[48u << 10];
	struct fixture *f = *state;
	uint64_t since;
	struct raw r;

	start(&f->nodes[1]);
	memset(line, 'x', sizeof line - 1);
	raw_connect(&r, &f->nodes[1]);
	raw_say(&r, "GET / HTTP/1.1\r\nX: ");
	raw_say(&r, line);
	since = uv_now(&f->loop);
	AWAIT_POLLING(f, raw_hung_up(&r));
	assert_in_range(uv_now(&f->loop) - since, 0, 5000); /* a slow stranger has ten seconds */
	raw_close(&r);
	nodes_still_talk(f);
}

/* The path of a request may contain any byte. */
static void a_request_forges_no_line_of_the_log(void **state)
{
	struct fixture *f = *state;
	struct raw r;

	start(&f->nodes[1]);
	raw_connect(&r, &f->nodes[1]);
	raw_say(&r, "GET /a%0aERROR%20forged%1b[31m HTTP/1.1\r\nHost: x\r\n\r\n");
	AWAIT(f, traced(&f->nodes[1], "http.denied") == 1);
	assert_null(strstr(f->nodes[1].trace, "\nERROR forged"));
	assert_null(strchr(f->nodes[1].trace, '\x1b'));
	assert_non_null(strstr(f->nodes[1].trace, "path=\"/a\\u000aERROR forged\\u001b[31m\" "));
	raw_close(&r);
}

/* Clients without the secret, however many, must not keep out a node that has it. */
static void strangers_do_not_take_all_the_room(void **state)
{
	enum {
		STRANGERS = 400
	};
	struct fixture *f = *state;
	struct raw *r = xcalloc(STRANGERS, sizeof *r);
	size_t expelled = 0;

	start(&f->nodes[1]);
	for (size_t i = 0; i < STRANGERS; i++) {
		raw_connect(&r[i], &f->nodes[1]);
		raw_say(&r[i], i % 2 ? "GET / HT" : "");
		(void)uv_run(&f->loop, UV_RUN_NOWAIT);
	}
	nodes_still_talk(f);
	AWAIT_POLLING(f, raw_hung_up(&r[100]));
	for (size_t i = 0; i < STRANGERS; i++) {
		expelled += raw_hung_up(&r[i]);
		raw_close(&r[i]);
	}
	assert_in_range(expelled, 100, STRANGERS - 200);
	nodes_still_talk(f);
	free(r);
}

static void count_turn(uv_prepare_t *turn)
{
	(*(size_t *)turn->data)++;
}

/* A client that begins a handshake and says no more must not keep the loop busy. */
static void half_a_handshake_costs_nothing(void **state)
{
	struct fixture *f = *state;
	uv_prepare_t turn;
	size_t turns = 0;
	uint64_t since;
	struct raw r, https;

	start(&f->nodes[1]);
	raw_connect(&r, &f->nodes[1]);
	raw_say(&r, "\x16");
	raw_connect(&https, &f->nodes[1]);
	raw_send(&https, "\x16\3\1\0\1\1", 6); /* a whole record with a byte of a ClientHello */
	assert_int_equal(uv_prepare_init(&f->loop, &turn), 0);
	turn.data = &turns;
	assert_int_equal(uv_prepare_start(&turn, count_turn), 0);
	since = uv_now(&f->loop);
	AWAIT_POLLING(f, uv_now(&f->loop) - since > 500);
	uv_close((uv_handle_t *)&turn, NULL);
	nodes_still_talk(f); /* closes `turn` before a failure would leave this function */
	raw_close(&r);
	raw_close(&https);
	assert_in_range(turns, 1, 1500); /* a busy loop makes tens of thousands */
}

/* Send another byte each second. `seen_ms`: when the connection was still open. */
static bool was_cut_off(struct raw *r, uint64_t *said_ms, uint64_t *seen_ms)
{
	if (raw_hung_up(r)) {
		return true;
	}
	*seen_ms = uv_now(&r->fixture->loop);
	if (*seen_ms - *said_ms > 1000) {
		*said_ms = *seen_ms;
		raw_say(r, "x");
	}
	return false;
}

/* A byte per second keeps a connection from being idle, but a stranger is not given more time. */
static void a_stranger_has_ten_seconds(void **state)
{
	struct fixture *f = *state;
	uint64_t begin_ms, accepted_ms, said_ms, seen_ms;
	struct raw r, channel;

	start(&f->nodes[1]);
	raw_tls(&channel, &f->nodes[1], NULL, "coordfs/1");
	begin_ms = uv_now(&f->loop);
	raw_connect(&r, &f->nodes[1]);
	raw_say(&r, "GET / HTTP/1.1\r\nX: ");
	nodes_still_talk(f);
	accepted_ms = said_ms = seen_ms = uv_now(&f->loop);
	AWAIT_POLLING(f, was_cut_off(&r, &said_ms, &seen_ms));
	assert_true(uv_now(&f->loop) - begin_ms >= 10000);
	assert_in_range(seen_ms - accepted_ms, 0, 10500); /* it may stand still after that */
	AWAIT_POLLING(f, raw_hung_up(&channel));
	raw_close(&channel);
	assert_int_equal(traced(&f->nodes[1], "peer.down"), 0); /* idle, but authenticated */
	nodes_still_talk(f);
	raw_close(&r);
}

#define IN_FIXTURE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		IN_FIXTURE(a_request_is_answered_at_once),
		IN_FIXTURE(a_request_may_be_answered_later),
		IN_FIXTURE(a_request_that_waits_is_answered_when_the_node_stops),
		IN_FIXTURE(a_stream_ends_when_the_node_stops),
		IN_FIXTURE(a_request_may_be_abandoned),
		IN_FIXTURE(one_connection_serves_many_requests),
		IN_FIXTURE(a_refused_learner_leaves_no_member),
		IN_FIXTURE(a_body_of_a_mebibyte_passes),
		IN_FIXTURE(a_chunked_body_has_the_same_limit),
		IN_FIXTURE(nobody_home_is_an_error_with_a_sentence),
		IN_FIXTURE(what_is_wrong_with_a_request_is_said_in_json),
		IN_FIXTURE(a_certificate_of_another_cluster_is_refused),
		IN_FIXTURE(a_node_with_another_secret_is_not_asked),
		IN_FIXTURE(nonsense_hurts_nobody),
		IN_FIXTURE(an_endless_header_is_cut_off),
		IN_FIXTURE(a_header_has_no_more_than_32_kib),
		IN_FIXTURE(a_request_forges_no_line_of_the_log),
		IN_FIXTURE(strangers_do_not_take_all_the_room),
		IN_FIXTURE(half_a_handshake_costs_nothing),
		IN_FIXTURE(a_stranger_has_ten_seconds),
	};

	if (!tcp_sends_corked_data()) {
		(void)puts("needs " CORKED_DATA);
		return 77; /* meson's status for a skip */
	}
	return cmocka_run_group_tests(tests, NULL, NULL);
}
