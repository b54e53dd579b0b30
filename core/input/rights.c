/*
 * rights.c - parses the rules of tokens, and compares names with them: see coordfs/rights.h.
 */
#include "include/coordfs/rights.h"

#include <stdio.h>

#include "include/coordfs/util.h"

#define BIT(n) (1u << (n))
#define ALL_FOLDERS (BIT(FOLDERS_) - 1)

static const struct {
	const char *text;
	unsigned allows;  /* verbs */
	unsigned folders; /* in which the verb has a meaning */
} verbs[VERBS_] = {
	[VERB_READ] = {"read:", BIT(VERB_READ), ALL_FOLDERS},
	[VERB_PUSH] = {"push:", BIT(VERB_PUSH), BIT(FOLDER_QUEUES)},
	[VERB_TAKE] = {"take:", BIT(VERB_TAKE) | BIT(VERB_READ), BIT(FOLDER_QUEUES)},
	[VERB_LOCK] = {"lock:", BIT(VERB_LOCK) | BIT(VERB_SHARE) | BIT(VERB_READ),
		BIT(FOLDER_LOCKS) | BIT(FOLDER_CACHE)},
	[VERB_WRITE] = {"write:", BIT(VERBS_) - 1, ALL_FOLDERS},
	[VERB_SHARE] = {"share:", BIT(VERB_SHARE) | BIT(VERB_READ),
		BIT(FOLDER_LOCKS) | BIT(FOLDER_CACHE)},
};

static const char *const folders[FOLDERS_] = {
	[FOLDER_QUEUES] = "queues/", [FOLDER_LOCKS] = "locks/", [FOLDER_CACHE] = "cache/"};

struct access *access_set(
	struct access *ret_access, enum verb verb, enum folder folder, struct core_name name)
{
	ret_access->verb = verb;
	ret_access->folder = folder;
	ret_access->len = MIN(name.len, RIGHTS_PREFIX_MAX);
	if (name.len > 0) {
		memcpy(ret_access->name, name.bytes, ret_access->len);
	}
	return ret_access;
}

size_t access_text(const struct access *a, char ret_text[RIGHTS_TEXT_BYTES])
{
	return (size_t)snprintf(ret_text, RIGHTS_TEXT_BYTES, "%s%s%.*s", verbs[a->verb].text,
		folders[a->folder], (int)a->len, a->name);
}

/* --- parsing -------------------------------------------------------------------------------- */

static bool skip(const char **text, const char *word)
{
	const bool found = strncmp(*text, word, strlen(word)) == 0;

	*text += found ? strlen(word) : 0;
	return found;
}

/* Does the path have an empty part, "." or ".."? No name has. */
static bool has_odd_part(const char *path)
{
	for (const char *end; (end = strchr(path, '/')) != NULL; path = end + 1) {
		if (end - path <= 2 && path + strspn(path, ".") == end) {
			return true;
		}
	}
	return false;
}

static const char *prefix_fault(enum folder folder, const char *prefix)
{
	if (strlen(prefix) > RIGHTS_PREFIX_MAX) {
		return "the prefix is too long: the limit is 255 bytes behind the folder";
	}
	for (const char *c = prefix; *c != '\0'; c++) {
		if ((unsigned char)*c < ' ' || *c == '*') {
			return "the prefix has a '*' or a control character: a rule covers all "
			       "names that begin with its prefix";
		}
	}
	if (folder != FOLDER_CACHE && strpbrk(prefix, "/@") != NULL) {
		return "the prefix has a '/' or an '@', which no queue or lock has";
	}
	return has_odd_part(prefix) ? "the prefix has '//', './' or '../', which no key has" : NULL;
}

static bool has_second_rule(const char *rule)
{
	while ((rule = strpbrk(rule, ", ")) != NULL) {
		rule++;
		for (enum verb verb = 0; verb < VERBS_; verb++) {
			if (skip(&rule, verbs[verb].text)) {
				return true;
			}
		}
	}
	return false;
}

const char *rights_add(struct rights *r, const char *rule)
{
	if (has_second_rule(rule)) {
		return "these are several rules: give each rule by itself, as in --allow "
		       "read:cache/a/ --allow write:cache/b/";
	}
	return rights_add_stored(r, rule);
}

const char *rights_add_stored(struct rights *r, const char *rule)
{
	enum verb verb = 0;
	enum folder folder = 0;
	const char *wrong;

	while (verb < VERBS_ && !skip(&rule, verbs[verb].text)) {
		verb++;
	}
	while (folder < FOLDERS_ && !skip(&rule, folders[folder])) {
		folder++;
	}
	if (verb == VERBS_ || folder == FOLDERS_) {
		return "this is not a rule: a rule is read:, push:, take:, share:, lock: or "
		       "write:, and a prefix that begins with queues/, locks/ or cache/";
	}
	if ((verbs[verb].folders & BIT(folder)) == 0) {
		return "the verb does not go with the folder: push: and take: are for queues/, and "
		       "share: and lock: are for locks/ and cache/";
	}
	wrong = r->n_rules == RIGHTS_RULES_MAX ? "there are too many rules: the limit is 32"
					       : prefix_fault(folder, rule);
	if (wrong == NULL) {
		(void)access_set(&r->rules[r->n_rules++], verb, folder,
			(struct core_name){rule, strlen(rule)});
		r->has_rules = true;
	}
	return wrong;
}

/* --- deciding ------------------------------------------------------------------------------- */

static bool find_rule(const struct rights *r, const struct access *a, bool below)
{
	if (r == NULL || !r->has_rules) {
		return true;
	}
	for (const struct access *rule = r->rules; rule < r->rules + r->n_rules; rule++) {
		if (rule->folder == a->folder && (verbs[rule->verb].allows & BIT(a->verb)) != 0 &&
			(below || rule->len <= a->len) &&
			memcmp(rule->name, a->name, MIN(rule->len, a->len)) == 0) {
			return true;
		}
	}
	return false;
}

bool rights_allow(const struct rights *r, const struct access *a)
{
	return find_rule(r, a, false);
}

bool rights_allow_below(const struct rights *r, const struct access *a)
{
	return find_rule(r, a, true);
}
