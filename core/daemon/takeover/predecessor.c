/*
 * predecessor.c - see predecessor.h.
 */
#include "core/daemon/takeover/predecessor.h"

#include <unistd.h>

#include "core/node/left.h"
#include "fs/fs.h"
#include "fs/takeover/former.h"

static void add(void *arg, uint32_t kind, uint64_t id, const void *bytes, size_t len)
{
	left_add(arg, kind, bytes, len);
}

Wire__SavedProcess *crash_inherit(const char *dir, struct journal **ret_legacy)
{
	Wire__SavedProcess *w = NULL;
	struct left left;
	int mount_fd;
	struct journal *l = former_find(dir, TAKEOVER_FORMAT, &mount_fd);

	if (l == NULL) {
		return NULL;
	}
	left_init(&left);
	left.node.session = journal_head(l)->session;
	left.node.incarnation = journal_head(l)->incarnation;
	left.node.lease_end_ms = journal_head(l)->lease_end_ms;
	journal_each(l, add, &left);
	if (!left.unusable) {
		w = xmalloc(sizeof(*w));
		wire__saved_process__init(w);
		w->mount_fd = mount_fd;
		left_pack(&left, &w->node.data, &w->node.len);
		fs_read_legacy(l, mount_fd, &w->mount.data, &w->mount.len);
		*ret_legacy = l;
	} else {
		(void)close(mount_fd); /* a duplicate */
		journal_delete(l);
	}
	left_fini(&left);
	return w;
}
