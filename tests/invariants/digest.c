/*
 * digest.c - a hash of the whole state, to compare states in tests.
 *
 * It covers the fields themselves and not the bytes of a snapshot, so that tests find a field that
 * snapshots forget. Lists are hashed in their order. Members have no order: their hashes are
 * summed.
 */
#include "core/state/internal.h"
#include "core/state/history/internal.h"
#include "core/state/queues/finished.h"
#include "core/state/queues/last_run.h"
#include "core/state/queues/leased.h"
#include "core/state/queues/push_keys.h"
#include "tests/invariants/invariants.h"

/* Add a number. Strings are added after their length: see add_bytes(). One round of this mix can be
 * undone, so digests differ if a single number does. Simulations compute many digests: XXH3 takes
 * ten times as long for one number. */
static void add(uint64_t *h, uint64_t v)
{
	*h = (*h ^ v) * UINT64_C(0x9e3779b97f4a7c15);
	*h ^= *h >> 32;
}

static void add_bytes(uint64_t *h, const void *data, size_t len)
{
	add(h, len);
	if (len > 0) {
		*h = XXH3_64bits_withSeed(data, len, *h);
	}
}

static void add_task(uint64_t *h, const struct core_task *t)
{
	add(h, t->pid);
	add(h, t->tid);
	add(h, t->start);
	add_bytes(h, t->command, strnlen(t->command, sizeof t->command));
}

static void add_blocked(uint64_t *h, const struct blocked *b)
{
	add(h, b == NULL ? 0 : b->n);
	for (size_t i = 0; b != NULL && i < b->n; i++) {
		add(h, b->report);
		add(h, b->tasks[i].of->key.pid);
		add(h, b->tasks[i].of->key.start);
		add(h, b->tasks[i].tid);
		add(h, b->tasks[i].alone);
	}
}

static void add_claims(uint64_t *h, const struct claim *list, size_t n)
{
	const struct claim *c;

	add(h, n);
	DL_FOREACH (list, c) {
		add(h, c->session);
		add(h, c->owner);
		add(h, c->seq);
		add(h, c->token);
		add(h, c->promised);
		add(h, c->since_unix_ms);
		add(h, c->uid);
		add(h, c->shared);
		add(h, c->record);
		add(h, c->name);
		add(h, c->lease_ms);
		add(h, c->slots);
		add(h, c->notice);
		add(h, c->no_wait);
		add(h, c->test);
		add(h, claim_range(c).start);
		add(h, claim_range(c).end);
		add_task(h, &c->task);
		add_task(h, &c->opener);
		add_bytes(h, claim_command(c), strlen(claim_command(c)));
		add_blocked(h, c->blocked);
		if (c->revoked != NULL) {
			add(h, c->revoked->until_ms);
			add(h, c->revoked->node);
			add(h, c->revoked->uid);
		}
	}
}

static void add_file(uint64_t *h, const struct lock_file *f)
{
	add(h, f->attr.mode);
	add(h, f->attr.uid);
	add(h, f->attr.gid);
	add(h, f->attr.mtime_ns);
	add(h, f->id);
	add(h, f->directory);
	add(h, f->permanent);
}

static void add_lock(uint64_t *h, const struct lock *l)
{
	add(h, l->serial);
	add_bytes(h, l->name, l->name_len);
	add_bytes(h, l->value, l->value_len);
	if (l->file != NULL) {
		add_file(h, l->file);
	}
	add(h, l->delegate != NULL ? l->delegate->id : 0);
	add(h, l->delegation);
	add(h, l->delegation_seq);
	add_claims(h, l->holders, l->n_holders);
	add_claims(h, l->waiters, l->n_waiters);
}

static void add_stored(uint64_t *h, const struct stored *what)
{
	add(h, what->thing.incarnation);
	add(h, what->thing.number);
	add(h, what->part);
}

#define ADD_SETTING(id, bit, name, type, member, ...) add(h, q->attr.member);

static void add_push_keys(uint64_t *h, const struct state *s)
{
	for (const struct push_key *k = s->push_keys; k != NULL; k = k->hh.next) {
		add(h, k->of->account);
		add(h, k->hash.low);
		add(h, k->hash.high + k->queue);
		add(h, k->content);
		add(h, k->id);
		add(h, k->steady_ms);
	}
}

