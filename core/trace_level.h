/*
 * trace_level.h - a limit for all tracers of the process, which can change while it runs.
 *
 * Each part of coordd has its own copy of a tracer, so `tracer.max` cannot change. This limit
 * decides only what is formatted and logged, and never what a node does. Any thread may use it.
 */
#ifndef COORDFS_TRACE_LEVEL_H
#define COORDFS_TRACE_LEVEL_H

#include "include/coordfs/trace.h"

/* TRACE_DEBUG until it is set. */
enum trace_level trace_level_get(void);
void trace_level_set(enum trace_level level);

#endif
