/*
 * ephemeral.h - values that exist only as long as their maker does.
 *
 * core_cache_change() with a `maker` marks a value with this node, and the node keeps a copy of it.
 * The value is removed when its maker ends or its node has no session. It stays when the node
 * replaces a lost session before the cluster has ended that, as after an outage of the servers.
 * While the maker lives, the node makes the value again whenever its name is free or the value has
 * no living maker: after a silence, or after a later maker has ended. Only a removal while the node
 * of its mark has a session is final. An outage extends the lease of an HTTP client, so that its
 * value stays. But once that lease would have ended, only a renewal brings a removed value back.
 *
 * The caller sets `pid` and `name` of the maker, and `owner`:
 *
 *   0                      the programs that have the value open for writing in the mount. Their
 *                          owner is the value's number, `file`
 *   CORE_MAKER_LEASED | x  an HTTP client. Call core_ephemeral_renew() right after the change
 *   CORE_MAKER_CLUSTER_LEASE
 *                          a lease of the cluster, whose serial is `session`. No node keeps a copy:
 *                          the value is removed when the lease ends, and is never made again
 *
 * Such a lease may set `standby` to its serial. If another one that does so takes the value and
 * ends, the value then stays for as long as the first lease lives, which is to hold it again.
 *
 * Such a change can also fail with
 *
 * ST_TOO_BIG   the value exceeds CORE_EPHEMERAL_MAX; this holds for later changes, too
 * ST_NO_SPACE  this node has CORE_MAKERS_MAX makers
 */
#ifndef COORDFS_CACHE_EPHEMERAL_H
#define COORDFS_CACHE_EPHEMERAL_H

#include "include/coordfs/cache.h"

#define CORE_MAKER_LEASED (UINT64_C(1) << 63)
#define CORE_MAKER_CLUSTER_LEASE UINT64_MAX
/* Arbitrary: the node keeps a copy for each maker, also in its journal. */
#define CORE_EPHEMERAL_MAX (16u << 10) /* bytes of a value */
#define CORE_MAKERS_MAX 16384u

/* Is the value ephemeral and empty? Front-ends treat it as missing then, except for its writers. */
static inline bool core_ephemeral_is_empty(const struct core_cache_info *info)
{
	return info->attr.maker.session != 0 && info->size == 0;
}

/* Has the lease of the value ended, so that it stays only for its standby? */
bool core_ephemeral_awaits_standby(struct core *c, const struct core_cache_info *info);

/* Let the maker live for `lease_ms` from now, and while the HTTP token `bearer` (0: none) may write
 * the value. false, here and below: there is no such maker. */
bool core_ephemeral_renew(struct core *c, uint64_t owner, uint64_t lease_ms, uint64_t bearer);
bool core_ephemeral_end(struct core *c, uint64_t owner);

/* The HTTP tokens have changed: remove values that the token of their lease may no longer write.
 * `at_start`: the values of leases that this node has served last count as allowed until now. */
void core_ephemeral_review(struct core *c, bool at_start);

/* Get the attributes and bytes with which the value would be made again; `data` is borrowed until
 * the next call of the core. */
bool core_ephemeral_copy(struct core *c, uint64_t owner, struct core_cache_info *ret_copy);
/* Set them: a program has changed the value while it has no name. Can be ST_TOO_BIG. */
enum status core_ephemeral_set_copy(struct core *c, const struct core_cache_info *copy);
/* Give the copy these bytes, which an earlier copy had. The value gets them soon. */
void core_ephemeral_revert(struct core *c, uint64_t owner, const struct core_data *data);
/* Add a maker for a value that has just lost this name. Results as above. */
enum status core_ephemeral_add(struct core *c, const struct core_maker *maker, uint64_t dir,
	struct core_name name, const struct core_cache_info *copy);

#endif
