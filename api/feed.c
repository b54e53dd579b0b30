/*
 * feed.c - GET /events: streams events as lines to any number of listeners.
 *
 * One reader of the core's events serves all listeners. The stream must never slow down lock
 * requests, whatever the number of events and listeners: with more listeners, each gets its lines
 * less often, and fewer of them in a flood. A line tells a client how many events it has missed.
 * Lines are JSON, or server-sent events if the client accepts them, as browsers do.
 *
 * Proxies cut a silent stream, so a quiet listener gets a filler: a comment among server-sent
 * events, and otherwise the event "events.idle", so that each line stays one object. No proxy is in
 * front of the Unix socket.
 */
#include <microhttpd.h>
#include <stdio.h>
#include <utlist.h>

#include "api/internal.h"

/* Pause between two rounds, and what each listener adds to it. */
#define FEED_MS 50u
#define FEED_EACH_MS 1u
/* Limits of lines in a round: for all listeners together, and for each. */
#define LINES_ROUND 65536u
#define LINES_MAX 4096u
#define LINES_MIN 16u
/* Listeners are woken in small groups with pauses, so that other requests are served in between. */
#define WAKE_MAX 8u
#define WAKE_EVERY_MS 4u
#define BEAT_MS 20000u /* between fillers: HAProxy waits for 50 s, and nginx for 60 s */

struct line {
	char *text; /* owned; includes the newline */
	size_t len;
};

struct listener {
	struct api_feed *feed;        /* borrowed */
	struct http_request *request; /* borrowed */
	uint64_t next;                /* number of the next line to send */
	uint64_t beat;                /* feed->beat when it last got anything */
	bool framed;                  /* send as server-sent events */
	bool needs_fillers;           /* a proxy may be in between */
	struct json own; /* buffered text for this listener, sent before the next line */
	size_t sent;     /* bytes of `own` that were sent */
	struct listener *prev, *after; /* feed->listeners */
};

struct api_feed {
	struct api *api;              /* borrowed */
	struct core_events *events;   /* owned */
	struct line lines[LINES_MAX]; /* number n is at n % LINES_MAX */
	uint64_t end;                 /* number of the next line to be read */
	struct listener *listeners;   /* owned */
	uint32_t n_listeners;
	struct listener *to_wake; /* the next listener to wake in this round; NULL: no round */
	struct due due;           /* to read lines, or to wake listeners */
	uint64_t beat;            /* grows every BEAT_MS */
	struct due beat_due;
};

static void feed_free(struct api_feed *f)
{
	due_clear(&f->api->dues, &f->due);
	due_clear(&f->api->dues, &f->beat_due);
	core_events_close(f->events);
	for (size_t i = 0; i < LINES_MAX; i++) {
		free(f->lines[i].text);
	}
	f->api->feed = NULL;
	free(f);
}

/* --- from the core --------------------------------------------------------------------- */

static void read_lines(struct api_feed *f)
{
	const char *text;
	size_t len;

	while ((len = core_events_next(f->events, &text)) > 0) {
		struct line *line = &f->lines[f->end++ % LINES_MAX];

		free(line->text);
		line->text = xmemdup(text, len);
		line->len = len;
	}
}

static void on_due(struct due *d);

/* New events can be read. */
static void on_events(void *arg)
{
	struct api_feed *f = arg;

	if (f->to_wake == NULL) { /* otherwise the round itself checks for new events */
		due_set(&f->api->dues, &f->due, FEED_MS + f->n_listeners * FEED_EACH_MS, on_due);
	}
}

static void on_due(struct due *d)
{
	struct api_feed *f = CONTAINER_OF(d, struct api_feed, due);

	if (f->to_wake == NULL) {
		read_lines(f);
		f->to_wake = f->listeners;
	}
	for (unsigned i = 0; i < WAKE_MAX && f->to_wake != NULL; i++) {
		struct listener *l = f->to_wake;

		f->to_wake = l->after;
		http_stream_wake(l->request);
	}
	if (f->to_wake != NULL) {
		due_set(&f->api->dues, d, WAKE_EVERY_MS, on_due);
	} else if (core_events_pending(f->events)) {
		on_events(f);
	}
}

static void on_beat(struct due *d)
{
	struct api_feed *f = CONTAINER_OF(d, struct api_feed, beat_due);

	f->beat++;
	on_events(f);
	due_set(&f->api->dues, d, BEAT_MS, on_beat);
}

