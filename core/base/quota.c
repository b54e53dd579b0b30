/*
 * quota.c - the limits that follow from --store-quota and from the disk: see quota.h.
 */
#include "core/base/base.h"

#include "core/state/access.h"

bool quota_is_own(const struct node *n, const struct rights *r)
{
	return access_has_own_quota(r) && members_lacking(n, WIRE_FORMAT_QUOTAS) == 0;
}

uint32_t quota_format(const struct node *n, const struct rights *r)
{
	return quota_is_own(n, r) ? WIRE_FORMAT_QUOTAS : WIRE_FORMAT_SHARES;
}

uint64_t quota_within(const struct node *n, const struct rights *r, uint64_t of_store)
{
	const uint64_t of_token = r != NULL && !quota_is_own(n, r) ? r->quota : 0;

	return of_store == 0 || of_token == 0 ? MAX(of_store, of_token) : MIN(of_store, of_token);
}

uint64_t quota_used(const struct node *n, const struct rights *r)
{
	return access_used(n->state, r, quota_format(n, r));
}

uint64_t quota_of_values(const struct node *n)
{
	return quota_within(
		n, n->rights, n->o.store_quota == 0 ? 0 : n->o.store_quota + n->disk_quota.bytes);
}

uint64_t quota_of_pushes(const struct node *n)
{
	const struct disk_quota *d = &n->disk_quota;

	return d->full ? 1 : quota_of_values(n);
}

uint64_t quota_of_store(const struct node *n)
{
	const struct disk_quota *d = &n->disk_quota;
	const uint64_t bytes = state_store_bytes(n->state);
	double of_memory, of_disk;

	if (d->full) {
		return MAX(bytes, 1);
	}
	if (d->bytes == 0 || d->bytes >= bytes || n->o.store_quota == 0) {
		return n->o.store_quota;
	}
	of_memory = (double)(bytes - d->bytes) / (double)n->o.store_quota;
	of_disk = (double)d->bytes / (double)MAX(d->room, 1);
	return MAX((uint64_t)((double)bytes / MAX(of_memory, of_disk)), 1);
}

uint64_t quota_reported(const struct node *n)
{
	return quota_within(n, n->rights, quota_of_store(n));
}
