/*
 * zone.h - time zones by name. The name "" is the zone of this machine.
 */
#ifndef COORDFS_CTL_CRON_ZONE_H
#define COORDFS_CTL_CRON_ZONE_H

#include <stdbool.h>
#include <stdint.h>

#define ZONE_NAME_MAX 63

/* Has this machine the rules of the zone? The C library would take any other name for UTC. */
bool zone_exists(const char *name);
/* A hash that changes when the file with the rules of the zone does. */
uint32_t zone_stamp(const char *name);
/* The name of this machine's zone; "" if the system does not tell. */
void zone_local_name(char ret_name[ZONE_NAME_MAX + 1]);

/* Make it the zone of localtime(3), until zone_leave(). One that does not exist counts as "". */
void zone_enter(const char *name);
void zone_leave(void);
/* Seconds east of UTC, in the zone that was entered. */
int64_t zone_offset_s(int64_t unix_s);
/* Such as "Thu 2030-01-31 06:00 CET", with seconds if they are not 0. */
const char *zone_time_text(const char *name, int64_t unix_s, char ret_text[48]);

#endif
