/*
 * past.c - moments of options and of answers, and the pages of a directory at a moment.
 */
#include "ctl/history/past.h"

#include "include/coordfs/history/moment.h"
#include "ctl/ctl.h"
#include "ctl/http/cluster_time.h"
#include "ctl/when.h"

static uint64_t parse_by_now(const char *option, const char *text)
{
	struct quantity_error error;
	uint64_t us = 0;

	if (!moment_parse(
		    text, &(struct time_context){cluster_time_ms(), when_zone_at}, &us, &error)) {
		ctl_usage("%s: '%s' %s%s", option, text, error.text,
			strpbrk(text, "0123456789") == NULL ? ", or count back, as in '1 day ago'"
							    : "");
	}
	return us;
}

/* A history has the cluster's times, so "10m ago" counts by the cluster's clock. */
static uint64_t parse(const struct ctl *ctl, const char *option)
{
	CLEANUP(client_freep) struct client *c = NULL;
	uint64_t us = 0;

	if (moment_parse(ctl->at, &(struct time_context){0, when_zone_at}, &us, NULL)) {
		return us;
	}
	(void)parse_by_now(option, ctl->at); /* only a valid time is worth a question to the node */
	c = client_new(ctl->socket);
	cluster_time_need(c);
	return parse_by_now(option, ctl->at);
}

const char *past_moment(const struct ctl *ctl, const char *option)
{
	static struct moment_text moment;

	if (moment.text[0] == '\0') {
		moment = moment_print(parse(ctl, option), 0);
	}
	return moment.text;
}

uint64_t past_time_of(const cJSON *of, const char *field)
{
	uint64_t us = 0;

	if (!moment_parse(ctl_text(of, field), &(struct time_context){0}, &us, NULL)) {
		ctl_fail(CTL_FAILED, ANSWER_UNKNOWN);
	}
	return us;
}

struct moment_text past_local(uint64_t us)
{
	return moment_print(us, when_zone_at((int64_t)(us / 1000000)).offset_s);
}

bool past_next_page(struct client *c, const char *key, const char *moment, struct answer *page)
{
	const bool is_first = page->status == 0;
	cJSON *body;

	if (!is_first && !ctl_is(page->json, "more")) {
		return false;
	}
	body = body_add(body_with("at", moment), "key", key[0] != '\0' ? key : NULL);
	(void)body_add(body, "cursor", is_first ? NULL : ctl_text(page->json, "cursor"));
	answer_fini(page);
	*page = CALL(c, "/history/list", body);
	client_need_status(c, page);
	return true;
}
