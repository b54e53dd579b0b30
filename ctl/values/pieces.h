/*
 * pieces.h - reads a value of any size, although one answer has at most 2 MiB of it.
 */
#ifndef COORDFS_CTL_VALUES_PIECES_H
#define COORDFS_CTL_VALUES_PIECES_H

#include "ctl/http/client.h"

/* As client_call(), for /cache/read and /history/read. The answer has the whole value, in one
 * version. It is "too_big" only if the node is too old, or the value changes during each try. */
struct answer pieces_read(struct client *c, const struct call *call);

#endif
