/*
 * remote.c - turns rows of listings, and pieces of values, into entries: see remote.h.
 */
#include "ctl/apply/remote.h"

#include "ctl/ctl.h"
#include "ctl/table.h"

void remote_fail(const char *key, const char *why)
{
	ctl_fail(CTL_FAILED, "%s: %s", table_text(key[0] != '\0' ? key : "cache/", true), why);
}

void remote_need(const struct client *c, const struct answer *a, const char *key)
{
	client_need_status(c, a);
	if (a->status != 200) {
		remote_fail(key, answer_message(a));
	}
}

bool remote_has_name(const cJSON *row, const char *name)
{
	return strcmp(ctl_text(row, "name"), name) == 0 && !ctl_is(row, "not_utf8");
}

static enum tree_type type_of(const cJSON *row)
{
	for (enum tree_type type = TREE_VALUE; type <= TREE_DIRECTORY; type++) {
		if (strcmp(ctl_text(row, "type"), tree_type_name(type)) == 0) {
			return type;
		}
	}
	ctl_fail(CTL_FAILED, ANSWER_UNKNOWN);
}

struct tree_entry *remote_add(struct tree *t, const char *dir, const cJSON *row)
{
	CLEANUP(freep) char *name = xstrdup(ctl_text(row, "name"));
	const bool is_utf8 = !ctl_is(row, "not_utf8");
	struct tree_entry *e;

	if (!is_utf8) {
		table_restore_bytes(name);
	}
	e = tree_add(t, dir, name);
	e->type = type_of(row);
	e->kind = is_utf8 ? TREE_PLAIN : TREE_NOT_UTF8;
	e->size = (size_t)ctl_number(row, "size");
	if (e->type == TREE_LINK && cJSON_HasObjectItem(row, "target")) {
		e->bytes = xstrdup(ctl_text(row, "target"));
		if (strlen(e->bytes) != e->size) { /* it is not UTF-8 */
			table_restore_bytes(e->bytes);
			e->size = strlen(e->bytes);
		}
	}
	return e;
}

struct answer remote_read(
	struct client *c, const char *path, cJSON *body, const struct tree_entry *e, size_t offset)
{
	(void)body_add(body_add(body, "key", e->key), "encoding", "base64");
	NEED_MEMORY(cJSON_AddNumberToObject(body, "offset", (double)offset) != NULL);
	return CALL(c, path, body, .may_trickle = true);
}

size_t remote_keep(struct tree_entry *e, const struct answer *a, size_t offset)
{
	size_t len;
	const char *bytes = answer_bytes(a, "value", &len);

	if (bytes == NULL || len > e->size - offset || (len == 0 && offset < e->size)) {
		ctl_fail(CTL_FAILED, ANSWER_UNKNOWN);
	}
	if (e->bytes == NULL) {
		e->bytes = xmalloc(e->size);
	}
	memcpy(e->bytes + offset, bytes, len);
	return offset + len;
}
