/*
 * machine.h - the node of this machine: its places, and what it needs to start.
 *
 * The places are those of the unit coordd.service. There are no options for the first start that
 * somebody would have to remove later: the directory of the node is made here, with its identity.
 */
#ifndef COORDFS_DAEMON_COMMANDS_MACHINE_H
#define COORDFS_DAEMON_COMMANDS_MACHINE_H

#include <stdbool.h>
#include <stddef.h>

#include "ctl/places.h"

struct client;

#define MACHINE_SECRET_CHARS 44u /* of a new one */

/* Each of these functions ends the process if something is wrong, and says what to do. */

/* `rc`: the result of a call that writes a sentence to `err` if it fails. */
void machine_need(int rc, const char *err);
void machine_need_root(void);
/* The same; and at the usual places, a machine is a node or a client, not both. */
void machine_claim(bool as_client);
/* Call this before a node or a client is made: one that cannot mount would not start. */
void machine_check_fuse(void);
/* Does this machine have a node already, running or not? */
bool machine_has_node(void);
/* Call this before a new secret is made: a node that has belonged to a cluster needs the secret of
 * that cluster. */
void machine_check_unused(void);
/* The secret that is there, or NULL. The caller frees it. */
char *machine_secret(void);
void machine_draw_secret(char ret_text[MACHINE_SECRET_CHARS + 1]);
void machine_keep_secret(const char *secret);

/* HOST:PORT for the node. `given`: HOST or HOST:PORT, as the user wants it. NULL: `host`; if that
 * is NULL, too: an address of this machine that others can reach. */
void machine_address(const char *given, const char *host, char *ret_addr, size_t size);

/* Only a warning: a cluster of one machine may have such a name. */
void machine_warn_if_local(const char *addr);

/* Adds the default port to an address without one. */
void machine_with_port(const char *given, char *ret_addr, size_t size);

/* Make the directory of the node. `join` NULL: it is the first node of a new cluster; else it joins
 * the cluster of the node at `join`. `learner`: the node is to have no vote. */
void machine_make_node(const char *addr, const char *join, const char *secret, bool learner);
/* `servers` must be HOST[:PORT], with commas between them. */
void machine_check_servers(const char *servers);
/* Write the token and the options of a client. */
void machine_make_client(const struct places *p, const char *servers, const char *token);
/* Start the node, and enable its unit, unless it runs. Returns when the tree is mounted and the
 * node is live. */
void machine_start(const struct places *p);
/* Returns a pidfd of the coordd that has answered `c`. -ESRCH: it runs on another machine. */
int machine_open_daemon(struct client *c);
/* Stop that coordd, and close the pidfd. false: it does not end. */
bool machine_stop_daemon(int daemon);
/* Stop the client if it runs and its lease runs out: it then has no lock to lose. Returns false
 * if the client runs on. */
bool machine_stop_stranded_client(const struct places *p);
/* The node was removed and has ended: disable its unit, and delete its data and the secret. */
void machine_forget_node(void);

#endif
