/*
 * tls.c - see tls.h.
 */
#include "daemon/net/peers/tls.h"

#include <arpa/inet.h>
#include <errno.h>
#include <gnutls/abstract.h>
#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <nettle/base64.h>
#include <nettle/bignum.h>
#include <nettle/ecc-curve.h>
#include <nettle/ecc.h>
#include <pthread.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/libcurl.h"
#include "common/format.h"
#include "include/coordfs/util.h"
#include "core/raft/raft.h"

#define SERIAL_BYTES 16
/* A node shows its certificate to everybody who connects, so secrets can be guessed offline. This
 * takes a few hundredths of a second per guess, and per start of a node. */
#define STRETCH_ROUNDS 200000
/* Changing it makes other authorities of the same secrets. */
#define SALT "coordfs cluster authority 1"
#define INVITE_LABEL "coordfs invitation 1"
#define BROWSER_LABEL "coordfs browser authority 1"
#define P256_BYTES 32

/* Calls one function of GnuTLS after the other, until one fails. */
#define THEN(rc, call) ((rc) = (rc) < 0 ? (rc) : (call))

/* Of the last authority that was made. */
static struct {
	char *secret; /* owned */
	uint8_t seed[TLS_SEED_BYTES];
} stretched;
/* While a server starts, two threads make certificates: daemon/server/renewer.h. */
static pthread_mutex_t making = PTHREAD_MUTEX_INITIALIZER;

struct made {
	gnutls_x509_privkey_t key;
	gnutls_x509_crt_t crt;
};

static void made_fini(struct made *m)
{
	gnutls_x509_crt_deinit(m->crt); /* both accept NULL */
	gnutls_x509_privkey_deinit(m->key);
}

const uint8_t *tls_seed(const char **ret_secret)
{
	*ret_secret = stretched.secret;
	return stretched.secret == NULL ? NULL : stretched.seed;
}

void tls_inherit(const char *secret, const uint8_t *seed)
{
	free(stretched.secret);
	stretched.secret = xstrdup(secret);
	memcpy(stretched.seed, seed, TLS_SEED_BYTES);
}

static int stretch(const char *secret)
{
	CLEANUP(freep) char *line = strndup(secret, strcspn(secret, "\n"));
	const gnutls_datum_t given = {(uint8_t *)line, (unsigned)strlen(line)};
	const gnutls_datum_t salt = {(uint8_t *)(uintptr_t)SALT, sizeof SALT - 1};
	uint8_t seed[TLS_SEED_BYTES];
	int rc = 0;

	if (stretched.secret == NULL || strcmp(stretched.secret, line) != 0) {
		rc = gnutls_pbkdf2(
			GNUTLS_MAC_SHA256, &given, &salt, STRETCH_ROUNDS, seed, sizeof seed);
		if (rc >= 0) {
			tls_inherit(line, seed);
		}
		gnutls_memset(seed, 0, sizeof seed);
	}
	return rc;
}

static int authority_key(gnutls_x509_privkey_t key, const char *secret, uint8_t ret_invite_key[32])
{
	/* PKCS #8 for Ed25519 (RFC 8410): the private key follows. */
	uint8_t der[16 + TLS_SEED_BYTES] = {
		0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20};
	const gnutls_datum_t whole = {der, sizeof der};
	int rc = stretch(secret);

	memcpy(der + sizeof der - TLS_SEED_BYTES, stretched.seed, TLS_SEED_BYTES);
	THEN(rc, gnutls_x509_privkey_import2(
			 key, &whole, GNUTLS_X509_FMT_DER, NULL, GNUTLS_PKCS_PLAIN));
	THEN(rc, gnutls_hmac_fast(GNUTLS_MAC_SHA256, der + sizeof der - TLS_SEED_BYTES,
			 TLS_SEED_BYTES, INVITE_LABEL, sizeof INVITE_LABEL - 1, ret_invite_key));
	gnutls_memset(der, 0, sizeof der);
	return rc;
}

