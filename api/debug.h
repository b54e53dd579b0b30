/*
 * debug.h - for an operator who looks into a fault: the level of the log, and the process's part
 * of a bug report.
 */
#ifndef COORDFS_API_DEBUG_H
#define COORDFS_API_DEBUG_H

#include "api/internal.h"

api_handler api_log_level;
/* The answer is not filtered: coordctl does that, also for what it reads elsewhere. */
api_handler api_debug;

#endif
