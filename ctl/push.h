/*
 * push.h - coordctl queue push.
 */
#ifndef COORDFS_CTL_PUSH_H
#define COORDFS_CTL_PUSH_H

#include "ctl/ctl.h"

struct push_options {
	bool whole;          /* the input is one message, not one per line */
	uint64_t delay_ms;   /* 0: none */
	uint64_t at_unix_ms; /* 0: none */
	const char *at;      /* as it was typed */
	const char *key;     /* NULL: none */
};

/* Push `messages`, which ends with NULL, or standard input if there are none. */
void push_run(
	const struct ctl *ctl, const char *queue, const struct push_options *o, char **messages);
/* Parse the value of --at into Unix time in milliseconds, not 0. */
uint64_t push_parse_time(const char *text);

#endif
