/*
 * record_edit.c - reads a record, and writes it unless it has changed meanwhile.
 */
#include "ctl/locks/record_edit.h"

#include "ctl/ctl.h"

bool record_edit(struct client *c, struct record_edit *e, struct answer *ret_answer)
{
	cJSON *body = TAKE(e->call.body);
	CLEANUP(freep) char *text = NULL;
	struct call call = e->call;
	const bool is_private = e->mode != NULL && strcmp(e->mode, RECORD_PRIVATE) == 0;
	bool exists;

	call.path = "/cache/read";
	call.body = cJSON_Duplicate(body, true);
	*ret_answer = client_call(c, &call);
	exists = ret_answer->status == 200;
	if (exists || ret_answer->status == 404) {
		text = e->change(e->arg, exists ? ctl_text(ret_answer->json, "value") : NULL);
	}
	e->writes = text != NULL;
	if (text == NULL) {
		cJSON_Delete(body);
		return ret_answer->result == CALL_ANSWERED;
	}
	(void)body_add(body, "value", text);
	(void)body_add(body, "version", exists ? ctl_text(ret_answer->json, "version") : "0");
	(void)body_add(body, "mode", exists && !is_private ? NULL : e->mode);
	(void)body_add(body, "dir_mode", e->dir_mode);
	(void)body_add(body, "after", e->after);
	(void)cJSON_AddTrueToObject(body, "sync");
	answer_fini(ret_answer);
	call.path = "/cache/write";
	call.body = body;
	*ret_answer = client_call(c, &call);
	return ret_answer->result == CALL_ANSWERED && ret_answer->status != 404 &&
	       !answer_says(ret_answer, "stale");
}
