/*
 * messages.c - the structs of a history as the messages that snapshots and answers share.
 */
#include "core/state/history/internal.h"

Wire__HistoryStat *history_stat_to_wire(const struct history_stat *from, Wire__HistoryStat *ret_w)
{
	wire__history_stat__init(ret_w);
	ret_w->type = from->type;
	ret_w->mode = from->mode;
	ret_w->uid = from->uid;
	ret_w->gid = from->gid;
	ret_w->links = from->links;
	ret_w->erased = from->erased;
	ret_w->file = from->file;
	ret_w->size = from->size;
	ret_w->mtime_ns = from->mtime_ns;
	return ret_w;
}

struct history_stat history_stat_from_wire(const Wire__HistoryStat *w)
{
	if (w == NULL || w->type >= HISTORY_TYPES_) {
		return (struct history_stat){HISTORY_NOTHING};
	}
	return (struct history_stat){.type = (enum history_type)w->type,
		.mode = w->mode & CORE_MODE_MAX,
		.uid = w->uid,
		.gid = w->gid,
		.links = w->links,
		.erased = w->erased,
		.file = w->file,
		.size = w->size,
		.mtime_ns = w->mtime_ns};
}

Wire__HistorySetting *history_setting_to_wire(
	const struct history_setting *from, Wire__HistorySetting *ret_w)
{
	wire__history_setting__init(ret_w);
	ret_w->dir = wire_name(from->dir.bytes, from->dir.len);
	ret_w->owner = from->owner;
	ret_w->keep_ms = from->keep_ms;
	ret_w->max_bytes = from->max_bytes;
	ret_w->max_entries = from->max_entries;
	ret_w->bytes = from->bytes;
	ret_w->entries = from->entries;
	ret_w->since_us = from->since_us;
	return ret_w;
}

struct history_setting history_setting_from_wire(const Wire__HistorySetting *w)
{
	return (struct history_setting){.dir = {w->dir.data, w->dir.len},
		.owner = w->owner,
		.keep_ms = w->keep_ms,
		.max_bytes = w->max_bytes,
		.max_entries = w->max_entries,
		.bytes = w->bytes,
		.entries = w->entries,
		.since_us = w->since_us};
}
