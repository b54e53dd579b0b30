/*
 * etcd.c - values, transactions and locks of an etcd cluster: see backend.h.
 *
 * The clients speak gRPC, as etcd's own do: the JSON gateway would add its time to that of etcd.
 * Each client has a connection of its own. Reads are linearizable. Locks are those of etcd's lock
 * service, under one lease for each client.
 */
#include <arpa/inet.h>
#include <curl/curl.h>

#include "bench/backend.h"
#include "bench/samples.h"
#include "bench/etcd.pb-c.h"

#define HEAD_BYTES 5    /* before each gRPC message: 0 for "not compressed", and its length */
#define LEASE_S 7200    /* longer than any measure, so that it needs no renewal */
#define CALL_LIMIT_S 60 /* arbitrary */

const char backend_place[] = "the client port of an etcd member on this machine";

struct frame {
	uint8_t bytes[4 * VALUE_BYTES];
	size_t len;
};

struct connection {
	CURL *curl;                 /* owned */
	struct curl_slist *headers; /* owned */
	const char *port;           /* borrowed */
	struct frame answer;
	unsigned client;
	char *lock; /* owned */
	int64_t lease;
	Etcd__Locked *held; /* owned; NULL: the lock is not held */
};

/* --- gRPC ----------------------------------------------------------------------------------- */

/* Older versions of libcurl need this call before there are threads. */
__attribute__((constructor)) static void init_curl(void)
{
	(void)curl_global_init(CURL_GLOBAL_DEFAULT); /* if it fails, so does curl_easy_init() */
}

static size_t on_bytes(char *data, size_t one, size_t len, void *arg)
{
	struct frame *answer = arg;

	if (len > sizeof answer->bytes - answer->len) {
		return 0; /* ends the call with an error */
	}
	memcpy(answer->bytes + answer->len, data, len);
	answer->len += len;
	return len;
}

static struct connection *connect_to(const char *port)
{
	struct connection *c = xcalloc(1, sizeof *c);

	c->port = port;
	c->curl = curl_easy_init();
	c->headers = curl_slist_append(NULL, "content-type: application/grpc");
	if (c->curl == NULL || c->headers == NULL ||
		curl_easy_setopt(c->curl, CURLOPT_HTTP_VERSION,
			(long)CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE) != CURLE_OK) {
		bench_fail("libcurl", "HTTP/2 is not available");
	}
	/* These fail only without memory, and then the first call fails too. */
	(void)curl_easy_setopt(c->curl, CURLOPT_HTTPHEADER, c->headers);
	(void)curl_easy_setopt(c->curl, CURLOPT_PROXY, "");
	(void)curl_easy_setopt(c->curl, CURLOPT_NOSIGNAL, 1L);
	(void)curl_easy_setopt(c->curl, CURLOPT_TIMEOUT, (long)CALL_LIMIT_S);
	(void)curl_easy_setopt(c->curl, CURLOPT_WRITEFUNCTION, on_bytes);
	(void)curl_easy_setopt(c->curl, CURLOPT_WRITEDATA, &c->answer);
	return c;
}

void backend_close(struct connection *c)
{
	curl_easy_cleanup(c->curl);
	curl_slist_free_all(c->headers);
	free(c->lock);
	free(c);
}

/* Send the request, and wait for its answer in c->answer. */
static void call(struct connection *c, const char *method, const ProtobufCMessage *request)
{
	struct frame f = {0};
	struct curl_header *why;
	char url[128];
	uint32_t len;
	CURLcode rc;

	f.len = protobuf_c_message_pack(
		request, f.bytes + HEAD_BYTES); /* a value or a commit fits */
	len = htonl((uint32_t)f.len);
	memcpy(f.bytes + 1, &len, sizeof len);
	(void)snprintf(url, sizeof url, "http://127.0.0.1:%d/%s", atoi(c->port), method);
	(void)curl_easy_setopt(c->curl, CURLOPT_URL, url); /* see connect_to() */
	(void)curl_easy_setopt(c->curl, CURLOPT_POSTFIELDSIZE, (long)(HEAD_BYTES + f.len));
	(void)curl_easy_setopt(c->curl, CURLOPT_POSTFIELDS, f.bytes);
	c->answer.len = 0;
	rc = curl_easy_perform(c->curl);
	if (rc != CURLE_OK) {
		bench_fail(url, curl_easy_strerror(rc));
	}
	/* A call that has failed is answered with headers only. */
	if (c->answer.len < HEAD_BYTES) {
		bench_fail(url, curl_easy_header(c->curl, "grpc-message", 0,
					CURLH_HEADER | CURLH_TRAILER, -1, &why) == CURLHE_OK
					? why->value
					: "the answer is empty");
	}
	/* libcurl 7.88 breaks a connection that it uses again with "prior knowledge". */
	(void)curl_easy_setopt(c->curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_2_0);
}

