/*
 * past.c - the moment of --at, and the pages of a directory at that moment.
 */
#include "ctl/history/past.h"

#include "include/coordfs/history/moment.h"
#include "ctl/ctl.h"
#include "ctl/http/cluster_time.h"
#include "ctl/when.h"

const char *past_moment(const char *at)
{
	static struct moment_text moment;
	struct quantity_error error;
	uint64_t us = 0;

	if (moment.text[0] != '\0') {
		return moment.text;
	}
	if (!moment_parse(
		    at, &(struct time_context){cluster_time_ms(), when_zone_at}, &us, &error)) {
		ctl_usage("--at: '%s' %s", at, error.text);
	}
	moment = moment_print(us, 0);
	return moment.text;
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
