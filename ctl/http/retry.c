/*
 * retry.c - the policy of coordctl for repeating a request.
 */
#include "ctl/http/retry.h"

#include "include/coordfs/util.h"

/* These are arbitrary. */
#define URGENT_PAUSE_MS 25u
#define STARTS_MS 10000u    /* for a node that starts to get its session */
#define UNAVAILABLE_MAX 16u /* answers with 503, while /healthz finds a healthy node */

/* The kernel repeats a lost SYN after a second. Doubled after each round of the endpoints. */
#define CONNECT_MS 2000u
/* A proxy may send many tries in a row to the same node: one of three gets 16 once in 43 million
 * calls. A token that has never worked holds nothing, and is more likely to be wrong. */
#define REFUSALS_MAX 16u
#define UNTRIED_REFUSALS_MAX 8u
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
	return r->class == ROUTE_IDEMPOTENT || (r->class == ROUTE_READ && r->n_endpoints > 0);
}

uint64_t retry_slow_ms(const struct retry *r, uint64_t limit_ms)
{
	const uint64_t slow_ms = (uint64_t)RETRY_SLOW_MS << MIN(r->n_slow, 16);

	if (r->n_endpoints > 0 && r->call->slow_ms != 0) {
		return r->call->slow_ms * (4 + r->n_slow) / 4;
	}
	if (r->n_endpoints == 0 || r->call->no_pause || !is_worth_repeating(r)) {
		return 0;
	}
	return limit_ms >= 3 * slow_ms ? slow_ms : 0;
}

uint64_t retry_connect_ms(const struct retry *r)
{
	return (uint64_t)CONNECT_MS << MIN(r->n_unsent / MAX(r->n_endpoints, 1), 3);
}

/* Count a refusal of the token. Returns whether to give that token up: two nodes have refused it,
 * no other node is found, or the token before it can stand in. */
static bool count_refusal(struct retry *r, const struct try_report *t)
{
	const bool is_second = t->node != 0 && r->refuser != 0 && t->node != r->refuser;

	r->refuser = t->node != 0 ? t->node : r->refuser;
	r->n_refusals++;
	return is_second || (t->token == TOKEN_SUCCESSOR && r->n_forbidden == 0) ||
	       r->n_refusals >= (t->token == TOKEN_ACCEPTED ? REFUSALS_MAX : UNTRIED_REFUSALS_MAX);
}

static void record(struct retry *r, const struct try_report *t, bool is_forbidden)
{
	const bool answered = t->end == TRY_ANSWERED || is_forbidden;
	const bool turned_away =
		t->end == TRY_BUSY || t->end == TRY_STARTING || t->end == TRY_BAD_TOKEN;

	ASSERT(r->class != ROUTE_ONCE || !r->in_doubt);
	r->repeated |= t->sent_twice || (r->in_doubt && t->sent);
	r->in_doubt |= t->sent_twice || (t->sent && !answered && !turned_away);
	r->n_slow += t->end == TRY_SLOW;
	r->n_unsent += !t->sent;
	if (answered) {
		r->result = CALL_ANSWERED;
	} else {
		r->result = r->in_doubt ? CALL_UNKNOWN : CALL_NOT_SENT;
	}
}

/* Only every other try follows a probe. A proxy that alternates between two nodes would otherwise
 * send all probes to the healthy one, and all tries to the other. */
static enum retry_step after_503(struct retry *r)
{
	if (++r->n_unavailable >= UNAVAILABLE_MAX) {
		return RETRY_END;
	}
	return r->n_endpoints == 1 && r->n_unavailable % 2 == 0 ? RETRY_NOW : RETRY_IF_HEALTHY;
}

/* For a call that does not wait for the end of an outage: only bridge the failure of one node. */
static enum retry_step bridge(struct retry *r, const struct try_report *t)
{
	const uint64_t spent_ms = t->now_ms - r->began_ms;
	/* A URL may name a port with another protocol, or another site. */
	const bool is_node = (r->n_endpoints != 1 && t->reached) || t->speaks_http || !t->in_outage;

	if (t->end == TRY_KILLED && !t->in_outage) {
		return RETRY_AFTER_PAUSE;
	}
	if (t->end == TRY_STARTING && r->call->grants && spent_ms < STARTS_MS) {
		return RETRY_AFTER_PAUSE;
	}
	if (t->end == TRY_TIMED_OUT && !t->sent && r->n_endpoints > 0 &&
		spent_ms < CALL_PATIENCE_MS) {
		return RETRY_AFTER_PAUSE; /* the network may only be slow */
	}
	/* A node without a session has done nothing, so another node may get any request. */
	if (t->end == TRY_STARTING && r->n_endpoints > 0) {
		return after_503(r);
	}
	if (!is_worth_repeating(r) || spent_ms >= CALL_PATIENCE_MS || t->end == TRY_BUSY ||
		t->end == TRY_STOPPED || t->end == TRY_TIMED_OUT) {
		return RETRY_END;
	}
	if (t->end == TRY_STARTING || t->end == TRY_UNAVAILABLE) {
		return after_503(r);
	}
	return r->in_doubt && is_node ? RETRY_AFTER_PAUSE : RETRY_END;
}

enum retry_step retry_decide(struct retry *r, const struct try_report *t)
{
	const struct call *call = r->call;
	const bool is_forbidden =
		t->end == TRY_FORBIDDEN || (t->end == TRY_BAD_TOKEN && count_refusal(r, t));

	record(r, t, is_forbidden);
	if (t->end == TRY_ANSWERED || t->end == TRY_CUT || t->now_ms >= r->deadline_ms ||
		(r->class == ROUTE_ONCE && r->in_doubt)) {
		return RETRY_END;
	}
	if (is_forbidden) {
		r->n_refusals = 0;
		r->refuser = 0;
		return ++r->n_forbidden < TOKENS_MAX ? RETRY_IF_NEW_TOKEN : RETRY_END;
	}
	if (!r->reconnected && t->end == TRY_UNTRUSTED) {
		r->reconnected = true; /* with the authority as its file has it now */
		return RETRY_NOW;
	}
	if (t->end == TRY_SLOW || t->end == TRY_BAD_TOKEN ||
		(!t->sent && r->n_unsent < r->n_endpoints)) {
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
