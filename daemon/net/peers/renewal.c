/*
 * renewal.c - changes the secret, or the names in the certificates, while everything runs.
 *
 * Making keys from a secret takes a few hundredths of a second, in which the node could not keep
 * its leases. So a thread makes them, and the loop then changes to them in one step. Channels go
 * on, because only members can have them; other connections must prove themselves again.
 *
 * An open channel would hide that the secrets differ, until it breaks. So the node dials each peer
 * for a trial, and repeats that while the secret is refused.
 */
#include <stdio.h>

#include "include/coordfs/util.h"
#include "daemon/net/listen.h"
#include "daemon/net/peers/internal.h"

struct renewal {
	struct peers *peers; /* borrowed; NULL: they were closed */
	uv_work_t work;
	char *secret; /* owned */
	char *hosts;  /* owned */
	struct tls tls;
	int rc;
	char err[256];
};

static void renewal_free(struct renewal *r)
{
	tls_fini(&r->tls);
	free(r->hosts);
	free(r->secret);
	free(r);
}

/* In a thread of uv. */
static void make(uv_work_t *work)
{
	struct renewal *r = CONTAINER_OF(work, struct renewal, work);

	r->rc = tls_init(&r->tls, r->secret, r->hosts, r->err, sizeof r->err);
}

static void try_secret(struct peers *p)
{
	TRACE(&p->trace, TRACE_INFO, "secret.changed", "accepted=%d",
		strchr(p->secret, '\n') != NULL ? 2 : 1);
	for (struct peer *o = p->all; o != NULL; o = o->hh.next) {
		if (o->resolver != NULL && peer_is_direct(o)) {
			o->trial = SECRET_UNTRIED;
			peer_dial_again(o);
		}
	}
}

/* Change to what `r` has, which gets the former secret and certificates. */
static void use(struct peers *p, struct renewal *r)
{
	struct tls tls = p->tls;
	char *secret = p->secret;
	const char *wrong;

	p->tls = r->tls;
	p->secret = r->secret;
	r->tls = tls;
	r->secret = secret;
	wrong = port_use_tls(p);
	ASSERT(wrong == NULL); /* tls_init() has made it */
	if (strcmp(p->secret, secret) != 0) {
		try_secret(p);
	}
	if (p->events.renewed != NULL) {
		p->events.renewed(p->events.ctx);
	}
}

static void on_made(uv_work_t *work, int status)
{
	struct renewal *r = CONTAINER_OF(work, struct renewal, work);
	struct peers *p = r->peers;
	char *next;

	if (p != NULL) {
		p->renewal = NULL;
		if (r->rc < 0) {
			TRACE(&p->trace, TRACE_WARN, "secret.refused",
				"text=\"%s; the former one stays valid\"", r->err);
		} else {
			use(p, r);
		}
		next = TAKE(p->next_secret);
		if (next != NULL) {
			peers_set_secret(p, next);
			free(next);
		}
	}
	renewal_free(r);
}

void peers_set_secret(struct peers *p, const char *secret)
{
	struct renewal *r;
	int rc;

	if (p->closing) {
		return;
	}
	if (p->renewal != NULL) {
		free(p->next_secret);
		p->next_secret = xstrdup(secret);
		return;
	}
	r = xcalloc(1, sizeof *r);
	r->peers = p;
	r->secret = xstrdup(secret);
	NEED_MEMORY(asprintf(&r->hosts, "%s,%s", p->hosts, p->moved_host) >= 0);
	p->renewal = r;
	rc = uv_queue_work(p->loop, &r->work, make, on_made);
	ASSERT(rc == 0); /* fails only without a function */
}

void renewal_add_address(struct peers *p, const char *addr)
{
	char host[RAFT_ADDR_MAX];
	const char *port;
	size_t len;

	if (listen_split(addr, host, sizeof host, &port) < 0) {
		return;
	}
	len = strlen(host);
	if (strcmp(host, p->moved_host) == 0 ||
		(strncmp(p->hosts, host, len) == 0 && p->hosts[len] == ',')) {
		return; /* the list begins with the host of the start */
	}
	memcpy(p->moved_host, host, len + 1);
	if (p->next_secret == NULL) { /* else the next certificates get the host anyway */
		peers_set_secret(p, p->renewal != NULL ? p->renewal->secret : p->secret);
	}
}

bool peers_are_renewing(const struct peers *p)
{
	return p->renewal != NULL;
}

uint64_t peers_find_trial(const struct peers *p, enum secret_trial trial)
{
	for (const struct peer *o = p->all; o != NULL; o = o->hh.next) {
		if (o->channel != NULL && o->trial == trial) {
			return o->id;
		}
	}
	return 0;
}

void renewal_cancel(struct peers *p)
{
	if (p->renewal != NULL) {
		p->renewal->peers = NULL; /* on_made() frees the rest */
		p->renewal = NULL;
	}
	free(TAKE(p->next_secret));
}
