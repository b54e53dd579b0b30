/*
 * took.h - prints what a node measures, in the format of Prometheus.
 */
#ifndef COORDFS_CORE_TOOK_H
#define COORDFS_CORE_TOOK_H

#include "include/coordfs/took.h"
#include "core/wire.h"

/* Print one histogram of the family `name`. label: 'op="lock"', or "". */
void took_print(struct wire_buf *to, const char *name, const char *label, const struct took *t);

#endif
