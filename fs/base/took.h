/*
 * took.h - measures how long the kernel's requests take.
 *
 * dispatch.c calls took_begin(). The macros below call took_end() with each answer, wherever in fs/
 * it is given; fs_internal.h includes this file after libfuse's for that purpose.
 */
#ifndef COORDFS_FS_BASE_TOOK_H
#define COORDFS_FS_BASE_TOOK_H

#include "include/coordfs/took.h"

struct fs;

void took_begin(struct fs *fs, fuse_req_t req, enum took_what what);
void took_end(fuse_req_t req);
/* Call this when no request is under way. */
void took_fini(struct fs *fs);

/* The preprocessor does not expand a macro inside itself, so these call libfuse's functions. */
#define fuse_reply_attr(req, ...) (took_end(req), fuse_reply_attr(req, __VA_ARGS__))
#define fuse_reply_buf(req, ...) (took_end(req), fuse_reply_buf(req, __VA_ARGS__))
#define fuse_reply_create(req, ...) (took_end(req), fuse_reply_create(req, __VA_ARGS__))
#define fuse_reply_entry(req, ...) (took_end(req), fuse_reply_entry(req, __VA_ARGS__))
#define fuse_reply_err(req, ...) (took_end(req), fuse_reply_err(req, __VA_ARGS__))
#define fuse_reply_iov(req, ...) (took_end(req), fuse_reply_iov(req, __VA_ARGS__))
#define fuse_reply_lock(req, ...) (took_end(req), fuse_reply_lock(req, __VA_ARGS__))
#define fuse_reply_open(req, ...) (took_end(req), fuse_reply_open(req, __VA_ARGS__))
#define fuse_reply_write(req, ...) (took_end(req), fuse_reply_write(req, __VA_ARGS__))

#endif
