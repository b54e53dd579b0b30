/*
 * image.c - dirty copies of values, called images, and their write-back to main memory.
 *
 * An image begins as a reference to the bytes in main memory. Each change makes new pieces, so the
 * pieces to write are those that differ from `base`. They are written back in one command, or in
 * several that main memory assembles and applies at once (core/state/values/value.h). An image
 * that changes meanwhile is written back again. With a store, the bytes of a command go there
 * first, and it is submitted when they are durable. base/command.c submits the commands, and
 * passes their results to landed(). core/store/route.h says when bytes go into the log instead.
 *
 *   no image --change--> waits --half of `writeback`, sync, eviction--> sent ---applied--> no image
 *                          ^                                              |
 *                          +--------------- changed meanwhile ------------+
 *
 * If main memory has had no change of the value for that half, the wait ends with the writer's
 * close.
 *
 * The image of a value of one piece can leave the node before main memory has it: it is piggybacked
 * on the line, and the home sends it to the next holder. So several nodes may have it:
 *   - each of them keeps the image until main memory has that revision or a later one, even after
 *     it has returned the line. So the change is lost only if all these nodes are;
 *   - the node that made the change still writes it back (it is `owed`), unless another node's
 *     later change, which includes it, gets there first. If it takes too long, the others write it;
 *   - a value that is held (core_cache_release()) neither goes along nor flies: its line stays
 *     here, and the value from before the hold flies instead;
 *   - when a view begins, because a session has ended or begun, each node first writes back all
 *     images that other nodes may know, and then lists its lines to their homes. Images of lines
 *     that it has alone can wait: no other node is granted such a line before this node has listed
 *     it.
 */
#include <utlist.h>

#include "core/cache/internal.h"
#include "core/store/route.h"
#include "core/store/store.h"
#include "core/plant.h"
#include "core/state/values/data.h"

#define FLIGHT_PIECES 64u      /* of one command: 256 KiB, a quarter of an entry's limit */
#define FLIGHT_COMMANDS_MAX 8u /* in flight for one image; arbitrary */

/* --- values and images ------------------------------------------------------------------------ */

Wire__CacheValue *cache_value_to_wire(
	const struct cache_value *from, struct cache_value_wire *ret_wire)
{
	Wire__CacheValue *to = &ret_wire->value;
	const void *bytes = NULL;

	wire__cache_value__init(to);
	value_attr_to_wire(&from->attr, &ret_wire->attr);
	to->file = from->file;
	to->version = from->version;
	to->revision = from->revision;
	to->attr = &ret_wire->attr;
	to->author = author_to_wire(&from->author, &ret_wire->author);
	to->data.len = core_data_span(from->data, 0, &bytes);
	to->data.data = (uint8_t *)(uintptr_t)bytes; /* packed, not written to */
	ASSERT(to->data.len == core_data_size(from->data));
	return to;
}

void cache_value_set(struct cache_value *to, const Wire__CacheValue *from)
{
	int rc;

	core_data_unref(to->data);
	*to = (struct cache_value){.file = from->file,
		.version = from->version,
		.revision = from->revision,
		.attr = value_attr_from_wire(from->attr),
		.data = core_data_new(),
		.author = author_from_wire(from->author)};
	to->author.passed_on |= from->author == NULL;
	rc = core_data_write(&to->data, 0, from->data.data, from->data.len);
	ASSERT(rc == 0); /* wire.c accepts one piece at most */
}

static struct cache_image *find(const struct node *n, uint64_t file)
{
	return TABLE_FIND(n->caches->images_by_file, file);
}

/* 0: main memory has no such value, or this node has not applied its creation yet. */
static uint64_t main_revision(const struct node *n, uint64_t file)
{
	const struct value *v = state_value(n->state, file);

	return v != NULL ? v->revision : 0;
}

/* A value that the state does not have is either not created yet, or removed: its number is the
 * index of its creation. */
bool cache_value_is_news(const struct node *n, const struct cache_value *is)
{
	const struct value *v = state_value(n->state, is->file);

	return v != NULL ? v->revision < is->revision : state_index(n->state) < is->file;
}