/* What both certificates have. They do not expire: clocks of nodes may differ, and a key lives only
 * as long as its process. */
static int describe(struct made *m, const char *name, const uint8_t *serial, size_t serial_bytes)
{
	uint8_t id[64];
	size_t id_bytes = sizeof id;
	int rc = gnutls_x509_crt_set_version(m->crt, 3);

	THEN(rc, gnutls_x509_crt_set_serial(m->crt, serial, serial_bytes));
	THEN(rc, gnutls_x509_crt_set_dn(m->crt, name, NULL));
	THEN(rc, gnutls_x509_crt_set_activation_time(m->crt, 0));
	THEN(rc, gnutls_x509_crt_set_expiration_time(m->crt, (time_t)-1)); /* never: RFC 5280 */
	THEN(rc, gnutls_x509_crt_set_key(m->crt, m->key));
	THEN(rc, gnutls_x509_crt_get_key_id(m->crt, 0, id, &id_bytes));
	THEN(rc, gnutls_x509_crt_set_subject_key_id(m->crt, id, id_bytes));
	return rc;
}

static bool is_ecdsa(const struct made *m)
{
	return gnutls_x509_privkey_get_pk_algorithm(m->key) == GNUTLS_PK_ECDSA;
}

static int sign(struct made *m, const struct made *by)
{
	uint8_t id[64];
	size_t id_bytes = sizeof id;
	int rc = gnutls_x509_crt_get_key_id(by->crt, 0, id, &id_bytes);

	THEN(rc, gnutls_x509_crt_set_authority_key_id(m->crt, id, id_bytes));
	/* Reproducible: all nodes make the same certificate of an authority. */
	THEN(rc, gnutls_x509_crt_sign2(m->crt, by->crt, by->key,
			 is_ecdsa(by) ? GNUTLS_DIG_SHA256 : GNUTLS_DIG_SHA512,
			 GNUTLS_PRIVKEY_FLAG_REPRODUCIBLE));
	return rc;
}

static int made_new(struct made *m)
{
	int rc = gnutls_x509_privkey_init(&m->key);

	THEN(rc, gnutls_x509_crt_init(&m->crt));
	return rc;
}

static int self_sign(struct made *authority, const char *name)
{
	static const uint8_t serial = 1;
	int rc = describe(authority, name, &serial, 1);

	THEN(rc, gnutls_x509_crt_set_basic_constraints(authority->crt, 1, 0));
	THEN(rc, gnutls_x509_crt_set_key_usage(authority->crt, GNUTLS_KEY_KEY_CERT_SIGN));
	THEN(rc, sign(authority, authority));
	return rc;
}

static int authority_make(struct made *authority, const char *secret, uint8_t ret_invite_key[32])
{
	int rc = made_new(authority);

	THEN(rc, authority_key(authority->key, secret, ret_invite_key));
	THEN(rc, self_sign(authority, "CN=coordfs cluster"));
	return rc;
}

/* Derives a P-256 key from the stretched secret. GnuTLS cannot compute the public half. */
static int browser_authority_key(gnutls_x509_privkey_t key)
{
	uint8_t k[P256_BYTES], x[P256_BYTES], y[P256_BYTES];
	struct ecc_scalar scalar;
	struct ecc_point point;
	mpz_t zk, zx, zy;
	int rc = gnutls_hmac_fast(GNUTLS_MAC_SHA256, stretched.seed, TLS_SEED_BYTES, BROWSER_LABEL,
		sizeof BROWSER_LABEL - 1, k);

	k[0] = (k[0] & 0x3f) | 0x40; /* above 0, and below the order of the curve */
	mpz_inits(zk, zx, zy, NULL);
	ecc_scalar_init(&scalar, nettle_get_secp_256r1());
	ecc_point_init(&point, nettle_get_secp_256r1());
	nettle_mpz_set_str_256_u(zk, sizeof k, k);
	(void)ecc_scalar_set(&scalar, zk); /* it is in range */
	ecc_point_mul_g(&point, &scalar);
	ecc_point_get(&point, zx, zy);
	nettle_mpz_get_str_256(sizeof x, x, zx);
	nettle_mpz_get_str_256(sizeof y, y, zy);
	THEN(rc, gnutls_x509_privkey_import_ecc_raw(key, GNUTLS_ECC_CURVE_SECP256R1,
			 &(gnutls_datum_t){x, sizeof x}, &(gnutls_datum_t){y, sizeof y},
			 &(gnutls_datum_t){k, sizeof k}));
	ecc_point_clear(&point);
	ecc_scalar_clear(&scalar);
	mpz_clears(zk, zx, zy, NULL);
	gnutls_memset(k, 0, sizeof k);
	return rc;
}

