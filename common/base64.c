/*
 * base64.c - see base64.h.
 */
#include "common/base64.h"

#include <nettle/base64.h>

void base64_encode(char *to, const void *from, size_t len)
{
	base64_encode_raw(to, len, from);
}

bool base64_decode(char *text, size_t len, size_t *ret_len)
{
	struct base64_decode_ctx ctx;
	uint8_t *to = (uint8_t *)text;

	base64_decode_init(&ctx);
	for (size_t i = 0; i < len; i++) {
		int n = base64_decode_single(&ctx, to, text[i]);

		if (n < 0) {
			return false;
		}
		to += n; /* writes never overtake reads */
	}
	*ret_len = (size_t)((char *)to - text);
	return base64_decode_final(&ctx) == 1;
}
