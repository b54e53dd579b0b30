/*
 * identity.h - the identity of a data directory: DIR/identity, a JSON file.
 *
 * The identity is kept outside the log, so that a node whose log was lost knows that it had one
 * (and had voted): such a node must not come back under its old id. The servers are those of the
 * bootstrap or of the moment of joining: the configuration in force before the log's first one. The
 * owners are the data directories admitted under each id (core/node/admission.c). The moves are
 * those of core/node/moves.c.
 */
#ifndef COORDFS_DAEMON_DISK_IDENTITY_H
#define COORDFS_DAEMON_DISK_IDENTITY_H

#include <cjson/cJSON.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/env.h"
#include "core/raft/raft.h"

struct identity {
	uint64_t id;
	uint8_t uuid[16];
	bool initialised; /* a log was created: if it is missing, it was lost */
	bool condemned;   /* the directory has lost acknowledged data or votes: refuse to start */
	struct raft_config servers;
	struct node_owner owners[RAFT_SERVERS_MAX];
	size_t n_owners;
	struct raft_config moves;
};

void identity_fini(struct identity *i);

/* -ENOENT: there is no identity; -EUCLEAN: the file is invalid, or the directory is condemned;
 * other errors come from the system. `err` gets one sentence. */
int identity_load(const char *dir, struct identity *ret_identity, char *err, size_t err_size);
/* Check that a directory without an identity has no log, vote or snapshots either. The identity is
 * written first, so such files belong to another node, or their identity was lost. -EUCLEAN */
int identity_check_new(const char *dir, char *err, size_t err_size);
/* Create the directory, if it is missing, and sync its parent: durable files are lost if the entry
 * of their directory is. */
int identity_make_dir(const char *dir, char *err, size_t err_size);
/* Durable when it returns 0: written to a temporary file, synced, renamed, directory synced. */
int identity_store_text(
	const char *dir, const char *name, const char *text, char *err, size_t err_size);
int identity_store(const char *dir, const struct identity *i, char *err, size_t err_size);

/* Stored when it returns 0; otherwise nothing has changed. -ENOBUFS: there are too many owners. */
int identity_add_owner(const char *dir, struct identity *i, const struct node_owner *owner,
	const struct tracer *trace);
/* Stored when it returns 0; otherwise nothing has changed. */
int identity_set_moves(const char *dir, struct identity *i, const struct raft_config *moves,
	const struct tracer *trace);
/* The last move after which this directory has arrived; 0: none. */
uint64_t identity_arrived(const struct identity *i);
/* Condemn the directory permanently. A write error is only traced: the process ends in any case. */
void identity_condemn(const char *dir, struct identity *i, const struct tracer *trace);

/* Parse "1=host:port,2=host:port" into a configuration of voters; ids go up to UINT32_MAX. -EINVAL
 * with a sentence in `err`. */
int identity_parse_servers(
	const char *text, struct raft_config *ret_config, char *err, size_t err_size);

/* Is this "host:port", or "[IPv6]:port", with a port from 1 to 65535? */
bool identity_addr_valid(const char *addr);
/* Is this a valid address that other nodes can connect to, not a wildcard such as 0.0.0.0? */
bool identity_addr_reachable(const char *addr);
/* Is this an address that only the machine itself can reach, such as 127.0.0.1? */
bool identity_addr_local(const char *addr);
/* The node id in a JSON number; 0: it is none. */
uint64_t identity_json_id(const cJSON *item);

/* The member "servers" of a JSON object, as the file and the answer to a join have it. These two
 * add to `c`, which the caller frees also after -EINVAL. */
int identity_read_servers(const cJSON *object, struct raft_config *c);
int identity_add_server(struct raft_config *c, uint64_t id, const char *addr, bool voter);
void identity_print_servers(cJSON *object, const struct raft_config *c);

#endif
