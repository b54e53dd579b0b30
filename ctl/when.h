/*
 * when.h - --at, and times that lack their quotes.
 */
#ifndef COORDFS_CTL_WHEN_H
#define COORDFS_CTL_WHEN_H

#include "ctl/http/client.h"
#include "ctl/ctl.h"

/* The user's zone, for struct time_context. */
struct time_zone when_zone_at(int64_t unix_s);
/* Parse the value of --at into Unix milliseconds, not 0, and warn if that is long past. */
uint64_t when_parse(struct client *c, const char *text);
/* Parse the time of an option by the clock of this machine, or end the process. */
uint64_t when_parse_here(const char *option, const char *text);

/* For commands that create a queue: end the process if the queue does not exist, and its name
 * continues the time before it. */
void when_check_queue(const struct ctl *ctl, struct client *c);
/* For commands that run a program: if their NAME continues the time before it, end the process or,
 * if the next word is a program all the same, warn. */
void when_check_program(const struct ctl *ctl);

#endif