struct cache_image *image_find(const struct node *n, uint64_t file)
{
	struct cache_image *im = find(n, file);

	return im != NULL && cache_value_is_news(n, &im->is) ? im : NULL;
}

bool image_is_owed(const struct node *n, const struct cache_image *im)
{
	return im->owed > MAX(im->flight.revision, main_revision(n, im->is.file));
}

static void attach(struct cache_image *im, struct cache_line *l)
{
	if (im->line != l) {
		if (im->line != NULL) {
			DL_DELETE2(im->line->images, im, line_prev, line_next);
			line_queue(im->node, im->line);
		}
		DL_APPEND2(l->images, im, line_prev, line_next);
		im->line = l;
		line_queue(im->node, l);
	}
}

static struct cache_image *image_new(struct node *n, uint64_t file, struct cache_line *l)
{
	struct cache_image *im = TABLE_NEW(n->caches->images_by_file, is.file, file);

	im->node = n;
	DL_APPEND(n->caches->images, im);
	attach(im, l);
	return im;
}

static void load_free(struct node *n, struct cache_load *l)
{
	if (l->stored.number != 0) {
		HASH_DEL(n->caches->loads, l);
	}
	DL_DELETE(l->image->loads, l);
	l->image->n_flying--;
	free(l->packed);
	free(l);
}

/* Drop the commands that are not submitted: they never will be. */
static void drop_loads(struct node *n, struct cache_image *im)
{
	while (im->loads != NULL) {
		if (im->loads->stored.number != 0) {
			store_drop_thing(n, &im->loads->stored);
		}
		load_free(n, im->loads);
	}
}

static void image_free(struct cache_image *im)
{
	core_data_unref(im->is.data);
	core_data_unref(im->before.data);
	core_data_unref(im->base);
	core_data_unref(im->flight.data);
	free(im);
}

/* Remove the image from everything except its commands in flight. */
void image_drop(struct node *n, struct cache_image *im, enum status st)
{
	HASH_DEL(n->caches->images_by_file, im);
	throttle_image_dropped(n, im);
	losses_journal(n, im->is.file);
	DL_DELETE(n->caches->images, im);
	DL_DELETE2(im->line->images, im, line_prev, line_next);
	line_queue(n, im->line);
	im->line = NULL;
	while (im->syncs != NULL) {
		op_synced(n, im->syncs, st);
	}
	drop_loads(n, im);
	if (im->n_flying > 0) {
		DL_APPEND(n->caches->dropped, im);
	} else {
		image_free(im);
	}
}

static void lost(struct node *n, struct cache_image *im, const char *why)
{
	const Wire__SavedLoss loss = losses_of_image(n, im);

	n->caches->counters.lost++;
	losses_log(n, im->is.file, why);
	if (n->lease.session != 0 && image_has_own_changes(n, im)) {
		n->write_lost(n);
	}
	n->caches->n_closed_lost += image_has_closed_changes(n, im);
	NOTIFY(n->listener, cache_lost, im->is.file);
	NOTIFY(n->listener, cache_reverted, im->is.file);
	losses_add(n, &loss);
	image_drop(n, im, ST_LOST);
}

/* Drop the image if main memory has it, from any node, or if the value was removed. true: the image
 * is gone. */
static bool settle(struct node *n, struct cache_image *im)
{
	const struct value *v = state_value(n->state, im->is.file);

	if (cache_value_is_news(n, &im->is)) {
		return false;
	}
	if (v == NULL && im->hidden && im->line->pinned == NULL) {
		/* This node has not removed it, and no other node could. */
		lost(n, im, "creation-undone");
		return true;
	}
	if (v != NULL) {
		im->line->index = MAX(im->line->index, v->written);
		bytes_keep(n, im->line, v, &im->is);
	}
	image_drop(n, im, ST_OK);
	return true;
}

struct cache_image *image_get(struct node *n, const struct value *v, struct cache_line *l)
{
	struct cache_image *im = find(n, v->file);
	const struct core_data *data;

