/*
 * response.c - the steps of decoding an HTTP response: lines, and counted bytes between them.
 */
#include "ctl/http/response.h"

#include <ctype.h>
#include <strings.h>

#include "include/coordfs/util.h"

#define DIGITS_MAX 15 /* so that a length cannot overflow */

/* Read a length that is followed by the end of the text, or by one of `ends`. */
static bool read_length(const char *text, int base, const char *ends, uint64_t *ret_length)
{
	const size_t n = strspn(text, base == 10 ? "0123456789" : "0123456789abcdefABCDEF");

	*ret_length = strtoull(text, NULL, base);
	return n > 0 && n <= DIGITS_MAX && strchr(ends, text[n]) != NULL;
}

static enum response_step on_status(struct response *r)
{
	const size_t version = strlen("HTTP/1.");
	uint64_t status;

	if (strncmp(r->line, "HTTP/1.", version) != 0 ||
		!isdigit((unsigned char)r->line[version]) || r->line[version + 1] != ' ' ||
		!read_length(r->line + version + 2, 10, " ", &status) || status < 200 ||
		status > 599) { /* no request asks for an interim response */
		return RESPONSE_MALFORMED;
	}
	r->status = (unsigned)status;
	r->closes = r->line[version] == '0';
	return RESPONSE_HEADER;
}

/* The value of the current line if it is the header `name`, which includes the colon; or NULL. */
static const char *value_of(const struct response *r, const char *name)
{
	const size_t len = strlen(name);

	return strncasecmp(r->line, name, len) == 0 ? r->line + len + strspn(r->line + len, " \t")
						    : NULL;
}

static enum response_step begin_body(struct response *r)
{
	if (r->head_only || r->status == 204 || r->status == 304) {
		return RESPONSE_DONE;
	}
	if (r->chunked) {
		return RESPONSE_CHUNK_SIZE;
	}
	if (r->has_length) {
		return r->left > 0 ? RESPONSE_BODY : RESPONSE_DONE;
	}
	r->closes = true;
	return RESPONSE_UNTIL_END;
}

static enum response_step on_header(struct response *r)
{
	const char *length = value_of(r, "Content-Length:");
	const char *coding = value_of(r, "Transfer-Encoding:");
	const char *connection = value_of(r, "Connection:");

	if (r->line[0] == '\0') {
		return begin_body(r);
	}
	if ((length != NULL && !read_length(length, 10, " \t", &r->left)) ||
		(coding != NULL && strcasecmp(coding, "chunked") != 0)) {
		return RESPONSE_MALFORMED;
	}
	r->has_length |= length != NULL;
	r->chunked |= coding != NULL;
	r->closes |= connection != NULL && strcasecmp(connection, "close") == 0;
	return RESPONSE_HEADER;
}

static enum response_step on_line(struct response *r)
{
	switch (r->step) {
	case RESPONSE_STATUS:
		return on_status(r);
	case RESPONSE_HEADER:
		return on_header(r);
	case RESPONSE_CHUNK_SIZE:
		if (!read_length(r->line, 16, "; \t", &r->left)) {
			return RESPONSE_MALFORMED;
		}
		return r->left > 0 ? RESPONSE_CHUNK : RESPONSE_TRAILER;
	case RESPONSE_CHUNK_END:
		return r->line[0] == '\0' ? RESPONSE_CHUNK_SIZE : RESPONSE_MALFORMED;
	case RESPONSE_TRAILER:
		return r->line[0] == '\0' ? RESPONSE_DONE : RESPONSE_TRAILER;
	case RESPONSE_BODY:
	case RESPONSE_UNTIL_END:
	case RESPONSE_CHUNK:
	case RESPONSE_DONE:
	case RESPONSE_MALFORMED:
		break;
	}
	UNREACHABLE();
}

static size_t take_line(struct response *r, const char *bytes, size_t len)
{
	const char *end = memchr(bytes, '\n', len);
	const size_t n = end != NULL ? (size_t)(end - bytes) : len;
	const size_t kept = MIN(n, sizeof r->line - 1 - r->line_len);

	memcpy(r->line + r->line_len, bytes, kept);
	r->line_len += kept;
	if (end == NULL) {
		return len;
	}
	r->line_len -= r->line_len > 0 && r->line[r->line_len - 1] == '\r';
	r->line[r->line_len] = '\0';
	r->line_len = 0;
	r->step = on_line(r);
	return n + 1;
}

size_t response_take(struct response *r, const char *bytes, size_t len, bool *ret_is_body)
{
	const bool counted = r->step == RESPONSE_BODY || r->step == RESPONSE_CHUNK;

	*ret_is_body = counted || r->step == RESPONSE_UNTIL_END;
	if (!counted) {
		return *ret_is_body ? len : take_line(r, bytes, len);
	}
	len = (size_t)MIN(len, r->left);
	r->left -= len;
	if (r->left == 0) {
		r->step = r->step == RESPONSE_BODY ? RESPONSE_DONE : RESPONSE_CHUNK_END;
	}
	return len;
}
