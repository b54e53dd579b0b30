/*
 * commit_body.c - see commit_body.h.
 *
 * The body is cut into flat objects: itself without what is nested, and each entry. These are read
 * and checked like the bodies of other routes. Unknown fields are refused, since a condition that
 * is ignored would do harm.
 */
#include "api/values/commit_body.h"

#include <microhttpd.h>
#include <sys/stat.h>

#include "api/leases/leases.h"
#include "common/format.h"

#define KEY_BYTES_MAX 4000u /* as in routes.def */

/* clang-format off */
#define TEXT(min, max) RULE_TEXT, {QUANTITY_COUNT, min, max}, NULL
#define NUMBER(...) RULE_NUMBER, __VA_ARGS__, NULL
#define CHOICE(...) RULE_CHOICE, {0}, (const char *const[]){__VA_ARGS__, NULL}
#define KEY {"key", TEXT(1, KEY_BYTES_MAX), "a path below cache/", .required = true}
#define NESTED(name) {name, RULE_LIST, RANGE_ID, NULL, "objects, each with a 'key'"}

static const struct field_rule top_rules[] = {
	NESTED("if"), NESTED("write"), NESTED("remove"),
	{"if_lock", RULE_LIST, {0}, NULL, "an object with 'lock_id' and 'lease_id'"},
	{"more", NUMBER(RANGE_FLAG), "another part follows"},
	{"commit", NUMBER(RANGE_ID), "as the part before has answered"},
	{"abort", NUMBER(RANGE_FLAG), "drop the parts so far"},
	{0}};
static const struct field_rule if_rules[] = {
	KEY,
	{"version", NUMBER(RANGE_ID), "that the key must have; 0: it must not exist"},
	{"names", NUMBER(RANGE_ID), "as a listing with 'details' has it for the directory"},
	{0}};
static const struct field_rule lock_rules[] = {
	{"lock_id", TEXT(1, CORE_NAME_MAX), "the file in locks/", .required = true},
	{"lease_id", TEXT(1, CORE_NAME_MAX), "the lease that must hold it", .required = true},
	{"token", NUMBER(RANGE_TOKEN), "the fencing token of that grant"},
	{0}};
static const struct field_rule write_rules[] = {
	KEY,
	{"type", CHOICE("value", "link", "directory"), "what the key becomes"},
	{"value", TEXT(0, UINT64_MAX), "the new content, or the target of a link"},
	{"encoding", CHOICE("text", "base64"), "base64 is for bytes that are no text"},
	{"offset", NUMBER(RANGE_COUNT(CORE_VALUE_MAX)), "the bytes that the value has so far"},
	{"mode", TEXT(1, 4), "permissions such as \"0640\""},
	{"uid", NUMBER(RANGE_COUNT(UINT32_MAX - 1)), "the owner"},
	{"gid", NUMBER(RANGE_COUNT(UINT32_MAX - 1)), "the group"},
	{0}};
static const struct field_rule remove_rules[] = {KEY, {0}};
/* clang-format on */

struct reader {
	struct api *api;
	struct http_request *request;
	struct commit_body *body;
	const char *member; /* that is being read; NULL: the body itself */
	size_t entry;       /* of that, from 1; 0: it is no list */
};

struct span {
	const char *at, *end;
};

/* --- flat objects --------------------------------------------------------------------------- */

static bool refuse(const struct reader *r, const char *error, const char *field, const char *text)
{
	if (r->member == NULL) {
		api_refuse_field(r->request, error, field, text);
	} else if (r->entry == 0) {
		api_refuse_field(
			r->request, error, field, FORMAT(600, "in '%s': %s", r->member, text));
	} else {
		api_refuse_field(r->request, error, field,
			FORMAT(600, "in entry %zu of '%s': %s", r->entry, r->member, text));
	}
	return false;
}

static bool bad_field(const struct reader *r, const char *field, const char *text)
{
	return refuse(r, "bad_field", field, text);
}

static bool read_flat(const struct reader *r, struct span text, const struct field_rule *rules,
	struct fields *ret_fields)
{
	const char *wrong = fields_read(ret_fields, text.at, (size_t)(text.end - text.at));

