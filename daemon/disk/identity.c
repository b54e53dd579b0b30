/*
 * identity.c - see identity.h.
 */
#include "daemon/disk/identity.h"

#include <cjson/cJSON.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <nettle/base16.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/files.h"
#include "common/format.h"
#include "include/coordfs/ranges.h"
#include "include/coordfs/util.h"

#define IDENTITY_BYTES_MAX (64u << 10)

void identity_fini(struct identity *i)
{
	raft_config_fini(&i->servers);
	raft_config_fini(&i->moves);
}

/* Accept characters that are safe in a host name or in "[IPv6%zone]", wherever the address is
 * written. */
static bool host_is_valid(const char *host, size_t len)
{
	bool bracketed = len > 2 && host[0] == '[' && host[len - 1] == ']';
	const char *others = bracketed ? ".-_:%" : ".-_";

	for (size_t i = bracketed; i < len - bracketed; i++) {
		if (host[i] == '\0' ||
			(!isalnum((unsigned char)host[i]) && strchr(others, host[i]) == NULL)) {
			return false;
		}
	}
	return len > 0;
}

bool identity_addr_valid(const char *addr)
{
	const char *colon = strrchr(addr, ':');

	return colon != NULL && strlen(addr) < RAFT_ADDR_MAX &&
	       host_is_valid(addr, (size_t)(colon - addr)) &&
	       quantity_parse(&(struct quantity)RANGE_PORT, colon + 1, &(uint64_t){0}, NULL);
}

bool identity_addr_reachable(const char *addr)
{
	return identity_addr_valid(addr) && strncmp(addr, "0.0.0.0:", 8) != 0 &&
	       strncmp(addr, "[::]:", 5) != 0;
}

bool identity_addr_local(const char *addr)
{
	return strncmp(addr, "127.", 4) == 0 || strncmp(addr, "localhost:", 10) == 0 ||
	       strncmp(addr, "[::1]:", 6) == 0;
}

uint64_t identity_json_id(const cJSON *item)
{
	const double id = cJSON_IsNumber(item) ? item->valuedouble : 0;

	return id >= 1 && id <= (double)UINT32_MAX && id == (double)(uint32_t)id ? (uint64_t)id : 0;
}

/* --- servers -------------------------------------------------------------------------------- */

int identity_add_server(struct raft_config *c, uint64_t id, const char *addr, bool voter)
{
	struct raft_server s = {.id = id, .voter = voter};

	if (id == 0 || id > UINT32_MAX || !identity_addr_valid(addr) || c->n >= RAFT_SERVERS_MAX ||
		raft_config_find(c, id) != NULL) {
		return -EINVAL;
	}
	(void)snprintf(s.addr, sizeof s.addr, "%s", addr); /* its length was checked */
	raft_config_insert(c, &s);
	return 0;
}

/* "ID=HOST:PORT" */
static int parse_server(const char *item, struct raft_config *c)
{
	const char *equals = strchr(item, '=');
	char *end = NULL;
	uint64_t id = strtoull(item, &end, 10);

	if (equals == NULL || end != equals || !identity_addr_reachable(equals + 1) ||
		raft_config_has_addr(c, equals + 1)) {
		return -EINVAL;
	}
	return identity_add_server(c, id, equals + 1, true);
}

int identity_parse_servers(
	const char *text, struct raft_config *ret_config, char *err, size_t err_size)
{
	CLEANUP(freep) char *copy = xstrdup(text);
	struct raft_config c = {0};
	char *save = NULL;

	for (char *item = strtok_r(copy, ",", &save); item != NULL;
		item = strtok_r(NULL, ",", &save)) {
		if (parse_server(item, &c) < 0) {
			(void)snprintf(err, err_size,
				"'%s' is not ID=HOST:PORT with an id and an address that others "
				"reach and no other node has",
				item);
			raft_config_fini(&c);
			return -EINVAL;
		}
	}
	if (c.n == 0) {
		return fail_with(-EINVAL, err, err_size, "the list of nodes is empty");
	}
	*ret_config = c;
	return 0;
}

/* --- the file ------------------------------------------------------------------------------- */

