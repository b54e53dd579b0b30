/*
 * drift.h - reports that the next start would not find what this coordd runs with: its data
 * directory, and the options in its files.
 */
#ifndef COORDFS_DAEMON_CONFIG_DRIFT_H
#define COORDFS_DAEMON_CONFIG_DRIFT_H

#include <uv.h>

#include "daemon/config/options_file.h"

struct drift;
struct server;

/* The words from `first` on were read from this file, and are in force. Successors get only the
 * words, so the record is in the environment, which they inherit. */
void drift_note_options(const char *path, const struct option_words *words, size_t first);

/* `dir` is borrowed, and this process has claimed it. */
struct drift *drift_open(uv_loop_t *loop, const char *dir, struct server *server);
/* The server is not used after this call. The loop frees the memory. */
void drift_close(struct drift *d);

#endif