static struct api_feed *feed_get(struct api *a)
{
	if (a->feed == NULL) {
		a->feed = xcalloc(1, sizeof *a->feed);
		a->feed->api = a;
		a->feed->events = core_events_open(a->o.core, on_events, a->feed);
		/* No events are pending yet: with this call, the core promises to call
		 * on_events(). */
		(void)core_events_pending(a->feed->events);
		due_set(&a->dues, &a->feed->beat_due, BEAT_MS, on_beat);
	}
	return a->feed;
}

/* --- to a client ----------------------------------------------------------------------- */

static void put_line(struct listener *l, const char *text, size_t len)
{
	if (l->framed) {
		wire_buf_append(&l->own.text, "data: ", strlen("data: "));
	}
	wire_buf_append(&l->own.text, text, len);
	if (l->framed) {
		wire_buf_append(&l->own.text, "\n", 1);
	}
}

static void put_filler(struct listener *l)
{
	const char *filler = l->framed ? ":\n\n" : "{\"event\":\"events.idle\"}\n";

	wire_buf_append(&l->own.text, filler, strlen(filler));
}

/* Put the next lines into l->own: at least one, and as many as fit. */
static void take_lines(struct listener *l, size_t max)
{
	const struct api_feed *f = l->feed;
	uint64_t most = MIN(LINES_MAX, MAX(LINES_ROUND / f->n_listeners, LINES_MIN));
	char missed[96];

	if (l->next + most < f->end) {
		int len = snprintf(missed, sizeof missed,
			"{\"event\":\"events.missed\",\"count\":%llu}\n",
			(unsigned long long)(f->end - most - l->next));

		put_line(l, missed, (size_t)len);
		l->next = f->end - most;
	}
	while (l->next < f->end && l->own.text.len < max) {
		const struct line *line = &f->lines[l->next++ % LINES_MAX];

		put_line(l, line->text, line->len);
	}
}

/* http_stream.read */
static size_t listener_read(void *arg, char *to, size_t max)
{
	struct listener *l = arg;
	size_t n;

	if (l->sent == l->own.text.len) {
		l->sent = 0;
		l->own.text.len = 0;
		take_lines(l, max);
		if (l->own.text.len == 0 && l->needs_fillers && l->beat != l->feed->beat) {
			put_filler(l);
		}
		l->beat = l->feed->beat;
	}
	n = MIN(max, l->own.text.len - l->sent);
	if (n > 0) {
		memcpy(to, l->own.text.data + l->sent, n);
		l->sent += n;
	} else {
		wire_buf_fini(&l->own.text); /* keeps idle listeners small */
	}
	return n;
}

/* http_stream.ended */
static void listener_ended(void *arg)
{
	struct listener *l = arg;
	struct api_feed *f = l->feed;

	if (f->to_wake == l) {
		f->to_wake = l->after;
	}
	DL_DELETE2(f->listeners, l, prev, after);
	f->n_listeners--;
	wire_buf_fini(&l->own.text);
	free(l);
	if (f->listeners == NULL) {
		feed_free(f);
	}
}

/* Send the rare events that the core has kept, for a page that was just opened. */
static void put_kept(struct api *a, struct listener *l)
{
	struct core_events *kept = core_events_open(a->o.core, NULL, NULL);
	const char *text;
	size_t len;

	core_events_rewind(kept);
	while ((len = core_events_next(kept, &text)) > 0) {
		put_line(l, text, len);
	}
	core_events_close(kept);
}

void api_events(struct api *a, struct http_request *r, const struct fields *f)
{
	const char *accept = http_header(r, MHD_HTTP_HEADER_ACCEPT);
	struct listener *l = xcalloc(1, sizeof *l);
	const struct http_stream stream = {
		.read = listener_read, .ended = listener_ended, .arg = l};

	l->feed = feed_get(a);
	read_lines(l->feed); /* the other listeners get these lines in the next round */
	on_events(l->feed);
	l->request = r;
	l->next = l->feed->end;
	l->beat = l->feed->beat;
	l->needs_fillers = !http_peer(r, &(struct http_peer){0});
	l->framed = accept != NULL && strstr(accept, "text/event-stream") != NULL;
	if (l->framed) {
		put_filler(l); /* opens the stream */
	}
	if (http_query(r, "kept") != NULL) {
		put_kept(a, l);
	}
	DL_APPEND2(l->feed->listeners, l, prev, after);
	l->feed->n_listeners++;
	http_answer_header(r, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store");
	http_answer_header(r, "X-Accel-Buffering", "no"); /* for nginx */
	http_answer_stream(r, l->framed ? "text/event-stream" : "application/x-ndjson", &stream);
}
