/*
 * lookup.h - looks up a host name in the background.
 *
 * Each lookup runs to its end in a thread of its own, which takes no signal, and for which the end
 * of the process does not wait.
 */
#ifndef COORDFS_COMMON_LOOKUP_H
#define COORDFS_COMMON_LOOKUP_H

#include <stdbool.h>

#define LOOKUP_TEXT_BYTES 760 /* arbitrary; further addresses are left out */

/* Called in the lookup's thread. `addresses` has a blank before each address. An empty text does
 * not show that the name is gone: glibc also reports EAI_NONAME for a dead name server, if
 * nsswitch.conf has a source after `dns`. */
typedef void lookup_fn(void *arg, const char *addresses);

/* `host` is borrowed until `done` is called. false: there is no thread, and no call follows. */
bool lookup_start(const char *host, lookup_fn *done, void *arg);

#endif