static int add_name(gnutls_x509_crt_t crt, const char *host)
{
	uint8_t ip[sizeof(struct in6_addr)] = {0};
	static const uint8_t any[sizeof ip];
	size_t len = inet_pton(AF_INET, host, ip) == 1    ? sizeof(struct in_addr)
		     : inet_pton(AF_INET6, host, ip) == 1 ? sizeof ip
							  : 0;

	if (len == 0) {
		return gnutls_x509_crt_set_subject_alt_name(
			crt, GNUTLS_SAN_DNSNAME, host, (unsigned)strlen(host), GNUTLS_FSAN_APPEND);
	}
	/* 0.0.0.0 is where a node listens, not where it is reached. */
	return memcmp(ip, any, len) == 0
		       ? 0
		       : gnutls_x509_crt_set_subject_alt_name(
				 crt, GNUTLS_SAN_IPADDRESS, ip, (unsigned)len, GNUTLS_FSAN_APPEND);
}

/* Nodes do not check each other's names. The names are for curl and other clients. */
static int add_names(gnutls_x509_crt_t crt, const char *hosts)
{
	static const char *const local[] = {"localhost", "127.0.0.1", "::1"};
	char host[RAFT_ADDR_MAX];
	CLEANUP(freep) char *copy = xstrdup(hosts);
	char *rest;
	int rc = 0;

	for (size_t i = 0; i < ARRAY_SIZE(local); i++) {
		THEN(rc, add_name(crt, local[i]));
	}
	if (gethostname(host, sizeof host) == 0 && strcmp(host, local[0]) != 0) {
		THEN(rc, add_name(crt, host));
	}
	for (const char *name = strtok_r(copy, ",[]", &rest); name != NULL;
		name = strtok_r(NULL, ",[]", &rest)) {
		THEN(rc, add_name(crt, name));
	}
	return rc;
}

static int member_make(struct made *member, const struct made *authority, const char *hosts)
{
	uint8_t serial[SERIAL_BYTES];
	bool ecdsa = is_ecdsa(authority);
	int rc = made_new(member);

	THEN(rc, gnutls_rnd(GNUTLS_RND_NONCE, serial, sizeof serial));
	serial[0] = (serial[0] & 0x3f) | 0x40; /* positive, and as long as it seems */
	THEN(rc, gnutls_x509_privkey_generate(member->key,
			 ecdsa ? GNUTLS_PK_ECDSA : GNUTLS_PK_EDDSA_ED25519,
			 GNUTLS_CURVE_TO_BITS(
				 ecdsa ? GNUTLS_ECC_CURVE_SECP256R1 : GNUTLS_ECC_CURVE_ED25519),
			 0));
	THEN(rc, describe(member, "CN=coordfs node", serial, sizeof serial));
	THEN(rc, gnutls_x509_crt_set_basic_constraints(member->crt, 0, -1));
	THEN(rc, hosts == NULL ? 0 : add_names(member->crt, hosts));
	THEN(rc, sign(member, authority));
	return rc;
}