static int hex_decode(const char *hex, uint8_t *out, size_t bytes)
{
	struct base16_decode_ctx ctx;
	size_t len = bytes; /* Nettle 4 takes it for the room in `out` */

	base16_decode_init(&ctx);
	if (hex == NULL || strlen(hex) != 2 * bytes ||
		base16_decode_update(&ctx, &len, out, 2 * bytes, hex) != 1) {
		return -EINVAL;
	}
	return len == bytes ? 0 : -EINVAL; /* the decoder skips blanks */
}

int identity_read_servers(const cJSON *object, struct raft_config *c)
{
	const cJSON *list = cJSON_GetObjectItemCaseSensitive(object, "servers"), *row;

	cJSON_ArrayForEach(row, list)
	{
		const cJSON *id = cJSON_GetObjectItemCaseSensitive(row, "id");
		const cJSON *addr = cJSON_GetObjectItemCaseSensitive(row, "addr");
		const cJSON *voter = cJSON_GetObjectItemCaseSensitive(row, "voter");

		if (!cJSON_IsString(addr) || !cJSON_IsBool(voter) ||
			identity_add_server(c, identity_json_id(id), addr->valuestring,
				cJSON_IsTrue(voter)) < 0) {
			return -EINVAL;
		}
	}
	return cJSON_IsArray(list) && c->n > 0 ? 0 : -EINVAL;
}

static int parse_owner(const cJSON *row, struct node_owner *ret_owner)
{
	const cJSON *uuid = cJSON_GetObjectItemCaseSensitive(row, "uuid");

	ret_owner->id = identity_json_id(cJSON_GetObjectItemCaseSensitive(row, "id"));
	return ret_owner->id == 0 ? -EINVAL
				  : hex_decode(cJSON_GetStringValue(uuid), ret_owner->uuid,
					    sizeof ret_owner->uuid);
}

/* NULL: no owner was admitted yet. */
static int parse_owners(const cJSON *list, struct identity *i)
{
	const cJSON *row;
	int rc = list == NULL || cJSON_IsArray(list) ? 0 : -EINVAL;

	cJSON_ArrayForEach(row, list)
	{
		if (rc == 0) {
			rc = i->n_owners < ARRAY_SIZE(i->owners)
				     ? parse_owner(row, &i->owners[i->n_owners++])
				     : -EINVAL;
		}
	}
	return rc;
}

/* JSON's numbers have too few bits for that of a move. */
static bool parse_move_number(const cJSON *row, const char *name, uint64_t *ret_number)
{
	const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, name));
	char *end = NULL;

	if (text == NULL) {
		return false;
	}
	*ret_number = strtoull(text, &end, 16);
	return end != text && *end == '\0';
}

/* NULL: no member has moved. */
static int parse_moves(const cJSON *list, struct raft_config *moves)
{
	const cJSON *row;

	cJSON_ArrayForEach(row, list)
	{
		const char *addr =
			cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "addr"));
		struct raft_server s = {
			.id = identity_json_id(cJSON_GetObjectItemCaseSensitive(row, "id"))};

		if (s.id == 0 || raft_config_find(moves, s.id) != NULL ||
			moves->n == RAFT_SERVERS_MAX || addr == NULL ||
			strlen(addr) >= sizeof s.addr || !parse_move_number(row, "move", &s.move) ||
			!parse_move_number(row, "arrived", &s.arrived) || s.move == 0 ||
			s.arrived > s.move) {
			return -EINVAL;
		}
		(void)snprintf(s.addr, sizeof s.addr, "%s", addr); /* its length was checked */
		raft_config_insert(moves, &s);
	}
	return list == NULL || cJSON_IsArray(list) ? 0 : -EINVAL;
}

