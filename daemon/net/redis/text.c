/*
 * text.c - see redis/text.h.
 */
#include "daemon/net/redis/text.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "include/coordfs/util.h"
#include "daemon/disk/identity.h"

#define KEY_PREFIX "coordfs:"

/* --- keys ----------------------------------------------------------------------------------- */

size_t redis_key_format(const struct store_key *key, char ret_text[REDIS_KEY_MAX])
{
	return (size_t)snprintf(ret_text, REDIS_KEY_MAX,
		KEY_PREFIX "%016" PRIx64 ":%" PRIx64 ":%" PRIx64, key->cluster,
		key->thing.incarnation, key->thing.number);
}

/* Accept only the exact format of redis_key_format(): a listed key is formatted again to drop
 * it. */
bool redis_key_parse(const char *text, size_t len, struct store_key *ret_key)
{
	char copy[REDIS_KEY_MAX];
	char again[REDIS_KEY_MAX];
	struct store_key key;

	if (len >= sizeof copy) {
		return false;
	}
	memcpy(copy, text, len);
	copy[len] = '\0';
	if (sscanf(copy, KEY_PREFIX "%" SCNx64 ":%" SCNx64 ":%" SCNx64, &key.cluster,
		    &key.thing.incarnation, &key.thing.number) != 3 ||
		redis_key_format(&key, again) != len || memcmp(copy, again, len) != 0) {
		return false;
	}
	*ret_key = key;
	return true;
}

/* CRC16 of XMODEM (polynomial 0x1021), as in the specification of Redis Cluster. Keys of coordfs
 * have no braces, which would restrict the hash to the part between them. */
uint16_t redis_slot(const char *key, size_t len)
{
	unsigned crc = 0;

	for (size_t i = 0; i < len; i++) {
		crc ^= (unsigned)(uint8_t)key[i] << 8;
		for (int bit = 0; bit < 8; bit++) {
			crc = (crc & 0x8000) != 0 ? crc << 1 ^ 0x1021 : crc << 1;
		}
	}
	return (uint16_t)(crc % REDIS_SLOTS);
}

/* --- addresses ------------------------------------------------------------------------------ */

/* Redis writes "::1:6379" for "[::1]:6379": add the brackets. */
static bool take_addr(const char *text, char ret_addr[RAFT_ADDR_MAX])
{
	const char *port = strrchr(text, ':');
	int host = port != NULL ? (int)(port - text) : 0;
	bool bare = text[0] != '[' && memchr(text, ':', (size_t)host) != NULL;

	return port != NULL && snprintf(ret_addr, RAFT_ADDR_MAX, bare ? "[%.*s]%s" : "%.*s%s", host,
				       text, port) < RAFT_ADDR_MAX;
}

bool redis_redirection_parse(const char *text, struct redis_redirection *ret_redirection)
{
	struct redis_redirection r = {.ask = strncmp(text, "ASK ", 4) == 0};
	const char *at = text + (r.ask ? 4 : 6);
	unsigned long slot;
	char *end;

	if ((!r.ask && strncmp(text, "MOVED ", 6) != 0) || *at < '0' || *at > '9') {
		return false;
	}
	slot = strtoul(at, &end, 10);
	if (slot >= REDIS_SLOTS || *end != ' ' || !take_addr(end + 1, r.addr)) {
		return false;
	}
	r.slot = (uint16_t)slot;
	if (r.addr[0] == '?') {
		return false; /* unknown host: CLUSTER SLOTS may list its address */
	}
	if (r.addr[0] != ':' && !identity_addr_valid(r.addr)) {
		return false;
	}
	*ret_redirection = r;
	return true;
}

bool redis_addr_complete(const char *addr, const char *from, char ret_addr[RAFT_ADDR_MAX])
{
	size_t host = addr[0] == ':' ? (size_t)(strrchr(from, ':') - from) : 0;

	if (host + strlen(addr) >= RAFT_ADDR_MAX) {
		return false;
	}
	memcpy(ret_addr, from, host);
	memcpy(ret_addr + host, addr, strlen(addr) + 1);
	return identity_addr_valid(ret_addr);
}

static bool is_slot(const redisReply *reply)
{
	return reply->type == REDIS_REPLY_INTEGER && reply->integer >= 0 &&
	       reply->integer < (long long)REDIS_SLOTS;
}

