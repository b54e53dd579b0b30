/*
 * response_fuzz.c - fuzzes coordctl's decoder of HTTP responses.
 *
 * The result must not depend on the pieces in which the bytes come.
 */
#include "tests/fuzz/fuzz.h"

#include "include/coordfs/util.h"
#include "ctl/http/response.h"

struct decoded {
	struct response response;
	size_t taken;
	char *body; /* owned */
	size_t body_len;
};

static struct decoded decode(const char *bytes, size_t len, size_t piece)
{
	struct decoded d = {.body = xmalloc(len + 1)};

	while (d.taken < len && d.response.step < RESPONSE_DONE) {
		const size_t given = MIN(piece, len - d.taken);
		bool is_body;
		const size_t n = response_take(&d.response, bytes + d.taken, given, &is_body);

		ASSERT(n > 0);
		ASSERT(n <= given);
		if (is_body) {
			ASSERT(d.response.status >= 200);
			memcpy(d.body + d.body_len, bytes + d.taken, n);
			d.body_len += n;
		}
		d.taken += n;
	}
	return d;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct decoded whole = decode((const char *)data, size, SIZE_MAX);
	struct decoded bytewise = decode((const char *)data, size, 1);

	ASSERT(whole.response.step == bytewise.response.step);
	ASSERT(whole.response.status == bytewise.response.status);
	ASSERT(whole.response.closes == bytewise.response.closes);
	ASSERT(whole.taken == bytewise.taken);
	ASSERT(whole.body_len == bytewise.body_len);
	ASSERT(memcmp(whole.body, bytewise.body, whole.body_len) == 0);
	free(whole.body);
	free(bytewise.body);
	return 0;
}
