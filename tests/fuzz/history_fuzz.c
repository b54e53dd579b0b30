/*
 * history_fuzz.c - fuzzes the histories in a snapshot, and a client's question about them.
 *
 * The input is a byte with the length of a packed HistoryQuestion, that message, and a snapshot. An
 * accepted snapshot has histories that keep their invariants, and any answer can be decoded.
 */
#include "tests/fuzz/fuzz.h"

#include "core/history/internal.h"
#include "tests/invariants/invariants.h"

static void ask(const struct state *s, const Wire__HistoryQuestion *question)
{
	struct wire_buf packed = {0};
	struct history_inquiry inquiry = {s, .now_us = state_history_clock(s), .question = question,
		.answer = &packed, .examined = &(size_t){0}};
	Wire__HistoryAnswer *answer;

	(void)history_inquire(&inquiry); /* a moment that is not final has an empty answer */
	answer = wire__history_answer__unpack(NULL, packed.len, packed.data);
	ASSERT(answer != NULL);
	wire__history_answer__free_unpacked(answer, NULL);
	wire_buf_fini(&packed);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	Wire__HistoryQuestion *question;
	struct state_restore *r;
	struct state *s = NULL;

	if (size < 2 || data[0] >= size - 1) {
		return 0;
	}
	r = state_restore_new(NULL);
	(void)state_restore_feed(r, data + 1 + data[0], size - 1 - data[0]); /* the end fails too */
	if (state_restore_end(r, &s) < 0) {
		return 0;
	}
	histories_check(s);
	question = wire__history_question__unpack(NULL, data[0], data + 1);
	if (question != NULL) {
		ask(s, question);
		wire__history_question__free_unpacked(question, NULL);
	}
	state_free(s);
	return 0;
}
