/*
 * starting.h - asks a coordd that is still taking over how long its lease lasts: see
 * api/start_socket.h.
 */
#ifndef COORDFS_CTL_HTTP_STARTING_H
#define COORDFS_CTL_HTTP_STARTING_H

#include <stdbool.h>
#include <stdint.h>

/* `api_socket`: the path of the API's socket. Returns milliseconds from the call; 0: no coordd is
 * taking over there, or it has not answered within `limit_ms`. */
uint64_t starting_lease_ms(const char *api_socket, uint64_t limit_ms);
/* No node answers at this socket. If its last start has failed, print the reason, and return true.
 */
bool starting_print_error(const char *api_socket);

#endif