const char *redis_field(const redisReply *list, const char *name, const char *otherwise)
{
	for (size_t i = 0; list != NULL && i + 1 < list->elements; i += 2) {
		if (list->element[i]->type == REDIS_REPLY_STRING &&
			list->element[i + 1]->type == REDIS_REPLY_STRING &&
			strcmp(list->element[i]->str, name) == 0) {
			return list->element[i + 1]->str;
		}
	}
	return otherwise;
}

/* Parse [host, port, id, [name, value, ...]]. */
static bool server_parse(const redisReply *reply, const char *from, char ret_addr[RAFT_ADDR_MAX])
{
	char text[RAFT_ADDR_MAX];
	char addr[RAFT_ADDR_MAX];
	const char *host = "";
	int len;

	if (reply->type != REDIS_REPLY_ARRAY || reply->elements < 2 ||
		reply->element[1]->type != REDIS_REPLY_INTEGER) {
		return false;
	}
	if (reply->element[0]->type == REDIS_REPLY_STRING) {
		host = reply->element[0]->str;
	}
	/* In a cluster that prefers hostnames, a server without one appears as "?", which is no
	 * valid address. */
	if (strcmp(host, "?") == 0 && reply->elements > 3) {
		host = redis_field(reply->element[3], "ip", host);
	}
	len = snprintf(text, sizeof text, "%s:%lld", host, reply->element[1]->integer);
	return len < (int)sizeof text && take_addr(text, addr) &&
	       redis_addr_complete(addr, from, ret_addr);
}

bool redis_range_parse(const redisReply *reply, const char *from, struct redis_range *ret_range)
{
	if (reply->type != REDIS_REPLY_ARRAY || reply->elements < 3 ||
		!is_slot(reply->element[0]) || !is_slot(reply->element[1]) ||
		reply->element[0]->integer > reply->element[1]->integer) {
		return false;
	}
	ret_range->first = (uint16_t)reply->element[0]->integer;
	ret_range->last = (uint16_t)reply->element[1]->integer;
	return server_parse(reply->element[2], from, ret_range->addr);
}

/* Parse a list of `n` elements that begins with a host and a port, both as strings. */
static bool host_and_port_parse(const redisReply *reply, size_t n, char ret_addr[RAFT_ADDR_MAX])
{
	char text[RAFT_ADDR_MAX];

	return reply->type == REDIS_REPLY_ARRAY && reply->elements == n &&
	       reply->element[0]->type == REDIS_REPLY_STRING &&
	       reply->element[1]->type == REDIS_REPLY_STRING &&
	       snprintf(text, sizeof text, "%s:%s", reply->element[0]->str,
		       reply->element[1]->str) < (int)sizeof text &&
	       take_addr(text, ret_addr) && identity_addr_valid(ret_addr);
}

bool redis_master_parse(const redisReply *reply, char ret_addr[RAFT_ADDR_MAX])
{
	return host_and_port_parse(reply, 2, ret_addr);
}

uint64_t redis_replica_parse(const redisReply *reply, char ret_addr[RAFT_ADDR_MAX])
{
	if (!host_and_port_parse(reply, 3, ret_addr)) {
		(void)snprintf(ret_addr, RAFT_ADDR_MAX, "?");
	}
	return reply->elements == 3 && reply->element[2]->type == REDIS_REPLY_STRING
		       ? strtoull(reply->element[2]->str, NULL, 10)
		       : 0;
}

bool redis_sync_parse(const char *value, char ret_addr[RAFT_ADDR_MAX])
{
	char host[256], port[6], state[16];
	char text[sizeof host + sizeof port];

	if (sscanf(value, "ip=%255[^,\n],port=%5[0-9],state=%15[a-z_]", host, port, state) != 3 ||
		strcmp(port, "0") == 0 || strcmp(state, "online") == 0) {
		return false;
	}
	(void)snprintf(text, sizeof text, "%s:%s", host, port);
	return take_addr(text, ret_addr) && identity_addr_valid(ret_addr);
}

void redis_make_visible(char *text)
{
	for (char *c = text; *c != '\0'; c++) {
		if (*c < ' ' || *c > '~' || *c == '"') {
			*c = '?';
		}
	}
}

const char *redis_info_field(const redisReply *info, const char *name)
{
	const char *at = info->type == REDIS_REPLY_STRING ? info->str : "";
	const size_t len = strlen(name);

	while (*at != '\0' && (strncmp(at, name, len) != 0 || at[len] != ':')) {
		at += strcspn(at, "\n");
		at += *at != '\0';
	}
	return *at != '\0' ? at + len + 1 : at;
}

