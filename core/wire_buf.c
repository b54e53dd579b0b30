/*
 * wire_buf.c - the growing buffer of wire.h. It is apart so that coordctl links no protobuf.
 */
#include <stdarg.h>
#include <stdio.h>

#include "include/coordfs/util.h"
#include "core/wire.h"

void wire_buf_fini(struct wire_buf *b)
{
	free(b->data);
	*b = (struct wire_buf){0};
}

uint8_t *wire_buf_reserve(struct wire_buf *b, size_t bytes)
{
	if (b->data == NULL || b->cap - b->len < bytes) {
		ASSERT(bytes <= SIZE_MAX / 4 && b->len <= SIZE_MAX / 4);
		b->cap = MAX(MAX(2 * b->cap, b->len + bytes), 256); /* arbitrary least size */
		b->data = xrealloc(b->data, b->cap);
	}
	return b->data + b->len;
}

void wire_buf_append(struct wire_buf *b, const void *data, size_t bytes)
{
	if (bytes > 0) {
		memcpy(wire_buf_reserve(b, bytes), data, bytes);
		b->len += bytes;
	}
}

void wire_buf_print(struct wire_buf *b, const char *fmt, ...)
{
	char text[WIRE_BUF_TEXT_MAX + 1];
	va_list ap;
	int len;

	va_start(ap, fmt);
	len = vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	ASSERT(len > 0 && (size_t)len < sizeof text);
	wire_buf_append(b, text, (size_t)len);
}