	if (ret_fields->tree != NULL) {
		NEED_MEMORY(cJSON_AddItemToArray(r->body->trees, ret_fields->tree));
	}
	if (wrong != NULL) {
		return refuse(r, "bad_json", NULL, wrong);
	}
	ret_fields->rules = rules;
	wrong = rules_unknown(ret_fields);
	if (wrong != NULL) {
		return refuse(r, "unknown_field", wrong,
			FORMAT(200, "there is no field '%.100s': see /openapi.json", wrong));
	}
	wrong = rules_check(rules, ret_fields, 0);
	return wrong == NULL || bad_field(r, ret_fields->wrong_field, wrong);
}

/* The end of the string, list or object that begins at `s.at`; `s.end` if it has none. */
static const char *end_of(struct span s)
{
	size_t depth = 0;
	bool is_text = false;

	do {
		const char c = *s.at++;

		if (c == '"') {
			is_text = !is_text;
		} else if (is_text) {
			s.at += c == '\\' && s.at < s.end;
		} else if (c == '[' || c == '{') {
			depth++;
		} else if (c == ']' || c == '}') {
			depth--;
		}
	} while (s.at < s.end && (is_text || depth > 0));
	return s.at;
}

/* Copy the body with null in the place of each list and object in it. `ret_nested` gets these, by
 * the number of their member. */
static void flatten(struct span s, struct wire_buf *flat, struct span ret_nested[FIELDS_MAX])
{
	bool is_open = false;
	size_t member = 0;

	while (s.at < s.end && member < FIELDS_MAX) {
		const bool nests = is_open && (*s.at == '[' || *s.at == '{');
		const char *end = nests || *s.at == '"' ? end_of(s) : s.at + 1;

		if (nests) {
			ret_nested[member] = (struct span){s.at, end};
			wire_buf_append(flat, "null", 4);
		} else {
			wire_buf_append(flat, s.at, (size_t)(end - s.at));
		}
		is_open = is_open || *s.at == '{';
		member += *s.at == ',';
		s.at = end;
	}
}

/* Skip white space, and then the character if that follows. */
static bool skip(struct span *s, char c)
{
	while (s->at < s->end && *s->at != '\0' && strchr(" \t\r\n", *s->at) != NULL) {
		s->at++;
	}
	if (s->at == s->end || *s->at != c) {
		return false;
	}
	s->at++;
	return true;
}

/* --- entries -------------------------------------------------------------------------------- */

static bool read_key(const struct reader *r, const struct fields *f, struct core_name *ret_key)
{
	const char *key;
	const bool is_valid = api_key(r->request, f, &key, &ret_key->len);

	ret_key->bytes = is_valid ? key : NULL;
	return is_valid;
}

/* A null, as jq gives for a missing field, would drop a check. */
static bool is_not_null(const struct reader *r, const struct fields *f, const char *field)
{
	return !cJSON_IsNull(cJSON_GetObjectItemCaseSensitive(f->tree, field)) ||
	       bad_field(r, field,
		       FORMAT(100, "'%s' is null: give a number, or leave it out", field));
}

static bool read_condition(const struct reader *r, const struct fields *f, struct commit_entry *e)
{
	struct core_commit_condition *c = &e->condition;

	e->kind = ENTRY_IF;
	*c = (struct core_commit_condition){.has_version = fields_has(f, "version"),
		.version = fields_value(f, "version"),
		.has_names = fields_has(f, "names"),
		.names = fields_value(f, "names")};
	if (!c->has_version && !c->has_names) {
		return bad_field(r, "version", "'version' is missing: give it, or 'names'");
	}
	return is_not_null(r, f, "version") && is_not_null(r, f, "names") &&
	       read_key(r, f, &c->key) && api_rules_allow_lookup(r->api, r->request, c->key);
}

static bool read_removal(const struct reader *r, const struct fields *f, struct commit_entry *e)
{
	e->kind = ENTRY_REMOVE;
	return read_key(r, f, &e->removal) &&
	       api_rules_allow(r->api, r->request, VERB_WRITE, FOLDER_CACHE, e->removal);
}

