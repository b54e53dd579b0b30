/*
 * wording.c - replaces the API's names of fields and routes in a message by those of coordctl.
 */
#include "ctl/http/wording.h"

#include <stdbool.h>
#include <stdio.h>

#include "include/coordfs/util.h"

/* The API ends a message so when it proposes a name. That is the user's text, and stays. */
#define PROPOSAL ": use '"

struct phrase {
	const char *of_api;
	const char *of_coordctl;
};

static const struct phrase phrases[] = {
	{"'key'", "the key"},
	{"'value'", "the value"},
	{"'lock_id'", "the name of the lock"},
	{"'queue_name'", "the name of the queue"},
	{"'queue_names'", "the list of queues"},
	{"'ids'", "the list of ids"},
	{"'addr'", "the address"},
	{"'name'", "the name"},
	{"'at'", "--at"},
	{"'delay'", "--delay"},
	{"'allow'", "--allow"},
	{"'max'", "--max"},
	{"'max_ttl'", "--max-ttl"},
	{"'max_bytes'", "--max-bytes"},
	{"'quota'", "--quota"},
	{"'timeout'", "--timeout"},
	{"'ttl'", "--ttl"},
	{"'unique'", "--unique"},
	{"another 'type'", "another mode"},
	{"no lease with this lease_id", "no lease with this id"},
	{"a day without 'lease_id'", "a day"},
	{". Any node serves a 'lease_id'", ""},
	{"send requests about messages with 'lease_id' to a server", "name a server in --url"},
	{". A client_id belongs to one node; to use any node, as behind a load balancer, give a "
	 "lease_id in its place",
		""},
	{"'lease_id'", "--lease"},
	{"raise its max_depth", "raise its --max-depth"},
	{"list it with /cache/list", "list it with 'coordctl ls'"},
	{"list it with /history/list", "list it with 'coordctl ls --at'"},
	{"use its target, or read it with 'follow'", "use its target"},
	{", which is the limit over HTTP", ""},
	{"in pieces with 'offset', or ", ""},
	{"Authorization: Bearer TOKEN is missing or wrong",
		"the HTTP token is missing, wrong or revoked: give a valid one with --token-file"},
	{"there is no such path: /openapi.json has them all",
		"the node does not know this request: upgrade it, or check the path in --url"},
};

static bool begins(const char *text, const char *start)
{
	return strncmp(text, start, strlen(start)) == 0;
}

/* NULL: no phrase begins here. */
static const struct phrase *phrase_at(const char *text)
{
	for (size_t i = 0; i < ARRAY_SIZE(phrases); i++) {
		if (begins(text, phrases[i].of_api)) {
			return &phrases[i];
		}
	}
	return NULL;
}

const char *wording_for_coordctl(const char *message)
{
	static char *text;
	size_t len;
	FILE *out;

	free(TAKE(text));
	out = open_memstream(&text, &len);
	NEED_MEMORY(out != NULL);
	while (*message != '\0' && !begins(message, PROPOSAL)) {
		const struct phrase *p = phrase_at(message);

		if (p != NULL) {
			(void)fputs(p->of_coordctl, out);
			message += strlen(p->of_api);
		} else {
			(void)fputc(*message++, out);
		}
	}
	(void)fputs(message, out);
	NEED_MEMORY(fclose(out) == 0);
	return text;
}