static void add_leased(uint64_t *h, const struct queue *q)
{
	for (const struct leased_message *m = q->leased; m != NULL; m = m->hh.next) {
		const uint64_t words[] = {m->id, m->public_id, m->attempt, m->lease, m->index,
			m->since_ms, m->confirm_ms, m->node, m->name_hash, m->account->account,
			m->worker.pid};

		add_bytes(h, words, sizeof words);
		add_bytes(h, m->wanted.queues, m->wanted.n * sizeof *m->wanted.queues);
		add_bytes(h, m->worker.name, strlen(m->worker.name));
		add_bytes(h, m->worker.host, strlen(m->worker.host));
	}
}

static void add_last_runs(uint64_t *h, const struct queue *q)
{
	for (const struct last_run *r = q->last_runs; r != NULL; r = r->hh.next) {
		add(h, r->id);
		for (size_t i = 0; i < r->n_sessions; i++) {
			add(h, r->sessions[i]);
		}
	}
}

static void add_finished(uint64_t *h, const struct queue *q)
{
	for (const struct finished_job *j = q->finished.jobs; j != NULL; j = j->hh.next) {
		const Wire__EndedJob *w = &j->wire;
		const uint64_t words[] = {
			w->id, w->result, w->message_cut, w->node, w->duration_ms, w->done_ms};

		add_bytes(h, words, sizeof words);
		add_bytes(h, j->texts, w->host.len + w->message.len + w->text.len);
	}
	add(h, q->finished.expired_id);
	if (q->finished.shed_id != 0) {
		add(h, q->finished.shed_id);
		add(h, q->finished.shed_done_ms);
	}
}

static void add_queue(uint64_t *h, const struct queue *q, bool thin)
{
	struct message m = {0};

	add(h, q->serial);
	add_bytes(h, q->name, q->name_len);
	QUEUE_SETTINGS(ADD_SETTING)
	add(h, q->paused_unix_ms);
	add(h, q->n_died);
	add(h, q->n_dropped_lines);
	add(h, q->n_removed);
	add(h, thin ? 0 : q->removals.known_from);
	add(h, thin ? 0 : q->removals.first_id);
	add(h, thin ? 0 : q->removals.end_id);
	for (size_t i = 0; i < q->removals.n && !thin; i++) {
		add(h, q->removals.ranges[i].first);
		add(h, q->removals.ranges[i].last);
	}
	if (!thin) {
		add_leased(h, q);
		add_last_runs(h, q);
		add_finished(h, q);
		add(h, q->gives_until_ms);
	}
	add(h, q->attr.uid);
	add(h, q->attr.gid);
	add(h, q->attr.mode);
	add(h, q->changed_unix_ms);
	add(h, q->messages.depth);
	add(h, q->messages.bytes);
	add(h, queue_last_id(q));
	while (!thin && queue_message_from(q, m.id + 1, &m)) {
		const struct retry *retry = queue_retry(q, m.id);
		const struct label *label = queue_label(q, m.id);

		add(h, m.id);
		add(h, m.deliveries);
		if (retry != NULL) {
			add(h, retry->failed_unix_ms);
			add(h, retry->delay_ms);
		}
		if (label != NULL) {
			add(h, label->public_id);
			add_bytes(h, label->key, label->key_len + (size_t)label->reason_len);
			add_bytes(h, label_texts(label).output.data, label->output_len);
			add(h, label->failed_unix_ms);
			if (label->failed_on_len > 0) {
				add_bytes(
					h, label_texts(label).failed_on.data, label->failed_on_len);
			}
		}
		if (is_stored(&m.stored)) {
			add_stored(h, &m.stored);
			add(h, m.len);
		} else {
			add_bytes(h, m.data, m.len);
		}
	}
}

static void add_data(uint64_t *h, const struct core_data *d)
{
	struct data_place place;
	const void *bytes;
	size_t len;

	add(h, core_data_size(d));
	for (size_t i = 0; i < d->n; i++) {
		if (data_piece_is_away(d, i, &place)) {
			add_stored(h, &place.stored);
			add(h, place.len);
		} else {
			len = core_data_span(d, (uint64_t)i * CORE_DATA_PIECE, &bytes);
			*h = XXH3_64bits_withSeed(bytes, len, *h);
		}
	}
}