static bool read_bytes(const struct reader *r, const struct fields *f, struct core_commit_write *w)
{
	struct core_bytes bytes = {0};

	if (w->type == CORE_COMMIT_DIRECTORY) {
		return !fields_has(f, "value") ||
		       bad_field(r, "value", "a directory has no 'value'");
	}
	if (!api_bytes(r->request, f, "value", fields_value(f, "encoding"), &bytes)) {
		return false;
	}
	w->bytes = bytes.data;
	w->len = bytes.len;
	if (w->type == CORE_COMMIT_LINK && (w->len == 0 || w->len > CORE_SYMLINK_MAX ||
						   memchr(w->bytes, '\0', w->len) != NULL)) {
		return bad_field(r, "value",
			"'value' is no target of a link: give 1 to 4095 bytes without NUL");
	}
	return true;
}

bool commit_is_of_operator(const struct api *a, const struct http_request *r)
{
	const struct core_token *t = api_token(a, r);

	return t != NULL ? t->role == ROLE_ADMIN && !rights_are_limited(&t->rights)
			 : api_is_privileged(api_user(a, r));
}

static bool forbid_attr(const struct reader *r, struct core_name key)
{
	struct json j = api_begin();

	json_string(&j, "error", "forbidden");
	json_string(&j, "message",
		"'uid', 'gid' and the set-id bits of a value take root at the socket, or an admin "
		"token without limits");
	json_text(&j, "key", key.bytes, key.len);
	api_answer_with(r->request, MHD_HTTP_FORBIDDEN, &j);
	return false;
}

/* A link has no mode. */
static bool read_attr(const struct reader *r, const struct fields *f, struct core_commit_write *w)
{
	const struct field *mode = fields_get(f, "mode");
	const uint32_t plain = w->type == CORE_COMMIT_DIRECTORY ? S_ISGID | S_ISVTX | 0777 : 0777;

	if (mode != NULL && (strspn(mode->text, "01234567") != mode->len ||
				    (mode->len < 4 && mode->text[0] != '0'))) {
		return bad_field(
			r, "mode", "'mode' is not valid: give permissions such as \"0640\"");
	}
	w->set = (mode != NULL && w->type != CORE_COMMIT_LINK ? CORE_CACHE_SET_MODE : 0) |
		 (fields_has(f, "uid") ? CORE_CACHE_SET_UID : 0) |
		 (fields_has(f, "gid") ? CORE_CACHE_SET_GID : 0);
	w->attr = (struct core_cache_attr){
		.mode = mode != NULL ? (uint32_t)strtoul(mode->text, NULL, 8) : 0,
		.uid = (uint32_t)fields_value(f, "uid"),
		.gid = (uint32_t)fields_value(f, "gid")};
	if (((w->set & (CORE_CACHE_SET_UID | CORE_CACHE_SET_GID)) != 0 || w->attr.mode > plain) &&
		!commit_is_of_operator(r->api, r->request)) {
		return forbid_attr(r, w->key);
	}
	return true;
}

/* The rule for "app/" covers that directory, as on a mount. */
static bool rules_allow_write(const struct reader *r, const struct core_commit_write *w)
{
	char path[KEY_BYTES_MAX + 1];

	memcpy(path, w->key.bytes, w->key.len);
	path[w->key.len] = '/';
	return api_rules_allow(r->api, r->request, VERB_WRITE, FOLDER_CACHE,
		(struct core_name){path, w->key.len + (w->type == CORE_COMMIT_DIRECTORY)});
}

static bool read_write(const struct reader *r, const struct fields *f, struct commit_entry *e)
{
	struct core_commit_write *w = &e->write;

	e->kind = ENTRY_WRITE;
	*w = (struct core_commit_write){.type = (enum core_commit_type)fields_value(f, "type"),
		.offset = fields_value(f, "offset")};
	if (!read_key(r, f, &w->key) || !read_bytes(r, f, w) || !read_attr(r, f, w)) {
		return false;
	}
	if (w->offset != 0 && (w->offset % CORE_DATA_PIECE != 0 || w->type != CORE_COMMIT_VALUE ||
				      w->set != 0 || w->len == 0)) {
		return bad_field(r, "offset",
			"'offset' is not valid: give a multiple of 4096, and only 'key', 'value' "
			"and "
			"'encoding' beside it");
	}
	return rules_allow_write(r, w);
}

typedef bool read_entry_fn(const struct reader *r, const struct fields *f, struct commit_entry *e);

