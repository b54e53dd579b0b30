/*
 * spelling.c - finds names that differ only by a typing error.
 */
#include "common/spelling.h"

#include <ctype.h>

#include "include/coordfs/util.h"

void name_make_plain(const char *name, struct plain_name *ret_plain)
{
	size_t len = 0;

	for (; *name != '\0' && len < sizeof ret_plain->text - 1; name++) {
		if (isalnum((unsigned char)*name) || (unsigned char)*name >= 0x80) {
			ret_plain->text[len++] = (char)tolower((unsigned char)*name);
		}
	}
	ret_plain->text[len] = '\0';
	ret_plain->len = len;
}

/* Is one the beginning of the other, as "ttl" of "ttl_ms", or do they differ by one letter or by
 * two that are exchanged? Names of two letters must be equal: "ip" is not "id". */
static bool is_like(const char *a, size_t a_len, const char *b, size_t b_len)
{
	size_t least = MIN(a_len, b_len);
	size_t head = 0, tail = 0;

	while (head < least && a[head] == b[head]) {
		head++;
	}
	while (tail < least - head && a[a_len - 1 - tail] == b[b_len - 1 - tail]) {
		tail++;
	}
	a_len -= head + tail;
	b_len -= head + tail;
	if (least <= 2) {
		return a_len == 0 && b_len == 0;
	}
	return (head == least && b_len == 0) || MAX(a_len, b_len) <= 1 ||
	       (a_len == 2 && b_len == 2 && a[head] == b[head + 1] && a[head + 1] == b[head]);
}

bool name_is_like(const char *given, const char *meant)
{
	struct plain_name a, b;

	name_make_plain(given, &a);
	name_make_plain(meant, &b);
	return is_like(a.text, a.len, b.text, b.len);
}
