/*
 * salvage.h - applies commands whose messages are lost (damage.h).
 *
 * The log may acknowledge, fail or move messages that no node can read any more. During a salvage,
 * a command that names an id in the range of a lost chunk is believed: the message is assumed to
 * exist, with the chunk's average length. It is taken off the chunk's counts, and if it moves, it
 * becomes a lost chunk of its own. So ids, queues and all readable messages end up as they would
 * have. A chunk that has changed in this way has no place any more, and cannot be repaired.
 *
 * The estimate depends on the node's chunks, so only one node may salvage, and the others take its
 * state: see core/node/stall.c.
 */
#ifndef COORDFS_STATE_BACKLOG_SALVAGE_H
#define COORDFS_STATE_BACKLOG_SALVAGE_H

#include "core/state/backlog/backlog.h"

#define SALVAGE_ENTRY_BYTES 16

/* Make the entry of the log that lets `node` salvage the entries before it. Returns its length. The
 * entry itself only takes messages that are gone from their leases. */
size_t salvage_entry_pack(uint64_t node, uint8_t ret_entry[SALVAGE_ENTRY_BYTES]);
/* Get that node. Returns 0 for any other command. */
uint64_t salvage_entry_node(const void *command, size_t len);

/* Both may be repeated. */
void salvage_begin(struct backlog *b);
void salvage_end(struct backlog *b);
/* Begin a salvage of a state that no node will repair: each damaged chunk is lost at once. A
 * command that has found one is refused with -EAGAIN, and is to be applied again. */
void salvage_alone(struct backlog *b);

#endif