	if (im != NULL && !settle(n, im)) {
		ASSERT(im->line == l);
		return im;
	}
	data = bytes_here(l, v);
	im = image_new(n, v->file, l);
	im->is = (struct cache_value){.file = v->file,
		.version = v->version,
		.revision = v->revision,
		.attr = value_attr(v),
		.data = data != NULL ? core_data_ref(data) : core_data_new()};
	im->hidden = v->rare->hidden != 0;
	im->base = data != NULL ? core_data_ref(data) : NULL;
	im->base_revision = v->revision;
	return im;
}

void images_due(struct node *n, uint64_t since_ms)
{
	if (n->o.writeback_ms > 0 && !NODE_PLANTED(PLANT_CACHE_UNBOUNDED)) {
		n->caches->due_ms = MIN(n->caches->due_ms, since_ms + n->o.writeback_ms);
	}
}

bool images_are_overdue(const struct node *n)
{
	return n->now_ms >= n->caches->due_ms;
}

void image_changed(struct node *n, struct cache_image *im)
{
	if (!image_is_owed(n, im)) {
		im->since_ms = n->now_ms;
		if (im->held_until_ms == 0) {
			images_due(n, im->since_ms);
		}
	}
	im->owed = im->is.revision;
	losses_journal(n, im->is.file);
}

void image_received(struct node *n, struct cache_line *l, const Wire__CacheValue *w)
{
	const struct cache_value is = {.file = w->file, .revision = w->revision};
	const struct value *v = state_value(n->state, w->file);
	struct cache_image *im = find(n, w->file);

	if (!cache_value_is_news(n, &is)) {
		l->index = MAX(l->index, v != NULL ? v->written : 0);
		return;
	}
	if (im != NULL && im->is.revision >= w->revision) {
		return; /* an image that came earlier, with the line of another name */
	}
	im = im != NULL ? im : image_new(n, w->file, l);
	attach(im, l);
	cache_value_set(&im->is, w);
	im->shared = w->revision;
	im->show = true; /* hidden values do not go along */
	im->since_ms = image_is_owed(n, im) ? im->since_ms : n->now_ms;
}

/* --- flights -------------------------------------------------------------------------------- */

/* One command and its bytes, while it is built. */
struct load {
	Wire__ValueWrite write;
	Wire__ValueAttr attr;
	Wire__ValueBytes runs[FLIGHT_PIECES];
	Wire__ValueBytes *refs[FLIGHT_PIECES];
	uint8_t bytes[FLIGHT_PIECES * CORE_DATA_PIECE];
};

/* Find the next run of changed pieces: all with bytes, at most `room` of them, or all zeros.
 * Returns their number; 0: the end. */
static size_t next_run(struct cache_image *im, size_t room)
{
	const struct core_data *d = im->flight.data;
	size_t end;

	im->at = data_next_change(d, im->base, im->at);
	end = im->at;
	while (end < d->n && data_next_change(d, im->base, end) == end &&
		(d->pieces[end] == NULL) == (d->pieces[im->at] == NULL) &&
		(d->pieces[end] == NULL || end - im->at < room)) {
		end++;
	}
	return end - im->at;
}

static void load_run(struct load *load, struct cache_image *im, size_t n, size_t *used)
{
	Wire__ValueBytes *run = &load->runs[load->write.n_bytes];
	uint64_t len = (uint64_t)n * CORE_DATA_PIECE;

	wire__value_bytes__init(run);
	run->offset = (uint64_t)im->at * CORE_DATA_PIECE;
	len = MIN(len, core_data_size(im->flight.data) - run->offset);
	if (im->flight.data->pieces[im->at] == NULL) {
		run->zeros = len;
	} else {
		run->data.data = load->bytes + *used;
		run->data.len = core_data_read(im->flight.data, run->offset, run->data.data, len);
		*used += run->data.len;
	}
	load->refs[load->write.n_bytes++] = run;
	im->at += n;
}

/* Returns the number of bytes. */
static size_t load_pieces(struct load *load, struct cache_image *im)
{
	size_t used = 0;
	size_t n;

	while (load->write.n_bytes < FLIGHT_PIECES &&
		(n = next_run(im, FLIGHT_PIECES - (used + CORE_DATA_PIECE - 1) / CORE_DATA_PIECE)) >
			0) {
		load_run(load, im, n, &used);
	}
	return used;
}