bool redis_has_room(const redisReply *info, uint64_t bytes)
{
	const uint64_t most = strtoull(redis_info_field(info, "maxmemory"), NULL, 10);
	const uint64_t used = strtoull(redis_info_field(info, "used_memory"), NULL, 10);
	const uint64_t uncounted =
		strtoull(redis_info_field(info, "mem_not_counted_for_evict"), NULL, 10);

	return most == 0 || used - MIN(used, uncounted) <= most - MIN(bytes, most / 4);
}

static bool skip(const char **at, const char *text)
{
	bool found = strncmp(*at, text, strlen(text)) == 0;

	*at += found ? strlen(text) : 0;
	return found;
}

/* Cut "/MASTER" off the list of Sentinels. */
static bool take_master(char *list, struct redis_url *url)
{
	char *slash = strchr(list, '/');

	if (slash == NULL || slash[1] == '\0' || strlen(slash + 1) >= sizeof url->master) {
		return false;
	}
	*slash = '\0';
	(void)snprintf(url->master, sizeof url->master, "%s", slash + 1);
	return true;
}

/* Cut "/" or "/0" off the list of servers. A Redis Cluster has no other database. */
static bool take_database(char *list)
{
	char *path = list + strcspn(list, "/");
	const bool valid = *path == '\0' || strcmp(path, "/") == 0 || strcmp(path, "/0") == 0;

	*path = '\0';
	return valid;
}

/* Undo the percent-encoding of RFC 3986. `to` is filled with zeros. */
static bool decode(const char *at, const char *end, char *to, size_t size)
{
	for (size_t len = 0; at < end; len++) {
		char c = *at++;

		if (c == '%') {
			if (end - at < 2 || !isxdigit((uint8_t)at[0]) ||
				!isxdigit((uint8_t)at[1])) {
				return false;
			}
			c = (char)strtoul((char[]){at[0], at[1], '\0'}, NULL, 16);
			at += 2;
		}
		if (c == '\0' || len + 1 == size) {
			return false;
		}
		to[len] = c;
	}
	return true;
}

/* Skip "USER:PASSWORD@". A single word is the password, as it is for redis-cli. */
static bool take_login(const char **text, struct redis_url *url)
{
	const char *at = *text;
	const char *end = memrchr(at, '@', strcspn(at, "/"));
	const char *colon;

	if (end == NULL) {
		return true;
	}
	*text = end + 1;
	colon = memchr(at, ':', (size_t)(end - at));
	if (colon == NULL) {
		return decode(at, end, url->password, sizeof url->password);
	}
	return decode(at, colon, url->user, sizeof url->user) &&
	       decode(colon + 1, end, url->password, sizeof url->password);
}

static bool take_server(const char *text, const char *usual_port, char ret_addr[RAFT_ADDR_MAX])
{
	const bool has_port = strchr(text, ':') != NULL && text[strlen(text) - 1] != ']';

	return snprintf(ret_addr, RAFT_ADDR_MAX, "%s%s", text, has_port ? "" : usual_port) <
		       RAFT_ADDR_MAX &&
	       identity_addr_valid(ret_addr);
}

size_t redis_url_parse(const char *text, struct redis_url *ret_url,
	void (*each)(void *arg, const char *addr), void *arg)
{
	CLEANUP(freep) char *copy = NULL;
	char *save = NULL;
	size_t n = 0;
	bool sentinels;

	*ret_url = (struct redis_url){0};
	if (!skip(&text, "redis")) {
		return 0;
	}
	ret_url->tls = skip(&text, "s");
	sentinels = skip(&text, "+sentinel");
	if (!skip(&text, "://") || !take_login(&text, ret_url)) {
		return 0;
	}
	(void)snprintf(ret_url->shown, sizeof ret_url->shown, "redis%s%s://%s",
		ret_url->tls ? "s" : "", sentinels ? "+sentinel" : "", text);
	copy = xstrdup(text);
	if (sentinels ? !take_master(copy, ret_url) : !take_database(copy)) {
		return 0;
	}
	for (char *server = strtok_r(copy, ",", &save); server != NULL;
		server = strtok_r(NULL, ",", &save)) {
		char addr[RAFT_ADDR_MAX];

		if (!take_server(server, sentinels ? ":26379" : ":6379", addr) ||
			++n > REDIS_SEEDS_MAX) {
			return 0;
		}
		if (each != NULL) {
			each(arg, addr);
		}
	}
	return n;
}