static void add_value(uint64_t *h, const struct value *v, bool thin)
{
	const struct value *child;

	add(h, v->file);
	add_bytes(h, v->key, v->key_len);
	add(h, v->place);
	add(h, v->directory);
	add(h, v->mode);
	add(h, v->uid);
	add(h, v->gid);
	add(h, v->mtime_ns);
	add(h, value_ttl_ms(v));
	add(h, v->atime_ns);
	add(h, v->ctime_ns);
	add(h, v->generation);
	if (v->rare->run.result != CORE_RUN_NONE) {
		add(h, v->rare->run.result);
		add(h, v->rare->run.due_unix_s);
	}
	if (v->rare->maker.session != 0) {
		add(h, v->rare->maker.session);
		add(h, v->rare->maker.owner);
	}
	if (v->rare->maker.node != 0) {
		add(h, v->rare->maker.node);
	}
	if (v->rare->maker.standby != 0) {
		add(h, v->rare->maker.standby);
	}
	add(h, v->symlink);
	add(h, v->rare->names);
	add(h, v->version);
	add(h, v->revision);
	add(h, v->changed_unix_ms);
	add(h, v->rare->hidden);
	if (v->data != NULL && thin && !v->symlink) {
		add(h, core_data_size(v->data));
	} else if (v->data != NULL) {
		add_data(h, v->data);
	}
	if (v->rare->draft != NULL && !thin) {
		add(h, v->rare->draft_of);
		add_data(h, v->rare->draft);
	}
	DL_FOREACH2 (v->rare->children, child, dir_next) {
		add(h, child->file);
	}
}

static void add_history_entry(uint64_t *h, const struct history_entry *e)
{
	const struct history_stat *was = &e->was;
	const uint64_t words[] = {e->serial, e->time_us, e->steady_ms, e->change, e->type, e->size,
		was->type, was->mode, was->uid, was->gid, was->links, was->erased, was->file,
		was->size, was->mtime_ns, e->author.node, e->author.has_uid, e->author.uid,
		e->author.passed_on};

	add_bytes(h, words, sizeof words);
	add_bytes(h, e->author.host, strlen(e->author.host));
	add_bytes(h, e->author.token, strlen(e->author.token));
	add_bytes(h, e->author.from, strlen(e->author.from));
	for (const struct history_name *name = e->name; name != NULL; name = name->parent) {
		add_bytes(h, name->bytes, name->len);
	}
	if (e->data != NULL) {
		add_data(h, e->data);
	}
}

static void add_histories(uint64_t *h, const struct state *s)
{
	for (const struct history *of = state_histories(s); of != NULL; of = of->hh.next) {
		const struct history_setting *set = &of->setting;
		const uint64_t words[] = {state_history_clock(s), of->next_serial, set->owner,
			set->keep_ms, set->max_bytes, set->max_entries, set->since_us};

		add_bytes(h, words, sizeof words);
		for (size_t i = 0; i < s->histories->set_backs.n; i++) {
			add(h, s->histories->set_backs.from_us[i]);
			add(h, s->histories->set_backs.until_us[i]);
		}
		add_bytes(h, set->dir.bytes, set->dir.len);
		for (size_t i = 0; i < of->entries.n; i++) {
			add_history_entry(h, history_ring_at(&of->entries, i));
		}
	}
}

/* What a client need not know of a session. */
static void add_requests(uint64_t *h, const struct session *session)
{
	const struct outcome *o;

	add(h, session->last_seq);
	DL_FOREACH (session->outcomes, o) {
		add(h, o->index);
		add(h, o->seq);
		add(h, o->status);
		add(h, o->token);
	}
	for (size_t kind = 0; session->uses != NULL && kind < USE_KINDS_; kind++) {
		add_bytes(h, session->uses->keys[kind], session->uses->n[kind] * sizeof(uint64_t));
	}
}

static void add_session(uint64_t *h, const struct session *session, bool thin)
{
	const struct claim *c;
	const struct lock *l;

	add(h, session->id);
	add(h, session->incarnation);
	add(h, session->node);
	add(h, session->nonce);
	add(h, session->client);
	add_bytes(h, session->host, strlen(session->host));
	add(h, session->began_seq);
	add(h, session->opened_unix_ms);
	add(h, session->ttl_ms);
	add(h, session->weight);
	add(h, session->n_claims);
	if (!thin) {
		add(h, session->last_upload);
		add_requests(h, session);
	}
	DL_FOREACH2 (session->claims, c, session_next) {
		add(h, c->owner);
		add(h, c->token);
		add(h, claim_range(c).start);
	}
	add(h, session->n_delegations);
	DL_FOREACH2 (session->delegations, l, delegate_next) {
		add(h, l->serial);
	}
}