/* Returns the answer to the last call, which the caller must free. */
static void *unpack(struct connection *c, const ProtobufCMessageDescriptor *type)
{
	void *message = protobuf_c_message_unpack(
		type, NULL, c->answer.len - HEAD_BYTES, c->answer.bytes + HEAD_BYTES);

	if (message == NULL) {
		bench_fail(type->name, "the answer cannot be decoded");
	}
	return message;
}

static ProtobufCBinaryData bytes_of(char *text)
{
	return (ProtobufCBinaryData){strlen(text), (uint8_t *)text};
}

/* --- values --------------------------------------------------------------------------------- */

struct connection *values_connect(const char *place)
{
	static bool filled;
	struct connection *c = connect_to(place);

	for (unsigned i = 0; i < VALUES_MAX && !filled; i++) {
		values_write(c, i);
	}
	filled = true;
	return c;
}

void values_read(struct connection *c, unsigned value)
{
	Etcd__Range range = ETCD__RANGE__INIT;
	Etcd__Ranged *found;
	char key[32];

	(void)snprintf(key, sizeof key, "value-%u", value);
	range.key = bytes_of(key);
	call(c, "etcdserverpb.KV/Range", &range.base);
	found = unpack(c, &etcd__ranged__descriptor);
	if (found->n_pairs != 1 || found->pairs[0]->value.len != VALUE_BYTES) {
		bench_fail(key, "the value is missing, or has another size");
	}
	etcd__ranged__free_unpacked(found, NULL);
}

void values_write(struct connection *c, unsigned value)
{
	static uint8_t zeros[VALUE_BYTES];
	Etcd__Put put = ETCD__PUT__INIT;
	char key[32];

	(void)snprintf(key, sizeof key, "value-%u", value);
	put.key = bytes_of(key);
	put.value = (ProtobufCBinaryData){sizeof zeros, zeros};
	call(c, "etcdserverpb.KV/Put", &put.base);
}

/* --- transactions --------------------------------------------------------------------------- */

struct connection *commit_open(const char *place, unsigned client)
{
	struct connection *c = connect_to(place);

	c->client = client;
	return c;
}

static void transact(struct connection *c, unsigned n_values)
{
	static uint8_t zeros[COMMIT_VALUE_BYTES];
	Etcd__Txn__Op ops[COMMIT_VALUES], *list[COMMIT_VALUES];
	Etcd__Txn txn = ETCD__TXN__INIT;
	Etcd__Put puts[COMMIT_VALUES];
	char keys[COMMIT_VALUES][32];

	for (unsigned i = 0; i < n_values; i++) {
		(void)snprintf(keys[i], sizeof keys[i], "commit-%u/%u", c->client, i);
		etcd__put__init(&puts[i]);
		puts[i].key = bytes_of(keys[i]);
		puts[i].value = (ProtobufCBinaryData){sizeof zeros, zeros};
		etcd__txn__op__init(&ops[i]);
		ops[i].put = &puts[i];
		list[i] = &ops[i];
	}
	txn.n_success = n_values;
	txn.success = list;
	call(c, "etcdserverpb.KV/Txn", &txn.base);
}

void commit_values(struct connection *c)
{
	transact(c, COMMIT_VALUES);
}

void commit_one_value(struct connection *c)
{
	transact(c, 1);
}

/* --- locks ---------------------------------------------------------------------------------- */

struct connection *lock_open(const char *place, const char *name)
{
	struct connection *c = connect_to(place);
	Etcd__Grant grant = ETCD__GRANT__INIT;
	Etcd__Granted *granted;

	grant.ttl_s = LEASE_S;
	call(c, "etcdserverpb.Lease/LeaseGrant", &grant.base);
	granted = unpack(c, &etcd__granted__descriptor);
	c->lease = granted->lease;
	c->lock = xstrdup(name);
	etcd__granted__free_unpacked(granted, NULL);
	return c;
}

void lock_acquire(struct connection *c)
{
	Etcd__Lock lock = ETCD__LOCK__INIT;

	lock.name = bytes_of(c->lock);
	lock.lease = c->lease;
	call(c, "v3lockpb.Lock/Lock", &lock.base);
	c->held = unpack(c, &etcd__locked__descriptor);
}

void lock_release(struct connection *c)
{
	Etcd__Unlock unlock = ETCD__UNLOCK__INIT;

	unlock.key = c->held->key;
	call(c, "v3lockpb.Lock/Unlock", &unlock.base);
	etcd__locked__free_unpacked(TAKE(c->held), NULL);
}
