/*
 * left.c - see left.h.
 */
#include "core/node/left.h"

#include "coordfs/util.h"
#include "core/base/env.h"
#include "core/raft/entry.h"

/* Limit of the returns and releases together: one command carries them all, and needs room for its
 * other fields. Only a speed test has more under way. */
#define BYTES_MAX (RAFT_ENTRY_BYTES_MAX - RAFT_ENTRY_BYTES_MAX / 4)

void left_init(struct left *l)
{
	*l = (struct left){.unusable = false};
	wire__saved_node__init(&l->node);
	l->node.crashed = true;
}

static void append(void *array, size_t *n, void *message)
{
	void **list = *(void ***)array;

	if (message != NULL) {
		list = xrealloc(list, (*n + 1) * sizeof(*list));
		list[(*n)++] = message;
		*(void ***)array = list;
	}
}

void left_add(struct left *l, uint32_t kind, const void *bytes, size_t len)
{
	Wire__SavedNode *n = &l->node;
	void *w;

	if (kind == JOURNAL_RETURN) {
		w = wire__lock_return__unpack(NULL, len, bytes);
		append(&n->returned, &n->n_returned, w);
	} else if (kind == JOURNAL_POP) {
		w = wire__saved_pop__unpack(NULL, len, bytes);
		append(&n->pops, &n->n_pops, w);
	} else if (kind == JOURNAL_RELEASE) {
		w = wire__command__unpack(NULL, len, bytes);
		append(&n->released, &n->n_released, w);
	} else if (kind == JOURNAL_LOSS) {
		w = wire__saved_loss__unpack(NULL, len, bytes);
		append(&n->losses, &n->n_losses, w);
	} else {
		return;
	}
	l->bytes += kind == JOURNAL_RETURN || kind == JOURNAL_RELEASE ? len : 0;
	l->unusable = l->unusable || w == NULL || l->bytes > BYTES_MAX;
}

void left_pack(const struct left *l, uint8_t **ret_packed, size_t *ret_len)
{
	*ret_packed = xmalloc(wire__saved_node__get_packed_size(&l->node));
	*ret_len = wire__saved_node__pack(&l->node, *ret_packed);
}

void left_fini(struct left *l)
{
	Wire__SavedNode *n = &l->node;

	while (n->n_returned > 0) {
		wire__lock_return__free_unpacked(n->returned[--n->n_returned], NULL);
	}
	while (n->n_pops > 0) {
		wire__saved_pop__free_unpacked(n->pops[--n->n_pops], NULL);
	}
	while (n->n_released > 0) {
		wire__command__free_unpacked(n->released[--n->n_released], NULL);
	}
	while (n->n_losses > 0) {
		wire__saved_loss__free_unpacked(n->losses[--n->n_losses], NULL);
	}
	free(n->returned);
	free(n->pops);
	free(n->released);
	free(n->losses);
}
