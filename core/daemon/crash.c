/*
 * crash.c - see crash.h.
 */
#include "core/daemon/crash.h"

#include <unistd.h>

#include "core/node/left.h"
#include "fs/fs.h"
#include "fs/guard/former.h"

static void add(void *arg, uint32_t kind, uint64_t id, const void *bytes, size_t len)
{
	left_add(arg, kind, bytes, len);
}

Wire__RelayProcess *crash_inherit(const char *dir, struct legacy **ret_legacy)
{
	Wire__RelayProcess *w = NULL;
	struct left left;
	int mount_fd;
	struct legacy *l = former_find(dir, FS_RELAY_FORMAT, &mount_fd);

	if (l == NULL) {
		return NULL;
	}
	left_init(&left);
	left.node.session = legacy_head(l)->session;
	left.node.incarnation = legacy_head(l)->incarnation;
	left.node.lease_end_ms = legacy_head(l)->lease_end_ms;
	legacy_each(l, add, &left);
	if (!left.unusable) {
		w = xmalloc(sizeof(*w));
		wire__relay_process__init(w);
		w->mount_fd = mount_fd;
		left_pack(&left, &w->node.data, &w->node.len);
		fs_read_legacy(l, mount_fd, &w->mount.data, &w->mount.len);
		*ret_legacy = l;
	} else {
		(void)close(mount_fd); /* a duplicate */
		legacy_delete(l);
	}
	left_fini(&left);
	return w;
}
