/*
 * client_token_test.c - a client and a server prove themselves to each other, and neither can pose
 * as the other.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "include/coordfs/util.h"
#include "daemon/net/client_token.h"

struct made {
	char text[CLIENT_TOKEN_CHARS + 1];
	struct core_token server;
	struct client_token client;
};

static struct made make(uint8_t first)
{
	uint8_t random[CLIENT_TOKEN_RANDOM_BYTES];
	struct made m;

	for (size_t i = 0; i < sizeof random; i++) {
		random[i] = (uint8_t)(first + 7 * i);
	}
	client_token_make(random, m.text, &m.server);
	assert_null(client_token_parse(m.text, &m.client));
	assert_int_equal(m.client.id, m.server.id);
	return m;
}

static bool convinces(const struct token_keys *signer, const struct token_keys *checker)
{
	uint8_t sig[CLIENT_TOKEN_SIGNATURE_BYTES];

	client_token_sign(signer, "session", 7, sig);
	assert_false(client_token_verify(checker, "another", 7, sig, sizeof sig));
	assert_false(client_token_verify(checker, "session", 7, sig, sizeof sig - 1));
	return client_token_verify(checker, "session", 7, sig, sizeof sig);
}

static void each_side_convinces_only_the_other_side_of_its_token(void **state)
{
	const struct made a = make(1), b = make(2);

	assert_true(convinces(&a.client.keys, &a.server.keys));
	assert_true(convinces(&a.server.keys, &a.client.keys));
	assert_false(convinces(&a.client.keys, &a.client.keys));
	assert_false(convinces(&a.server.keys, &a.server.keys));
	assert_false(convinces(&b.client.keys, &a.server.keys));
	assert_false(convinces(&b.server.keys, &a.client.keys));
}

static void other_texts_are_refused_with_advice(void **state)
{
	struct made m = make(1);

	assert_non_null(strstr(client_token_parse(m.text + 1, &m.client), "token --client"));
	m.text[20] = ' ';
	assert_non_null(strstr(client_token_parse(m.text, &m.client), "copy all of it"));
	m.text[20] = '\0';
	assert_non_null(strstr(client_token_parse(m.text, &m.client), "copy all of it"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_side_convinces_only_the_other_side_of_its_token),
		cmocka_unit_test(other_texts_are_refused_with_advice),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
