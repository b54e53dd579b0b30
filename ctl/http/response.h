/*
 * response.h - decodes an HTTP/1.1 response (RFC 9112) from bytes that come in any pieces. Pure.
 */
#ifndef COORDFS_CTL_HTTP_RESPONSE_H
#define COORDFS_CTL_HTTP_RESPONSE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum response_step {
	RESPONSE_STATUS,
	RESPONSE_HEADER,
	RESPONSE_BODY,      /* `left` bytes */
	RESPONSE_UNTIL_END, /* a body that ends with the connection */
	RESPONSE_CHUNK_SIZE,
	RESPONSE_CHUNK, /* `left` bytes */
	RESPONSE_CHUNK_END,
	RESPONSE_TRAILER,
	RESPONSE_DONE,
	RESPONSE_MALFORMED,
};

/* Initialise with zeros, and set `head_only`. */
struct response {
	bool head_only; /* it answers a HEAD, and so has no body */
	enum response_step step;
	unsigned status;
	bool closes; /* the connection takes no further request */
	bool chunked, has_length;
	uint64_t left;
	char line[128]; /* the start of the current line, which is all that matters of it */
	size_t line_len;
};

/* Decode some of the `len` bytes, at least one, and return how many. `*ret_is_body` says whether
 * these are bytes of the body. The step must be before RESPONSE_DONE. */
size_t response_take(struct response *r, const char *bytes, size_t len, bool *ret_is_body);

#endif
