/*
 * curl_loop.h - libcurl's multi interface on a uv loop.
 *
 * libcurl reports which sockets to watch for which events, and when to call it next; this file
 * turns that into uv_poll handles and one uv_timer. The changes are recorded when libcurl reports
 * them and applied after it returns: within one call it often requests an event and cancels the
 * request, and every change would cost system calls.
 *
 * libcurl closes its sockets itself, after reporting CURL_POLL_REMOVE. The uv_poll handle stops at
 * that report and is freed in its close callback, so a new socket with the same number gets its own
 * handle.
 */
#ifndef COORDFS_IO_CURL_LOOP_H
#define COORDFS_IO_CURL_LOOP_H

#include <curl/curl.h>
#include <stdbool.h>
#include <stddef.h>
#include <uv.h>

struct curl_socket;

struct curl_loop_events {
	void *ctx;
	/* A transfer has ended; remove it from this callback or later. */
	void (*ended)(void *ctx, CURL *easy, CURLcode rc);
	/* libcurl starts (or continues) to watch a socket for this transfer, or stops. Called from
	 * inside libcurl: only record it. */
	void (*watching)(void *ctx, CURL *easy, curl_socket_t fd, bool begins);
	/* The socket or timer event that woke libcurl has been handled. */
	void (*woken)(void *ctx);
};

struct curl_loop {
	uv_loop_t *loop; /* borrowed */
	CURLM *multi;    /* owned */
	uv_timer_t timer;
	struct curl_socket *changed; /* sockets whose wanted events differ from the polled ones */
	struct curl_loop_events events;
	size_t open; /* uv handles whose close callback is still to come */
	void (*closed)(void *ctx);
};

void curl_loop_init(struct curl_loop *c, uv_loop_t *loop, const struct curl_loop_events *events);
/* All transfers must have been removed. `closed` is called with events.ctx. */
void curl_loop_close(struct curl_loop *c, void (*closed)(void *ctx));

/* Returns 0 or -ENOMEM. The transfer starts in the next turn of the loop. */
int curl_loop_add(struct curl_loop *c, CURL *easy);
/* Ends the transfer without reporting it. Must not be called from inside a callback of libcurl. */
void curl_loop_remove(struct curl_loop *c, CURL *easy);

/* Let libcurl try to write to `fd` now. After any number of these calls, call curl_loop_settle(),
 * which also reports the transfers that ended. */
void curl_loop_write(struct curl_loop *c, curl_socket_t fd);
void curl_loop_settle(struct curl_loop *c);

#endif