static int name_cluster(gnutls_x509_crt_t authority, char ret_cluster[TLS_CLUSTER_CHARS + 1])
{
	struct base64_encode_ctx ctx;
	uint8_t id[32];
	size_t id_bytes = sizeof id;
	int rc = gnutls_x509_crt_get_key_id(authority, GNUTLS_KEYID_USE_SHA256, id, &id_bytes);

	base64url_encode_init(&ctx);
	(void)base64_encode_update(&ctx, ret_cluster, TLS_CLUSTER_BYTES, id);
	ret_cluster[TLS_CLUSTER_CHARS] = '\0';
	return rc;
}

/* GnuTLS ends its texts with a NUL that it does not count. */
static char *take_text(gnutls_datum_t *from)
{
	char *text = from->data == NULL ? NULL : xstrdup((char *)from->data);

	gnutls_free(from->data);
	return text;
}

static int export(const struct made *authority, const struct made *member, char **ret_authority,
	char **ret_certificate, char **ret_key)
{
	gnutls_datum_t texts[3] = {0};
	int rc = gnutls_x509_crt_export2(authority->crt, GNUTLS_X509_FMT_PEM, &texts[0]);

	THEN(rc, gnutls_x509_crt_export2(member->crt, GNUTLS_X509_FMT_PEM, &texts[1]));
	THEN(rc, gnutls_x509_privkey_export2_pkcs8(
			 member->key, GNUTLS_X509_FMT_PEM, NULL, GNUTLS_PKCS_PLAIN, &texts[2]));
	*ret_authority = take_text(&texts[0]);
	*ret_certificate = take_text(&texts[1]);
	*ret_key = take_text(&texts[2]);
	return rc;
}

/* Call it right after authority_make() of the first secret. The name tells clusters apart, because
 * a browser keeps one authority of each name. */
static int browser_chain_make(struct tls *t, const char *hosts)
{
	struct made authority = {0}, member = {0};
	char name[64];
	int rc = made_new(&authority);

	(void)snprintf(name, sizeof name, "CN=coordfs cluster %s", t->cluster);
	THEN(rc, browser_authority_key(authority.key));
	THEN(rc, self_sign(&authority, name));
	THEN(rc, member_make(&member, &authority, hosts));
	THEN(rc, export(&authority, &member, &t->browser_authority, &t->browser_certificate,
			 &t->browser_key));
	made_fini(&member);
	made_fini(&authority);
	return rc;
}

/* Accept certificates of the authority of another secret too. */
static int add_authority(struct tls *t, const char *secret)
{
	struct made authority = {0};
	gnutls_datum_t text = {0};
	uint8_t invite_key[32]; /* only the first secret invites */
	int rc = authority_make(&authority, secret, invite_key);

	THEN(rc, gnutls_x509_crt_export2(authority.crt, GNUTLS_X509_FMT_PEM, &text));
	made_fini(&authority);
	if (rc >= 0) {
		t->authority = xrealloc(t->authority, strlen(t->authority) + text.size + 1);
		(void)strcat(t->authority, (char *)text.data);
	}
	gnutls_free(text.data);
	return rc;
}

/* GnuTLS reports a forbidden key as a malformed one. */
static const char *explain(int error)
{
	const char *text = certs_policy_obstacle(true);

	if (text == NULL && gnutls_fips140_mode_enabled()) {
		text = "GnuTLS is in FIPS mode, which coordfs does not support. If your rules "
		       "allow it, set GNUTLS_FORCE_FIPS_MODE=0 for coordd";
	}
	return text != NULL ? text : gnutls_strerror(error);
}

