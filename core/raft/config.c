/*
 * config.c - a configuration as a value: checked, copied, packed, unpacked.
 *
 * config_normalize() checks every configuration, whether it comes from the disk or from a peer.
 */
#include "core/raft/raft.h"

#include <errno.h>
#include <string.h>

#include "core/wire.pb-c.h"

static int by_id(const void *a, const void *b)
{
	const struct raft_server *x = a;
	const struct raft_server *y = b;

	return x->id < y->id ? -1 : x->id > y->id;
}

/* Sort by id. -EBADMSG unless there are 1 to RAFT_VOTERS_MAX voters, each id is unique and not 0,
 * and each address ends with a NUL. */
static int config_normalize(struct raft_config *c)
{
	size_t voters = 0;

	qsort(c->servers, c->n, sizeof c->servers[0], by_id);
	for (size_t i = 0; i < c->n; i++) {
		const struct raft_server *s = &c->servers[i];

		if (s->id == 0 || (i > 0 && c->servers[i - 1].id == s->id)) {
			return -EBADMSG;
		}
		if (memchr(s->addr, '\0', sizeof s->addr) == NULL) {
			return -EBADMSG;
		}
		voters += s->voter;
	}
	return voters >= 1 && voters <= RAFT_VOTERS_MAX ? 0 : -EBADMSG;
}

void raft_config_fini(struct raft_config *c)
{
	free(c->servers);
	c->servers = NULL;
	c->n = 0;
}

int raft_config_copy(const struct raft_config *from, struct raft_config *ret_to)
{
	struct raft_config c = {.n = from->n};

	if (c.n == 0 || c.n > RAFT_SERVERS_MAX) {
		return -EBADMSG;
	}
	c.servers = xmemdup(from->servers, c.n * sizeof c.servers[0]);
	if (config_normalize(&c) < 0) {
		raft_config_fini(&c);
		return -EBADMSG;
	}
	*ret_to = c;
	return 0;
}

bool raft_config_has_addr(const struct raft_config *c, const char *addr)
{
	for (size_t i = 0; i < c->n; i++) {
		if (strcmp(c->servers[i].addr, addr) == 0) {
			return true;
		}
	}
	return false;
}

const struct raft_server *raft_config_find(const struct raft_config *c, uint64_t id)
{
	for (size_t i = 0; i < c->n; i++) {
		if (c->servers[i].id == id) {
			return &c->servers[i];
		}
	}
	return NULL;
}

void raft_config_insert(struct raft_config *c, const struct raft_server *s)
{
	size_t i = c->n++;

	c->servers = xrealloc(c->servers, c->n * sizeof *s);
	for (; i > 0 && c->servers[i - 1].id > s->id; i--) {
		c->servers[i] = c->servers[i - 1];
	}
	c->servers[i] = *s;
}

void raft_server_to_wire(const struct raft_server *s, Wire__RaftServer *ret_w)
{
	wire__raft_server__init(ret_w);
	ret_w->id = s->id;
	ret_w->voter = s->voter;
	ret_w->demoted = s->demoted;
	ret_w->addr = (char *)(uintptr_t)s->addr; /* packed, not written to */
	ret_w->move = s->move;
	ret_w->arrived = s->arrived;
}

int raft_server_from_wire(const Wire__RaftServer *w, struct raft_server *ret_s)
{
	const size_t len = strlen(w->addr);

	if (len >= RAFT_ADDR_MAX) {
		return -EBADMSG;
	}
	*ret_s = (struct raft_server){.id = w->id,
		.voter = w->voter,
		.demoted = w->demoted,
		.move = w->move,
		.arrived = w->arrived};
	memcpy(ret_s->addr, w->addr, len);
	return 0;
}

void raft_config_encode(const struct raft_config *c, uint8_t **ret_data, size_t *ret_len)
{
	Wire__RaftServer server[RAFT_SERVERS_MAX];
	Wire__RaftServer *servers[RAFT_SERVERS_MAX];
	Wire__RaftConfig config = WIRE__RAFT_CONFIG__INIT;

	ASSERT(c->n <= RAFT_SERVERS_MAX);
	for (size_t i = 0; i < c->n; i++) {
		raft_server_to_wire(&c->servers[i], &server[i]);
		servers[i] = &server[i];
	}
	config.n_servers = c->n;
	config.servers = servers;
	*ret_len = wire__raft_config__get_packed_size(&config);
	*ret_data = xmalloc(*ret_len);
	(void)wire__raft_config__pack(&config, *ret_data); /* returns *ret_len */
}

/* Copy `w` into a struct raft_config. -EBADMSG: it does not fit, or config_normalize() refuses
 * it. */
static int config_from_wire(const Wire__RaftConfig *w, struct raft_config *ret_config)
{
	struct raft_config c = {.n = w->n_servers};

	if (c.n == 0 || c.n > RAFT_SERVERS_MAX) {
		return -EBADMSG;
	}
	c.servers = xcalloc(c.n, sizeof c.servers[0]);
	for (size_t i = 0; i < c.n; i++) {
		if (raft_server_from_wire(w->servers[i], &c.servers[i]) < 0) {
			raft_config_fini(&c);
			return -EBADMSG;
		}
	}
	if (config_normalize(&c) < 0) {
		raft_config_fini(&c);
		return -EBADMSG;
	}
	*ret_config = c;
	return 0;
}

int raft_config_decode(const void *data, size_t len, struct raft_config *ret_config)
{
	Wire__RaftConfig *w = wire__raft_config__unpack(NULL, len, data);
	int rc;

	if (w == NULL) {
		return -EBADMSG;
	}
	rc = config_from_wire(w, ret_config);
	wire__raft_config__free_unpacked(w, NULL);
	return rc;
}
