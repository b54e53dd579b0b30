/*
 * retry.c - the policy of coordctl for repeating a request.
 */
#include "ctl/http/retry.h"

#include "include/coordfs/util.h"

/* These are arbitrary. */
#define URGENT_PAUSE_MS 25u
#define STARTS_MS 10000u   /* for a node that starts to get its session */
#define UNAVAILABLE_MAX 8u /* answers with 503, while /healthz finds a healthy node */

#define TOKENS_MAX 3u /* the present one, that of the file, and the last accepted one */

enum route_class retry_class(const struct call *call)
{
	const struct route *route = route_find(call->path);

	if (call->body == NULL) {
		return ROUTE_READ;
	}
	ASSERT(route != NULL);
	if (call->only_once) {
		return ROUTE_ONCE;
	}
	return call->is_idempotent ? ROUTE_IDEMPOTENT : route->class;
}

uint64_t retry_pause_ms(const struct call *call)
{
	return call->gives_back ? URGENT_PAUSE_MS : RETRY_PAUSE_MS;
}

/* A read leaves no doubt to resolve, so it is worth another try only if that can reach another
 * node. */
static bool is_worth_repeating(const struct retry *r)
{
	return r->class == ROUTE_IDEMPOTENT || (r->class == ROUTE_READ && r->n_urls > 0);
}

uint64_t retry_slow_ms(const struct retry *r, uint64_t limit_ms)
{
	const uint64_t slow_ms = (uint64_t)RETRY_SLOW_MS << MIN(r->n_slow, 16);

	if (r->call->slow_ms != 0) {
		return r->call->slow_ms;
	}
	if (r->n_urls == 0 || r->call->no_pause || !is_worth_repeating(r)) {
		return 0;
	}
	return limit_ms >= 3 * slow_ms ? slow_ms : 0;
}

static void record(struct retry *r, const struct try_report *t)
{
	const bool answered = t->end == TRY_ANSWERED || t->end == TRY_FORBIDDEN;
	const bool turned_away = t->end == TRY_BUSY || t->end == TRY_STARTING;

	ASSERT(r->class != ROUTE_ONCE || !r->in_doubt);
	r->repeated |= t->sent_twice || (r->in_doubt && t->sent);
	r->in_doubt |= t->sent_twice || (t->sent && !answered && !turned_away);
	r->n_slow += t->end == TRY_SLOW;
	if (answered) {
		r->result = CALL_ANSWERED;
	} else {
		r->result = r->in_doubt ? CALL_UNKNOWN : CALL_NOT_SENT;
	}
}

/* For a call that does not wait for the end of an outage: only bridge the failure of one node. */
static enum retry_step bridge(struct retry *r, const struct try_report *t)
{
	const uint64_t spent_ms = t->now_ms - r->began_ms;
	/* A URL may name a port with another protocol, or another site. */
	const bool is_node = (r->n_urls != 1 && t->reached) || t->speaks_http || !t->in_outage;

	if (t->end == TRY_KILLED && !t->in_outage) {
		return RETRY_AFTER_PAUSE;
	}
	if (t->end == TRY_STARTING && r->call->grants && spent_ms < STARTS_MS) {
		return RETRY_AFTER_PAUSE;
	}
	if (!is_worth_repeating(r) || spent_ms >= CALL_PATIENCE_MS || t->end == TRY_BUSY ||
		t->end == TRY_STOPPED || t->end == TRY_TIMED_OUT) {
		return RETRY_END;
	}
	if (t->end == TRY_STARTING || t->end == TRY_UNAVAILABLE) {
		return ++r->n_unavailable < UNAVAILABLE_MAX ? RETRY_IF_HEALTHY : RETRY_END;
	}
	return r->in_doubt && is_node ? RETRY_AFTER_PAUSE : RETRY_END;
}

enum retry_step retry_decide(struct retry *r, const struct try_report *t)
{
	const struct call *call = r->call;

	record(r, t);
	if (t->end == TRY_ANSWERED || t->end == TRY_CUT || t->now_ms >= r->deadline_ms ||
		(r->class == ROUTE_ONCE && r->in_doubt)) {
		return RETRY_END;
	}
	if (t->end == TRY_FORBIDDEN) {
		return ++r->n_forbidden < TOKENS_MAX ? RETRY_IF_NEW_TOKEN : RETRY_END;
	}
	if (!r->reconnected && (t->end == TRY_UNTRUSTED || (!t->sent && r->n_urls > 1))) {
		r->reconnected =
			true; /* with the authority as its file has it now, or to another node */
		return RETRY_NOW;
	}
	if (t->end == TRY_SLOW) {
		return RETRY_NOW;
	}
	/* A try without time would only hide the reason of this failure. */
	if (call->no_pause || r->deadline_ms - t->now_ms <= 2 * retry_pause_ms(call)) {
		return RETRY_END;
	}
	if (t->end == TRY_STOPPED && call->gives_back) {
		return RETRY_END; /* the node has released everything */
	}
	if (t->now_ms < call->persist_until_ms && (t->reached || !call->needs_contact)) {
		return RETRY_AFTER_PAUSE;
	}
	return bridge(r, t);
}