int tls_init(struct tls *t, const char *secret, const char *hosts, char *err, size_t err_size)
{
	struct made authority = {0}, member = {0};
	const char *rest = strchr(secret, '\n');
	int rc;

	*t = (struct tls){0};
	(void)pthread_mutex_lock(&making); /* cannot fail, like the unlock */
	rc = authority_make(&authority, secret, t->invite_key);
	THEN(rc, name_cluster(authority.crt, t->cluster));
	THEN(rc, member_make(&member, &authority, hosts));
	THEN(rc, export(&authority, &member, &t->authority, &t->certificate, &t->key));
	THEN(rc, hosts == NULL ? 0 : browser_chain_make(t, hosts));
	made_fini(&member);
	made_fini(&authority);
	while (rc >= 0 && rest != NULL) {
		rc = add_authority(t, rest + 1);
		rest = strchr(rest + 1, '\n');
	}
	if (rc < 0) {
		rc = fail_with(-EIO, err, err_size, "cannot make a certificate: %s", explain(rc));
	}
	(void)pthread_mutex_unlock(&making);
	if (rc < 0) {
		tls_fini(t);
	}
	return rc;
}

int tls_init_guest(struct tls *t, const char *authority, const char *cluster)
{
	const gnutls_datum_t given = {(uint8_t *)(uintptr_t)authority, (unsigned)strlen(authority)};
	gnutls_x509_crt_t crt = NULL;
	gnutls_datum_t text = {0};
	int rc = gnutls_x509_crt_init(&crt);

	*t = (struct tls){0};
	THEN(rc, gnutls_x509_crt_import(crt, &given, GNUTLS_X509_FMT_PEM));
	THEN(rc, name_cluster(crt, t->cluster));
	/* Not the text itself: after this certificate, it may have others. */
	THEN(rc, gnutls_x509_crt_export2(crt, GNUTLS_X509_FMT_PEM, &text));
	gnutls_x509_crt_deinit(crt);
	t->authority = take_text(&text);
	if (rc < 0 || strcmp(t->cluster, cluster) != 0) {
		tls_fini(t);
		return -EACCES;
	}
	return 0;
}

static void key_free(char *key)
{
	if (key != NULL) {
		gnutls_memset(key, 0, strlen(key));
	}
	free(key);
}

void tls_fini(struct tls *t)
{
	free(t->authority);
	free(t->certificate);
	key_free(t->key);
	free(t->browser_authority);
	free(t->browser_certificate);
	key_free(t->browser_key);
	gnutls_memset(t->invite_key, 0, sizeof t->invite_key);
	*t = (struct tls){0};
}

struct httpd_tls tls_shown(const struct tls *t)
{
	return (struct httpd_tls){
		t->certificate, t->key, t->authority, t->browser_certificate, t->browser_key};
}

static CURLcode set_text(CURL *easy, CURLoption option, const char *text)
{
	struct curl_blob blob = {(void *)(uintptr_t)text, strlen(text), CURL_BLOB_COPY};

	return libcurl.setopt(easy, option, &blob);
}

CURLcode tls_use(const struct tls *t, CURL *easy)
{
	const struct {
		CURLoption option;
		long value;
	} numbers[] = {
		{CURLOPT_SSLVERSION, CURL_SSLVERSION_TLSv1_3},
		{CURLOPT_SSL_VERIFYPEER, 1},
		/* The authority signs for members only, and these are reached by many names. */
		{CURLOPT_SSL_VERIFYHOST, 0},
	};
	/* Distributions set a directory of public authorities, which would be trusted as well. */
	CURLcode code = libcurl.setopt(easy, CURLOPT_CAPATH, NULL);

	for (size_t i = 0; i < ARRAY_SIZE(numbers) && code == CURLE_OK; i++) {
		code = libcurl.setopt(easy, numbers[i].option, numbers[i].value);
	}
	code = code != CURLE_OK ? code : set_text(easy, CURLOPT_CAINFO_BLOB, t->authority);
	if (t->certificate == NULL) {
		return code;
	}
	code = code != CURLE_OK ? code : set_text(easy, CURLOPT_SSLCERT_BLOB, t->certificate);
	return code != CURLE_OK ? code : set_text(easy, CURLOPT_SSLKEY_BLOB, t->key);
}
