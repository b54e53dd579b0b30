/*
 * secret.c - see secret.h.
 */
#include "daemon/net/secret.h"

#include <stddef.h>
#include <string.h>

static bool is_equal(const char *secret, size_t secret_len, const char *given)
{
	size_t given_len = strlen(given);
	/* volatile: keeps the compiler from returning at the first difference. */
	volatile unsigned char differs = secret_len != given_len;

	for (size_t i = 0; i < given_len; i++) {
		/* Past the end of the secret, compare with nothing; the lengths differ in that
		 * case. */
		differs |= (unsigned char)((i < secret_len ? secret[i] : 0) ^ given[i]);
	}
	return differs == 0;
}

bool secret_among(const char *secrets, const char *given)
{
	bool found = false;

	for (const char *at = secrets; given != NULL && at != NULL; at = strchr(at, '\n')) {
		at += *at == '\n';
		found |= is_equal(at, strcspn(at, "\n"), given);
	}
	return found;
}
