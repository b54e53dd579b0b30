/*
 * places.h - where this machine keeps what it has of a cluster.
 *
 * `init` and `join` use the places of the unit coordd.service. `join --client --name NAME` adds a
 * client of a further cluster, at the places of the unit coordd@NAME.service.
 */
#ifndef COORDFS_CTL_PLACES_H
#define COORDFS_CTL_PLACES_H

#include <stdbool.h>

#define MACHINE_CONFIG_DIR "/etc/coordfs"
#define MACHINE_SECRET "/etc/coordfs/secret"
#define MACHINE_CLIENT_TOKEN "/etc/coordfs/client-token"
#define MACHINE_DIR "/var/lib/coordfs"
#define MACHINE_SOCKET MACHINE_DIR "/http.sock"
#define MACHINE_MOUNT "/mnt/coord"

#define PLACES_NAMED_DIR "/var/lib/coordfs-clusters" /* has a directory for each name */
#define PLACES_NAME_MAX 32                           /* arbitrary; a socket's path is short */
#define PLACES_NAME_RULE "up to 32 letters, digits, - and _, of which the first is no - or _"

struct places {
	const char *name; /* borrowed; NULL: the usual places */
	char dir[80], socket[96], mount[80];
	char unit[80];
	char options[80];                          /* the administrator's */
	char client_options[80], client_token[80]; /* `join --client` writes these */
};

bool places_is_name(const char *name);
/* `name`: NULL, or one that places_is_name() accepts. */
struct places places_of(const char *name);

#endif
