/*
 * addresses.h - the address at which each URL has last answered this process or its parent.
 *
 * A lookup can take longer than a renewal may. So a failure during the lookup switches to the last
 * address, and any other failure switches back. A request that was not sent goes the other way at
 * once.
 */
#ifndef COORDFS_CTL_HTTP_ADDRESSES_H
#define COORDFS_CTL_HTTP_ADDRESSES_H

#include "common/transport.h"

/* As transport->perform(), for a URL. Any thread may call this. */
int addresses_perform(struct transport *transport, struct transfer *t);

/* For a transfer of addresses_perform() whose answer turns out not to be a node's. */
void addresses_note_failure(const struct transfer *t);

#endif
