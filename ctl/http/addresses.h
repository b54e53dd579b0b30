/*
 * addresses.h - the address at which each URL has last answered this process or its parent.
 *
 * A lookup can take longer than a renewal may. So once a lookup has timed out or failed, requests
 * go to the last address, until one of them fails there.
 */
#ifndef COORDFS_CTL_HTTP_ADDRESSES_H
#define COORDFS_CTL_HTTP_ADDRESSES_H

#include "common/transport.h"

/* As transport->perform(), for a URL. Any thread may call this. */
int addresses_perform(struct transport *transport, struct transfer *t);

#endif