/* Put the command's bytes into the store, each piece as a part. The command keeps only their
 * number. */
static struct stored_thing store_load(struct node *n, Wire__ValueWrite *write)
{
	struct core_bytes parts[FLIGHT_PIECES];
	size_t count = 0;

	for (size_t i = 0; i < write->n_bytes; i++) {
		Wire__ValueBytes *run = write->bytes[i];

		for (size_t at = 0; at < run->data.len; at += CORE_DATA_PIECE) {
			parts[count++] = (struct core_bytes){
				run->data.data + at, MIN(run->data.len - at, CORE_DATA_PIECE)};
		}
		run->stored = run->data.len;
		run->data.len = 0;
	}
	return store_put(n, parts, count);
}

/* The command as it was before store_load(). The caller frees it. */
static Wire__Command *unpack_with_bytes(const struct cache_load *l)
{
	Wire__Command *command = wire__command__unpack(NULL, l->len, l->packed);

	NEED_MEMORY(command != NULL);
	for (size_t i = 0; i < command->value_write->n_bytes; i++) {
		Wire__ValueBytes *run = command->value_write->bytes[i];

		if (run->stored > 0) {
			run->data.data = xmalloc(run->stored);
			run->data.len = core_data_read(
				l->image->flight.data, run->offset, run->data.data, run->stored);
			run->stored = 0;
		}
	}
	return command;
}

/* Put the command's bytes into the store under a new name. */
static void store_again(struct node *n, struct cache_load *l)
{
	Wire__Command *command = unpack_with_bytes(l);

	HASH_DEL(n->caches->loads, l);
	l->stored = store_load(n, command->value_write);
	HASH_ADD(hh, n->caches->loads, stored, sizeof l->stored, l);
	wire__command__free_unpacked(command, NULL);
}

static void landed(struct node *n, void *arg, const struct command *c);

/* Submit the commands in order, up to the first whose bytes are not in the store yet. */
static void submit_loads(struct node *n, struct cache_image *im)
{
	struct cache_load *l;

	while ((l = im->loads) != NULL && l->ready) {
		command_send(n, &l->stored, l->packed, l->len, landed, im);
		load_free(n, l);
		im->n_flying++;
	}
}

static uint32_t format_of_mark(const struct core_maker *mark)
{
	if (mark->node != 0) {
		return WIRE_FORMAT_KEPT_VALUES;
	}
	return mark->session != 0 ? WIRE_FORMAT_EPHEMERAL : 0;
}

/* Ask for the route of a command's bytes, which is the store or the log. */
static bool goes_to_store(
	const struct node *n, const struct cache_image *im, bool bulk, enum status failure)
{
	const struct store_facts facts = {.kind = BYTES_OF_WRITE_BACK,
		.bulk = bulk,
		.urgent = im->in_log || n->stopping,
		.state = store_state(n),
		.failure = failure};

	return store_route(&facts) == TO_STORE;
}

static void pack_load(struct cache_load *l, const Wire__Command *command)
{
	free(l->packed);
	l->len = wire__command__get_packed_size(command);
	l->packed = xmalloc(l->len);
	(void)wire__command__pack(command, l->packed); /* returns l->len */
}

/* Give up the put, and take its bytes into the command. The other commands of the flight keep
 * their bytes in the store: otherwise a full store would seem to have room again. */
static void bypass_store(struct node *n, struct cache_load *l, bool is_under_way)
{
	Wire__Command *command = unpack_with_bytes(l);

	pack_load(l, command);
	wire__command__free_unpacked(command, NULL);
	HASH_DEL(n->caches->loads, l);
	(is_under_way && store_lags(n) ? throttle_keep_put : store_drop_thing)(n, &l->stored);
	l->stored = (struct stored_thing){0};
	l->ready = true;
}

/* Ask again for the route of the commands that wait for the store. */
static void reroute(struct node *n, struct cache_image *im)
{
	struct cache_load *l;

	if (im->loads == NULL || goes_to_store(n, im, true, ST_OK)) {
		return;
	}
	DL_FOREACH (im->loads, l) {
		if (!l->ready) {
			bypass_store(n, l, true);
		}
	}
	submit_loads(n, im);
	line_queue(n, im->line); /* a change of its name may wait for this */
}

