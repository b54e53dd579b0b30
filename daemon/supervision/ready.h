/*
 * ready.h - tells systemd that the process is ready (Type=notify) and goes on (WatchdogSec=).
 */
#ifndef COORDFS_DAEMON_SUPERVISION_READY_H
#define COORDFS_DAEMON_SUPERVISION_READY_H

#include <stdbool.h>
#include <stdint.h>

/* `text`: as for sd_notify(3). `wait`: also while systemd is busy. Does nothing if NOTIFY_SOCKET is
 * not set. */
void ready_tell(const char *text, bool wait);
/* How often systemd wants to hear "WATCHDOG=1", in ms; 0: not at all. */
uint64_t ready_watchdog_ms(void);

#endif
