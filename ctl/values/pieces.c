/*
 * pieces.c - joins the pieces of a large value into one answer: see pieces.h.
 */
#include "ctl/values/pieces.h"

#include "common/base64.h"
#include "common/utf8.h"
#include "ctl/apply/remote.h"
#include "ctl/ctl.h"

#define TRIES 5u /* arbitrary */
#define KEEPS_CHANGING                                                                             \
	"the value changes faster than its pieces can be read: stop its writer, or use a mount"

/* Only the first piece waits for a change. */
static struct answer read_piece(struct client *c, struct call call, size_t offset)
{
	call.body = cJSON_Duplicate(call.body, true);
	NEED_MEMORY(cJSON_AddNumberToObject(call.body, "offset", (double)offset) != NULL);
	call.may_trickle = true;
	if (offset > 0) {
		cJSON_DeleteItemFromObjectCaseSensitive(call.body, "not_version");
		call.wait_until_ms = 0;
	}
	return client_call(c, &call);
}

/* Make the text of the answer match its changed fields. */
static void print_anew(struct answer *a)
{
	size_t text_len;

	free(a->text);
	a->text = cJSON_PrintUnformatted(a->json);
	NEED_MEMORY(a->text != NULL);
	text_len = strlen(a->text);
	a->text = realloc(a->text, text_len + sizeof "\n");
	NEED_MEMORY(a->text != NULL);
	memcpy(a->text + text_len, "\n", sizeof "\n");
}

/* Encodes the bytes as a node would. A NUL follows them. */
static void set_value(struct answer *a, const char *bytes, size_t len)
{
	CLEANUP(freep) char *encoded = NULL;

	cJSON_DeleteItemFromObjectCaseSensitive(a->json, "value");
	cJSON_DeleteItemFromObjectCaseSensitive(a->json, "encoding");
	if (strlen(bytes) != len || !utf8_valid(bytes, len)) {
		encoded = xcalloc(1, BASE64_LEN(len) + 1);
		base64_encode(encoded, bytes, len);
		(void)body_add(a->json, "encoding", "base64");
	}
	(void)body_add(a->json, "value", encoded != NULL ? encoded : bytes);
	print_anew(a);
}

/* Gives the answer with the first piece the whole value. false: a later piece was refused, or is of
 * another version. */
static bool read_rest(struct client *c, const struct call *call, struct answer *first)
{
	const size_t size = answer_u64(first, "size");
	CLEANUP(freep) char *bytes = xcalloc(1, size + 1);
	struct tree_entry whole = {.size = size, .bytes = bytes};

	for (size_t offset = remote_keep(&whole, first, 0); offset < size;) {
		CLEANUP(answer_fini) struct answer a = read_piece(c, *call, offset);

		client_need_status(c, &a);
		if (a.status != 200 || answer_u64(&a, "size") != size ||
			strcmp(ctl_text(a.json, "version"), ctl_text(first->json, "version")) !=
				0) {
			return false;
		}
		offset = remote_keep(&whole, &a, offset);
	}
	set_value(first, bytes, size);
	return true;
}

struct answer pieces_read(struct client *c, const struct call *call)
{
	struct call again = *call;
	struct answer a;

	again.body = cJSON_Duplicate(call->body, true);
	a = client_call(c, call);
	for (unsigned tries = 0; tries < TRIES && answer_says(&a, "too_big"); tries++) {
		struct answer first = read_piece(c, again, 0);

		if (first.status != 200 || read_rest(c, &again, &first)) {
			answer_fini(&a);
			a = first;
			break;
		}
		cJSON_DeleteItemFromObjectCaseSensitive(a.json, "message");
		(void)body_add(a.json, "message", KEEPS_CHANGING);
		print_anew(&a);
		answer_fini(&first);
	}
	cJSON_Delete(again.body);
	return a;
}