static void make_load(struct node *n, struct cache_image *im, struct load *load, size_t bytes)
{
	struct cache_load *l = xcalloc(1, sizeof *l);
	Wire__Command command = WIRE__COMMAND__INIT;
	const struct value *v = state_value(n->state, im->is.file);
	const bool bulk = store_takes(n, 1, bytes) &&
			  store_takes_value(n, v, core_data_size(im->flight.data));
	const bool stores = goes_to_store(n, im, bulk, ST_OK);
	Wire__Author author;

	l->image = im;
	l->ready = !stores || NODE_PLANTED(PLANT_STORE_UNWAITED);
	if (stores) {
		l->stored = store_load(n, &load->write);
		HASH_ADD(hh, n->caches->loads, stored, sizeof l->stored, l);
	}
	command.format = format_of_mark(&im->flight.attr.maker);
	command.op_case = WIRE__COMMAND__OP_VALUE_WRITE;
	command.value_write = &load->write;
	if (load->write.end) {
		author_put(n, &im->flight.author, &command, &author);
	}
	pack_load(l, &command);
	n->caches->counters.written_bytes += l->len + (stores ? bytes : 0);
	im->n_flying++;
	DL_APPEND(im->loads, l);
	submit_loads(n, im);
}

static void send_next(struct node *n, struct cache_image *im)
{
	struct load *load = xmalloc(sizeof *load);
	size_t bytes;

	wire__value_write__init(&load->write);
	load->write.file = im->is.file;
	load->write.bytes = load->refs;
	load->write.size = core_data_size(im->flight.data);
	load->write.revision = im->flight.revision;
	load->write.begin = !im->begun;
	load->write.upon = im->base_revision;
	bytes = load_pieces(load, im);
	im->at = data_next_change(im->flight.data, im->base, im->at);
	im->begun = true;
	im->sent = im->at >= im->flight.data->n;
	if (im->sent) {
		value_attr_to_wire(&im->flight.attr, &load->attr);
		load->write.end = true;
		load->write.version = im->flight.version;
		load->write.attr = &load->attr;
		load->write.show = im->flight_show;
	}
	make_load(n, im, load, bytes);
	free(load);
}

static void fly(struct node *n, struct cache_image *im)
{
	while (!im->sent && im->n_flying < FLIGHT_COMMANDS_MAX && im->failed == ST_OK) {
		send_next(n, im);
	}
}

/* Does `d` share pieces with `base`, which then need not be written? */
static bool has_pieces_of(const struct core_data *d, const struct core_data *base)
{
	for (size_t i = 0; i < MIN(d->n, base->n); i++) {
		if (d->pieces[i] != NULL && d->pieces[i] == base->pieces[i]) {
			return true;
		}
	}
	return false;
}

/* Write the whole value if that costs no more: such a write does not depend on late writes of other
 * nodes. */
static void choose_base(struct cache_image *im, const struct cache_value *what)
{
	if (im->base == NULL || core_data_size(what->data) <= CORE_DATA_PIECE ||
		!has_pieces_of(what->data, im->base)) {
		core_data_unref(im->base);
		im->base = core_data_new();
		im->base_revision = 0;
	}
}

/* Once main memory has the bytes, a write brings only the attributes. */
static struct core_author author_of_write(
	const struct node *n, const struct cache_image *im, const struct cache_value *what)
{
	const struct value *v = state_value(n->state, what->file);

	return v != NULL && v->version >= what->version && im->attr_revision == what->revision
		       ? im->attr_author
		       : what->author;
}

void image_write(struct node *n, struct cache_image *im)
{
	bool held = im->held_until_ms != 0;
	const struct cache_value *what = held ? &im->before : &im->is;

	if (im->flight.data != NULL || n->lease.session == 0 || n->now_ms < n->no_space_ms ||
		what->data == NULL || !cache_value_is_news(n, what)) {
		return; /* the tick, or the end of the flight, tries again */
	}
	choose_base(im, what);
	im->flight_since_ms = image_is_owed(n, im) ? im->since_ms : n->now_ms;
	im->since_ms = held ? im->held_since_ms : im->since_ms;
	im->flight = *what;
	im->flight.author = author_of_write(n, im, what);
	im->flight.data = core_data_ref(what->data);
	im->flight_change = held ? im->before_change : n->caches->last_change;
	im->flight_show = im->show;
	im->at = 0;
	im->begun = im->sent = false;
	im->failed = ST_OK;
	throttle_flight_begins(n, im);
	fly(n, im);
}

