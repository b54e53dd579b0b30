/*
 * start.h - what a node needs before it opens anything else: the cluster's secret, exclusive use of
 * its directory, and the identity in it, which is created if the directory is new.
 */
#ifndef COORDFS_DAEMON_SERVER_START_H
#define COORDFS_DAEMON_SERVER_START_H

#include "daemon/disk/identity.h"
#include "daemon/server/server.h"

/* Each returns 0 or a negative errno, with one sentence in `err`. */
/* Read a secret of one line, which only its user may read. `what` is its name for people. */
int start_secret(const char *what, const char *file, char **ret_secret, char *err, size_t err_size);
/* Read the cluster's secret. While the secret changes there are two, with a newline between them:
 * see peers_options. */
int start_cluster_secret(const char *file, char **ret_secret, char *err, size_t err_size);
/* Would start_cluster_secret() accept this line? */
bool start_is_secret(const char *line);
/* Claims the directory until the process ends. With a new directory, this may join a cluster. */
int start_identity(const struct server_options *o, const char *secret,
	struct identity *ret_identity, char *err, size_t err_size);

/* The same for a client mount, whose directory has no identity. */
int start_client_dir(const struct server_options *o, char *err, size_t err_size);

/* Fills `out` with random bytes. -EIO: the system has none. */
int start_draw(void *out, size_t bytes);

#endif
