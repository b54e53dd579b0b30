/*
 * token_losses.c - compares the role, the rules and the limits of two tokens.
 */
#include "api/token_losses.h"

#include <inttypes.h>
#include <uthash.h>

#include "common/format.h"
#include "common/roles.h"
#include "include/coordfs/ranges.h"

struct token_loss {
	char text[RIGHTS_TEXT_BYTES];
	UT_hash_handle hh; /* losses->found */
};

static void add(struct token_losses *l, const char *text)
{
	struct token_loss *loss;

	HASH_FIND_STR(l->found, text, loss);
	if (loss == NULL) {
		loss = xcalloc(1, sizeof *loss);
		(void)snprintf(loss->text, sizeof loss->text, "%s", text);
		HASH_ADD_STR(l->found, text, loss);
	}
}

/* 0: no limit. */
static bool is_lowered(uint64_t former, uint64_t limit)
{
	return limit != 0 && (former == 0 || former > limit);
}

static void add_rules(struct token_losses *l, const struct rights *former)
{
	const struct rights *rights = &l->successor->rights;
	char text[RIGHTS_TEXT_BYTES];

	if (rights->has_rules && !former->has_rules) {
		add(l, "all that its rules do not allow");
	}
	for (size_t i = 0; i < former->n_rules; i++) {
		if (!rights_allow(rights, &former->rules[i])) {
			(void)access_text(&former->rules[i], text);
			add(l, text);
		}
	}
}

void token_losses_add(struct token_losses *l, const struct core_token *former)
{
	const struct core_token *t = l->successor;

	if (former->role > t->role) {
		add(l, FORMAT(32, "role=%s", role_name(former->role)));
	} else if (former->role == ROLE_ADMIN && !rights_are_limited(&former->rights) &&
		   rights_are_limited(&t->rights)) {
		add(l, "the management of the cluster");
	}
	add_rules(l, &former->rights);
	if (is_lowered(former->rights.max_ttl_ms, t->rights.max_ttl_ms)) {
		add(l, FORMAT(64, "a ttl above %s",
			       quantity_print(QUANTITY_DURATION, t->rights.max_ttl_ms).text));
	}
	if (is_lowered(former->rights.quota, t->rights.quota)) {
		add(l, FORMAT(64, "room above %" PRIu64 " bytes", t->rights.quota));
	}
}

void token_losses_json(const struct token_losses *l, struct json *j)
{
	if (l->found == NULL) {
		return;
	}
	json_open(j, "lost", '[');
	for (const struct token_loss *loss = l->found; loss != NULL; loss = loss->hh.next) {
		json_string(j, NULL, loss->text);
	}
	json_close(j, ']');
}

void token_losses_fini(struct token_losses *l)
{
	TABLE_FREE(l->found);
}