/* Is the image submitted, in a write that cannot be refused for its base? */
static bool is_sure(const struct cache_image *im)
{
	return im->sent && im->loads == NULL && im->failed == ST_OK &&
	       im->flight.revision == im->is.revision && im->base_revision == 0;
}

/* The log refuses a write whose base a late write of another node has replaced, and it checks the
 * rules of a client's token for each command. */
bool image_flight_is_sure(const struct node *n, const struct cache_image *im)
{
	const bool base_stays = im->base_revision == 0 ||
				(im->base_revision >= im->shared &&
					im->base_revision == main_revision(n, im->is.file));

	return im->sent && im->loads == NULL && im->failed == ST_OK && base_stays &&
	       n->rights == NULL;
}

bool images_send(struct node *n, struct cache_line *l)
{
	struct cache_image *im, *next;
	bool sent = true;

	DL_FOREACH_SAFE2 (l->images, im, next, line_next) {
		image_release(n, im);
		image_write(n, im);
	}
	DL_FOREACH2 (l->images, im, line_next) {
		sent = sent && (!cache_value_is_news(n, &im->is) || is_sure(im));
	}
	return sent;
}

bool images_lack_room(const struct cache_line *l)
{
	const struct cache_image *im = l->images;

	while (im != NULL && im->flight.data == NULL && im->failed == ST_NO_SPACE) {
		im = im->line_next;
	}
	return l->images != NULL && im == NULL;
}

/* --- images that go along with a line --------------------------------------------------------- */

/* Only plain values go along; all others go through main memory. */
static bool may_go_along(const struct node *n, const struct cache_image *im)
{
	const struct value *v = state_value(n->state, im->is.file);

	return v != NULL && v->rare->hidden == 0 && cache_key_of(v) == im->line->key &&
	       core_data_size(im->is.data) <= CORE_DATA_PIECE && n->o.writeback_ms > 0 &&
	       im->is.attr.maker.session == 0 && v->rare->maker.session == 0;
}

const struct cache_image *image_along(const struct node *n, const struct cache_line *l)
{
	const struct cache_image *im;

	DL_FOREACH2 (l->images, im, line_next) {
		if (cache_value_is_news(n, &im->is) && may_go_along(n, im)) {
			return im;
		}
	}
	return NULL;
}

bool images_leave(
	struct node *n, struct cache_line *l, bool all, const struct cache_image **ret_along)
{
	struct cache_image *im, *next;
	bool left = false;

	*ret_along = all ? NULL : image_along(n, l);
	DL_FOREACH_SAFE2 (l->images, im, next, line_next) {
		if (im != *ret_along && !settle(n, im)) {
			image_write(n, im);
			left = true;
		}
	}
	if (!left && *ret_along != NULL) {
		im = find(n, (*ret_along)->is.file);
		im->shared = im->is.revision;
		losses_journal(n, im->is.file);
	}
	return !left;
}

/* No node is granted a line before this is done, so it must not wait for the store, which may be
 * full. Images that other nodes may have are small: see may_go_along(). */
bool images_write_shared(struct node *n)
{
	struct cache_image *im, *next;
	bool told = true;

	DL_FOREACH_SAFE (n->caches->images, im, next) {
		if (im->line->held == CORE_CACHE_EXCLUSIVE || settle(n, im)) {
			continue;
		}
		told = NODE_PLANTED(PLANT_CACHE_TOLD_UNWRITTEN);
		im->in_log = im->in_log || core_data_size(im->is.data) <= CORE_DATA_PIECE;
		reroute(n, im);
		image_write(n, im);
	}
	return told;
}

/* The node that owed a write may be gone: now each node owes what it has. */
void images_view_changed(struct node *n)
{
	struct cache_image *im;

	DL_FOREACH (n->caches->images, im) {
		image_changed(n, im);
	}
}

