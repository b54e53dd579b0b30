/*
 * utf8.h - tells text from other bytes.
 */
#ifndef COORDFS_COMMON_UTF8_H
#define COORDFS_COMMON_UTF8_H

#include <stdbool.h>
#include <stddef.h>
#include <unistr.h>

static inline bool utf8_valid(const char *text, size_t len)
{
	return u8_check((const uint8_t *)text, len) == NULL;
}

#endif
