/*
 * client_token_fuzz.c - fuzzes the parser of client tokens.
 *
 * The parser must not read past the text, and accepts only the text of a token with nothing around
 * or within it.
 */
#include "tests/fuzz/fuzz.h"

#include "include/coordfs/util.h"
#include "daemon/net/client_token.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const char digits[] =
		"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
	char *text = xcalloc(1, size + 1);
	struct client_token token;
	bool well_formed;

	if (size > 0) {
		memcpy(text, data, size);
	}
	well_formed = strlen(text) == CLIENT_TOKEN_CHARS &&
		      strspn(text, digits) == CLIENT_TOKEN_CHARS &&
		      strstr(text, CLIENT_TOKEN_PREFIX) == text;
	ASSERT((client_token_parse(text, &token) == NULL) == well_formed);
	ASSERT(!well_formed || token.id != 0);
	free(text);
	return 0;
}