/* --- results of flights ----------------------------------------------------------------------- */

static void answer_syncs(struct node *n, struct cache_image *im, enum status st)
{
	uint64_t revision = main_revision(n, im->is.file);
	struct core_cache_op *op, *next;

	DL_FOREACH_SAFE2 (im->syncs, op, next, wait_next) {
		if (st != ST_OK || op->revision <= revision) {
			op_synced(n, op, st);
		}
	}
}

/* Main memory has the flight. */
static void arrived(struct node *n, struct cache_image *im)
{
	core_data_unref(im->base);
	im->base = TAKE(im->flight.data);
	im->base_revision = im->flight.revision;
	im->flight.revision = 0;
	im->hidden = im->hidden && !im->flight_show;
	throttle_flight_arrived(n, im);
	im->in_log = false;
	n->caches->counters.written_back++;
	losses_journal(n, im->is.file);
	answer_syncs(n, im, ST_OK);
	line_queue(n, im->line); /* a change of its name may wait for this */
	if (!settle(n, im) && (im->syncs != NULL || im->line->leaving || image_is_awaited(n, im))) {
		image_write(n, im);
	}
}

/* The log has refused the flight. Prepare another one, based on what main memory has now. */
static void refused(struct node *n, struct cache_image *im)
{
	const struct value *v = state_value(n->state, im->is.file);
	const struct core_data *data;

	core_data_unref(TAKE(im->flight.data));
	im->flight.revision = 0;
	im->since_ms = im->flight_since_ms;
	if (im->failed == ST_FORBIDDEN) { /* the value was moved, or the token replaced */
		lost(n, im, "forbidden");
		return;
	}
	if (im->failed == ST_NO_SPACE || im->failed == ST_TIMEOUT) {
		answer_syncs(n, im, im->failed);
	}
	if (!settle(n, im)) {
		data = v != NULL ? bytes_here(im->line, v) : NULL;
		core_data_unref(im->base);
		im->base = data != NULL ? core_data_ref(data) : NULL;
		im->base_revision = data != NULL ? v->revision : 0;
		/* If the disk is full, leave the next attempt to the tick, unless a removal waits
		 * for this line: see bytes_are_sent(). */
		if (im->failed != ST_NO_SPACE ||
			(im->line->pinned != NULL && op_makes_room(im->line->pinned))) {
			line_queue(n, im->line);
		}
	}
}

static void go_on(struct node *n, struct cache_image *im)
{
	if (im->failed != ST_OK) {
		drop_loads(n, im);
	}
	fly(n, im);
	if (im->n_flying > 0) {
		return;
	}
	/* A later write of another node, which includes this one, may have come first. */
	if (main_revision(n, im->is.file) >= im->flight.revision) {
		im->written = MAX(im->written, im->flight_change);
	}
	(im->failed == ST_OK ? arrived : refused)(n, im);
}

static void landed(struct node *n, void *arg, const struct command *c)
{
	struct cache_image *im = arg;

	if (c->stored.number != 0) {
		store_drop_thing(n, &c->stored);
	}
	im->n_flying--;
	im->failed = im->failed != ST_OK ? im->failed : c->status;
	if (im->line != NULL) {
		go_on(n, im);
	} else if (im->n_flying == 0) {
		DL_DELETE(n->caches->dropped, im);
		image_free(im);
	}
}

bool images_store(const struct node *n, const struct stored_thing *thing)
{
	return TABLE_FIND(n->caches->loads, *thing) != NULL || throttle_has_put(n, thing);
}

bool images_stored(struct node *n, const struct stored_thing *thing, enum status st)
{
	struct cache_load *l = TABLE_FIND(n->caches->loads, *thing);
	struct cache_image *im;

	if (throttle_has_put(n, thing)) {
		throttle_drop_put(n);
		return true;
	}
	if (l == NULL) {
		return false;
	}
	if (st == ST_STALE) {
		store_again(n, l);
		return true;
	}
	im = l->image;
	l->ready = st == ST_OK;
	if (!l->ready && !goes_to_store(n, im, true, st)) {
		bypass_store(n, l, false);
	}
	submit_loads(n, im);
	line_queue(n, im->line); /* a change of its name may wait for this */
	return true;
}