static bool read_list(
	struct reader *r, struct span s, const struct field_rule *rules, read_entry_fn *read_entry)
{
	struct commit_body *body = r->body;
	struct fields f;

	if (!skip(&s, '[')) {
		return bad_field(r, r->member, "give a list of objects");
	}
	while (!skip(&s, ']')) {
		struct span object;

		if ((r->entry++ > 0 && !skip(&s, ',')) || !skip(&s, '{')) {
			return refuse(r, "bad_json", NULL, "give an object, after a comma");
		}
		if (body->n_entries == CORE_COMMIT_PART_MAX) {
			api_refuse(r->request, MHD_HTTP_CONTENT_TOO_LARGE, "too_big",
				"the request has more than 4096 entries: send it in parts, with "
				"'more'");
			return false;
		}
		object.at = s.at - 1;
		s.at = object.end = end_of((struct span){object.at, s.end});
		GROW(body->entries, body->entries_cap, body->n_entries + 1);
		if (!read_flat(r, object, rules, &f) ||
			!read_entry(r, &f, &body->entries[body->n_entries++])) {
			return false;
		}
	}
	return true;
}

static bool read_lock(const struct reader *r, struct span s)
{
	struct fields f;

	if (r->body->more) {
		return bad_field(r, r->member, "give it in the last part, which has no 'more'");
	}
	if (!read_flat(r, s, lock_rules, &f) || !is_not_null(r, &f, "token") ||
		!api_lock_name(r->request, &f, &r->body->lock)) {
		return false;
	}
	api_lease_ref(r->api, r->request, &f, &r->body->lease);
	r->body->token = fields_value(&f, "token");
	return true;
}

static bool read_member(struct reader *r, const char *name, struct span s)
{
	r->member = name;
	r->entry = 0;
	if (strcmp(name, "if") == 0) {
		return read_list(r, s, if_rules, read_condition);
	}
	if (strcmp(name, "write") == 0) {
		return read_list(r, s, write_rules, read_write);
	}
	if (strcmp(name, "remove") == 0) {
		return read_list(r, s, remove_rules, read_removal);
	}
	if (strcmp(name, "if_lock") == 0) {
		return read_lock(r, s);
	}
	return bad_field(r, name, "give no list or object");
}

/* --- the body ------------------------------------------------------------------------------- */

static bool read_top(const struct reader *r, struct span nested[FIELDS_MAX], struct fields *f)
{
	struct wire_buf flat = {0};
	size_t len;
	const char *text = http_body(r->request, &len);
	bool is_valid;

	(void)wire_buf_reserve(&flat, 1); /* so that an empty body has an address */
	if (len > 0) {
		flatten((struct span){text, text + len}, &flat, nested);
	}
	text = (const char *)flat.data;
	is_valid = read_flat(r, (struct span){text, text + flat.len}, top_rules, f);
	wire_buf_fini(&flat);
	return is_valid;
}

bool commit_body_read(struct api *a, struct http_request *request, struct commit_body *ret_body)
{
	struct reader r = {a, request, ret_body};
	struct span nested[FIELDS_MAX] = {{0}};
	struct fields f;

	*ret_body = (struct commit_body){.trees = cJSON_CreateArray()};
	NEED_MEMORY(ret_body->trees != NULL);
	if (!read_top(&r, nested, &f)) {
		return false;
	}
	ret_body->id = fields_value(&f, "commit");
	ret_body->more = fields_value(&f, "more");
	ret_body->aborts = fields_value(&f, "abort");
	/* A null would commit the last part alone. */
	if ((ret_body->aborts || cJSON_GetObjectItemCaseSensitive(f.tree, "commit") != NULL) &&
		(ret_body->id == 0 || fields_get(&f, "commit")->kind != FIELD_TEXT)) {
		return bad_field(&r, "commit",
			"'commit' is not valid: give the string of the last answer, or leave it "
			"out in the first part");
	}
	for (size_t i = 0; i < f.n; i++) {
		if (nested[i].at != NULL && !read_member(&r, f.field[i].name, nested[i])) {
			return false;
		}
	}
	return true;
}

void commit_body_fini(struct commit_body *body)
{
	cJSON_Delete(body->trees);
	free(body->entries);
	*body = (struct commit_body){0};
}