static uint64_t digest_members(const struct state *s)
{
	const struct member *m;
	uint64_t sum = 0;

	for (m = s->members; m != NULL; m = m->hh.next) {
		if (!m->client) {
			sum += XXH3_64bits_withSeed(m->uuid, sizeof m->uuid, m->node) +
			       m->has_uuid + (uint64_t)m->applies * m->node;
			sum += XXH3_64bits_withSeed(m->host, strlen(m->host), m->node);
		}
	}
	return sum;
}

static uint64_t digest_tokens(const struct state *s)
{
	const struct core_token *t = NULL;
	uint64_t h = 0;

	while ((t = state_token_after(s, t)) != NULL) {
		add(&h, t->id);
		add_bytes(&h, t->name, strlen(t->name));
		add(&h, t->created_unix_ms);
		add(&h, t->expires_unix_ms);
		add_bytes(&h, &t->keys, sizeof t->keys);
		add(&h, t->revoked);
		add(&h, t->http);
		add(&h, t->role);
		add_bytes(&h, t->replaced, t->n_replaced * sizeof *t->replaced);
		add(&h, t->scope);
		add(&h, t->was_unlimited);
		add(&h, t->rights.max_ttl_ms);
		add(&h, t->rights.quota);
		for (size_t i = 0; i < t->rights.n_rules; i++) {
			char text[RIGHTS_TEXT_BYTES];

			add_bytes(&h, text, access_text(&t->rights.rules[i], text));
		}
	}
	return h;
}

static uint64_t digest_shares(const struct state *s)
{
	uint64_t sum = 0;

	for (const struct share *of = s->shares; of != NULL; of = of->hh.next) {
		sum += XXH3_64bits_withSeed(of->has, sizeof of->has, token_account(of->name));
	}
	return sum;
}

static uint64_t digest_leases(const struct state *s)
{
	uint64_t sum = 0;

	for (const struct cluster_lease *l = s->leases; l != NULL; l = l->next) {
		uint64_t h = l->session.id;

		add(&h, l->scope);
		add_bytes(&h, l->owner, strlen(l->owner));
		add_bytes(&h, l->id, strlen(l->id));
		add(&h, l->bearer);
		add(&h, l->renewed);
		add(&h, l->until_ms);
		add(&h, l->ttl_ms);
		add(&h, l->session.node);
		add_bytes(&h, l->session.host, strlen(l->session.host));
		for (const struct claim *c = l->session.claims; c != NULL; c = c->session_next) {
			add(&h, c->owner);
		}
		sum += h;
	}
	return sum;
}

static uint64_t digest(const struct state *s, bool thin)
{
	uint64_t h = 0;
	const struct lock *l;
	const struct session *session;
	const struct queue *q;
	const struct value *v;

	add(&h, s->index);
	add(&h, s->epoch);
	add(&h, s->cluster);
	add(&h, thin ? thin_format(s) : s->format);
	add(&h, thin ? 0 : (uint64_t)s->stepped_ms);
	add(&h, thin ? 0 : s->backup_unix_ms);
	add(&h, s->restored_unix_ms);
	add(&h, s->member_max);
	add(&h, thin ? 0 : digest_tokens(s) + digest_shares(s));
	add(&h, thin ? 0 : digest_members(s));
	add(&h, s->locks_created + digest_leases(s) + (thin ? 0 : s->lease_clock_ms));
	add(&h, s->n_locks);
	DL_FOREACH (s->locks, l) {
		add_lock(&h, l);
	}
	DL_FOREACH (s->sessions, session) {
		add_session(&h, session, thin);
	}
	if (!thin) {
		add_push_keys(&h, s);
		add_histories(&h, s);
	}
	add(&h, s->queues_created);
	add(&h, s->store_bytes);
	DL_FOREACH (s->queues, q) {
		add_queue(&h, q, thin);
	}
	add(&h, thin ? 0 : s->value_bytes); /* with drafts */
	DL_FOREACH (s->values, v) {
		add_value(&h, v, thin);
	}
	return h;
}

uint64_t state_digest(const struct state *s)
{
	return digest(s, false);
}

uint64_t state_thin_digest(const struct state *s)
{
	return digest(s, true);
}