static int parse(const char *text, struct identity *i)
{
	cJSON *root = cJSON_Parse(text);
	const cJSON *uuid = cJSON_GetObjectItemCaseSensitive(root, "uuid");
	const cJSON *initialised = cJSON_GetObjectItemCaseSensitive(root, "initialised");
	int rc = -EINVAL;

	i->id = identity_json_id(cJSON_GetObjectItemCaseSensitive(root, "id"));
	if (i->id != 0 && cJSON_IsString(uuid) && cJSON_IsBool(initialised)) {
		i->initialised = cJSON_IsTrue(initialised);
		rc = hex_decode(uuid->valuestring, i->uuid, sizeof i->uuid);
	}
	if (rc == 0) {
		rc = identity_read_servers(root, &i->servers);
	}
	i->condemned = cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(root, "condemned"));
	if (rc == 0) {
		rc = parse_owners(cJSON_GetObjectItemCaseSensitive(root, "owners"), i);
	}
	if (rc == 0) {
		rc = parse_moves(cJSON_GetObjectItemCaseSensitive(root, "moves"), &i->moves);
	}
	cJSON_Delete(root);
	return rc;
}

int identity_load(const char *dir, struct identity *ret_identity, char *err, size_t err_size)
{
	const char *path = PATH_IN(dir, "identity");
	CLEANUP(freep) char *text = xmalloc(IDENTITY_BYTES_MAX + 1);
	struct identity i = {0};

	if (file_read(path, text, IDENTITY_BYTES_MAX + 1) < 0) {
		return fail_with(-errno, err, err_size, "%s: %m", path);
	}
	if (parse(text, &i) < 0) {
		identity_fini(&i);
		return fail_with(-EUCLEAN, err, err_size,
			"%s is damaged. If the rest of the directory is whole, restore this file "
			"from "
			"a backup; else remove the directory and let the node join as a new one",
			path);
	}
	if (i.condemned) {
		identity_fini(&i);
		return fail_with(-EUCLEAN, err, err_size,
			"%s is an older copy, was left behind by a move, or has lost what was "
			"synced. If 'coordctl members' on another server shows the node as live, "
			"keep that member; otherwise remove it. To use this machine again, empty "
			"the directory, and let it join as a new one",
			dir);
	}
	*ret_identity = i;
	return 0;
}

int identity_check_new(const char *dir, char *err, size_t err_size)
{
	static const char *const remains[] = {"log", "vote", "snap"};

	for (size_t i = 0; i < ARRAY_SIZE(remains); i++) {
		const char *path = PATH_IN(dir, remains[i]);

		if (access(path, F_OK) == 0) {
			return fail_with(-EUCLEAN, err, err_size,
				"%s is there, but %s/identity is not. Restore that file from a "
				"backup; else remove the directory and let the node join as a new "
				"one",
				path, dir);
		}
	}
	return 0;
}

static void print_uuid(cJSON *object, const uint8_t uuid[16])
{
	char hex[2 * 16 + 1] = "";

	base16_encode_update(hex, 16, uuid);
	(void)cJSON_AddStringToObject(object, "uuid", hex);
}

static void print_owners(cJSON *root, const struct identity *i)
{
	cJSON *owners = cJSON_AddArrayToObject(root, "owners");

	for (size_t k = 0; k < i->n_owners; k++) {
		cJSON *row = cJSON_CreateObject();

		(void)cJSON_AddNumberToObject(row, "id", (double)i->owners[k].id);
		print_uuid(row, i->owners[k].uuid);
		(void)cJSON_AddItemToArray(owners, row);
	}
}

static void print_moves(cJSON *root, const struct raft_config *moves)
{
	cJSON *list = cJSON_AddArrayToObject(root, "moves");

	for (size_t k = 0; k < moves->n; k++) {
		const struct raft_server *s = &moves->servers[k];
		cJSON *row = cJSON_CreateObject();

		(void)cJSON_AddNumberToObject(row, "id", (double)s->id);
		(void)cJSON_AddStringToObject(row, "addr", s->addr);
		(void)cJSON_AddStringToObject(row, "move", FORMAT(24, "%" PRIx64, s->move));
		(void)cJSON_AddStringToObject(row, "arrived", FORMAT(24, "%" PRIx64, s->arrived));
		(void)cJSON_AddItemToArray(list, row);
	}
}

void identity_print_servers(cJSON *object, const struct raft_config *c)
{
	cJSON *list = cJSON_AddArrayToObject(object, "servers");

	for (size_t i = 0; i < c->n; i++) {
		cJSON *row = cJSON_CreateObject();

		(void)cJSON_AddNumberToObject(row, "id", (double)c->servers[i].id);
		(void)cJSON_AddStringToObject(row, "addr", c->servers[i].addr);
		(void)cJSON_AddBoolToObject(row, "voter", c->servers[i].voter);
		(void)cJSON_AddItemToArray(list, row);
	}
}

