/*
 * deliver.c - questions and answers between the structs of front-ends and their messages. A server
 * answers its own front-ends by the same messages as its clients.
 */
#include "core/history/internal.h"

#include "core/state/author.h"

Wire__HistoryQuestion history_question_to_wire(const struct history_question *q)
{
	Wire__HistoryQuestion w = WIRE__HISTORY_QUESTION__INIT;

	w.ask = q->ask;
	w.uid = q->user.uid;
	w.privileged = q->user.privileged;
	w.path = wire_name(q->path.bytes, q->path.len);
	w.at_us = q->at_us;
	w.follow = q->follow;
	w.offset = q->offset;
	w.len = MIN(q->len, HISTORY_READ_MAX);
	w.after_name = wire_name(q->after_name.bytes, q->after_name.len);
	w.before_serial = q->before_serial;
	return w;
}

static struct history_item item_of(const Wire__HistoryItem *w)
{
	return (struct history_item){.name = {w->name.data, w->name.len},
		.stat = history_stat_from_wire(w->stat),
		.time_us = w->time_us,
		.change = (enum history_change)w->change,
		.author = author_from_wire(w->author),
		.target = {w->target.data, w->target.len}};
}

void history_deliver(
	const Wire__HistoryAnswer *w, uint64_t erased, core_history_fn *done, void *arg)
{
	CLEANUP(freep) struct history_stat *way = xcalloc(w->n_way, sizeof *way);
	CLEANUP(freep) struct history_item *items = xcalloc(w->n_items, sizeof *items);
	CLEANUP(freep) struct history_setting *settings = xcalloc(w->n_settings, sizeof *settings);

	for (size_t i = 0; i < w->n_way; i++) {
		way[i] = history_stat_from_wire(w->way[i]);
	}
	for (size_t i = 0; i < w->n_items; i++) {
		items[i] = item_of(w->items[i]);
	}
	for (size_t i = 0; i < w->n_settings; i++) {
		settings[i] = history_setting_from_wire(w->settings[i]);
	}
	done(arg, &(struct history_answer){.status = (enum status)w->status,
			  .miss = (enum history_miss)w->miss,
			  .stat = history_stat_from_wire(w->stat),
			  .way = way,
			  .n_way = w->n_way,
			  .items = items,
			  .n_items = w->n_items,
			  .settings = settings,
			  .n_settings = w->n_settings,
			  .data = w->data.len > 0 ? (const void *)w->data.data : "",
			  .len = w->data.len,
			  .after_name = {w->after_name.data, w->after_name.len},
			  .before_serial = w->before_serial,
			  .erased = erased});
}
