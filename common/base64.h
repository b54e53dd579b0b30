/*
 * base64.h - base64 (RFC 4648), for binary data in JSON.
 */
#ifndef COORDFS_COMMON_BASE64_H
#define COORDFS_COMMON_BASE64_H

#include <stdbool.h>
#include <stddef.h>

#define BASE64_LEN(bytes) (((bytes) + 2) / 3 * 4)

/* Writes BASE64_LEN(len) characters, without a NUL. */
void base64_encode(char *to, const void *from, size_t len);
/* Decodes in place. false: not base64, or not padded. */
bool base64_decode(char *text, size_t len, size_t *ret_len);

#endif