static char *print(const struct identity *i)
{
	cJSON *root = cJSON_CreateObject();
	char *text;

	(void)cJSON_AddNumberToObject(root, "id", (double)i->id);
	print_uuid(root, i->uuid);
	(void)cJSON_AddBoolToObject(root, "initialised", i->initialised);
	if (i->condemned) {
		(void)cJSON_AddTrueToObject(root, "condemned");
	}
	identity_print_servers(root, &i->servers);
	print_owners(root, i);
	print_moves(root, &i->moves);
	text = cJSON_Print(root);
	cJSON_Delete(root);
	NEED_MEMORY(text != NULL);
	return text;
}

static int write_synced(const char *path, const char *text)
{
	const ssize_t len = (ssize_t)strlen(text);
	CLEANUP(closep) int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	const ssize_t written = fd < 0 ? -1 : write(fd, text, (size_t)len);

	if (written >= 0 && written < len) {
		return -ENOSPC; /* a short write means a full disk */
	}
	return written < 0 || fsync(fd) < 0 ? -errno : 0;
}

int identity_make_dir(const char *dir, char *err, size_t err_size)
{
	int rc = 0;

	if (mkdir(dir, 0700) == 0) {
		rc = dir_sync(PATH_IN(dir, ".."));
	} else if (errno != EEXIST) {
		rc = -errno;
	}
	if (rc < 0) {
		(void)snprintf(err, err_size,
			"%s cannot be made: %s. Make it, and give it to the user of coordd", dir,
			strerror(-rc));
	}
	return rc;
}

int identity_store_text(
	const char *dir, const char *name, const char *text, char *err, size_t err_size)
{
	const char *path = PATH_IN(dir, name), *tmp = FORMAT(PATH_MAX + 4, "%s.tmp", path);
	int rc = write_synced(tmp, text);

	if (rc == 0 && rename(tmp, path) < 0) {
		rc = -errno;
	}
	if (rc == 0) {
		rc = dir_sync(dir);
	}
	if (rc < 0) {
		(void)unlink(tmp); /* it may not exist */
		(void)snprintf(err, err_size, "%s cannot be written: %s", path, strerror(-rc));
	}
	return rc;
}

int identity_store(const char *dir, const struct identity *i, char *err, size_t err_size)
{
	CLEANUP(freep) char *text = print(i);

	return identity_store_text(dir, "identity", text, err, err_size);
}

static int store_traced(const char *dir, const struct identity *i, const struct tracer *trace)
{
	char err[512];
	int rc = identity_store(dir, i, err, sizeof err);

	if (rc < 0) {
		TRACE(trace, TRACE_ERROR, "identity.not_stored", "text=\"%s\"", err);
	}
	return rc;
}

int identity_add_owner(const char *dir, struct identity *i, const struct node_owner *owner,
	const struct tracer *trace)
{
	int rc;

	if (i->n_owners == ARRAY_SIZE(i->owners)) {
		return -ENOBUFS;
	}
	i->owners[i->n_owners++] = *owner;
	rc = store_traced(dir, i, trace);
	if (rc < 0) {
		i->n_owners--;
	}
	return rc;
}

int identity_set_moves(const char *dir, struct identity *i, const struct raft_config *moves,
	const struct tracer *trace)
{
	struct raft_config before = i->moves;
	int rc;

	i->moves = (struct raft_config){
		moves->n, xmemdup(moves->servers, moves->n * sizeof *moves->servers)};
	rc = store_traced(dir, i, trace);
	if (rc < 0) {
		raft_config_fini(&i->moves);
		i->moves = before;
	} else {
		raft_config_fini(&before);
	}
	return rc;
}

uint64_t identity_arrived(const struct identity *i)
{
	const struct raft_server *self = raft_config_find(&i->moves, i->id);

	return self != NULL ? self->arrived : 0;
}

void identity_condemn(const char *dir, struct identity *i, const struct tracer *trace)
{
	i->condemned = true;
	(void)store_traced(dir, i, trace); /* the process ends in any case */
}