/* --- names, time, sessions -------------------------------------------------------------------- */

void images_follow(struct node *n, struct cache_line *l)
{
	struct cache_image *im, *next;

	DL_FOREACH_SAFE2 (l->images, im, next, line_next) {
		const struct value *v = state_value(n->state, im->is.file);

		if (!settle(n, im) && v != NULL) {
			attach(im, line_get(n, cache_key_of(v)));
		}
	}
}

static uint64_t oldest_ms(const struct cache_image *im)
{
	return im->flight.data != NULL ? im->flight_since_ms : im->since_ms;
}

/* The first closed change of a quiet value does not wait for further ones, as watchers on other
 * machines hear of it only from the log. A value that changes all the time is never quiet. */
static bool ends_quiet(const struct node *n, const struct cache_image *im, const struct value *v)
{
	return v != NULL && im->held_until_ms == 0 && image_has_closed_changes(n, im) &&
	       log_time_steady(cluster_clock_now(n)) >= v->changed_unix_ms + n->o.writeback_ms / 2;
}

static void image_tick(struct node *n, struct cache_image *im)
{
	const struct value *v = state_value(n->state, im->is.file);
	uint64_t size = core_data_size(im->is.data);
	bool owed;

	if (im->held_until_ms != 0 && (n->now_ms >= im->held_until_ms || n->stopping)) {
		image_release(n, im);
	}
	owed = image_is_owed(n, im) && (im->held_until_ms == 0 || image_waits_before(n, im));
	n->caches->grown += size - MIN(v != NULL ? core_data_size(v->data) : 0, size);
	if (!owed && im->held_until_ms == 0 && im->flight.data == NULL &&
		n->now_ms >= im->since_ms + n->o.writeback_ms) {
		image_changed(n, im); /* the node that owes it has not written it */
		owed = true;
	}
	if (owed || im->flight.data != NULL) {
		images_due(n, oldest_ms(im));
	}
	if (im->line->pinned != NULL) {
		line_queue(n, im->line); /* the change of names may wait for this */
	}
	if (im->line->leaving || im->syncs != NULL || n->stopping || image_is_awaited(n, im) ||
		(owed && (n->now_ms >= im->since_ms + n->o.writeback_ms / 2 ||
				 ends_quiet(n, im, v) || throttle_awaits(n, im)))) {
		image_write(n, im);
	}
}

void images_tick(struct node *n)
{
	struct cache_image *im, *next;

	n->caches->grown = 0;
	n->caches->due_ms = UINT64_MAX;
	DL_FOREACH_SAFE (n->caches->images, im, next) {
		if (!settle(n, im)) {
			im->in_log = im->in_log || throttle_gives_up(n, im);
			reroute(n, im);
			image_tick(n, im);
		}
	}
}

void images_session_lost(struct node *n)
{
	throttle_drop_put(n);
	while (n->caches->images != NULL) {
		struct cache_image *im = n->caches->images;

		if (im->owed > main_revision(n, im->is.file)) {
			/* Other nodes may have it, but this node cannot know. */
			lost(n, im, "session-lost");
			continue;
		}
		if (cache_value_is_news(n, &im->is)) {
			NOTIFY(n->listener, cache_reverted, im->is.file);
		}
		image_drop(n, im, ST_LOST);
	}
	n->caches->due_ms = UINT64_MAX;
}

static void loads_fini(struct cache_image *im)
{
	struct cache_load *l, *next;

	DL_FOREACH_SAFE (im->loads, l, next) {
		free(l->packed);
		free(l);
	}
}

void images_fini(struct node *n)
{
	struct cache_image *im, *next;

	HASH_CLEAR(hh, n->caches->images_by_file);
	HASH_CLEAR(hh, n->caches->loads);
	DL_CONCAT(n->caches->images, n->caches->dropped);
	n->caches->dropped = NULL;
	DL_FOREACH_SAFE (n->caches->images, im, next) {
		if (im->line != NULL) {
			im->line->images = NULL;
		}
		loads_fini(im);
		image_free(im);
	}
}
