/*
 * tls.c - certificates and TLS sessions for connections to Redis.
 */
#include "daemon/net/redis/tls.h"

#include <arpa/inet.h>
#include <errno.h>
#include <gnutls/x509.h>
#include <stdio.h>

#include "api/httpd/certs.h"
#include "common/textfile.h"

#define RECORD_BYTES 16384u /* RFC 8446, 5.1 */

struct redis_trust {
	uint64_t end_unix_ms; /* of the own certificate */
	gnutls_certificate_credentials_t credentials;
	struct wire_buf hosts; /* of the URL, each with its NUL */
	unsigned refs;         /* its owner, and each session */
};

struct redis_tls {
	gnutls_session_t session;
	struct redis_trust *trust; /* a reference */
	char *host;                /* owned */
	struct wire_buf *out;      /* borrowed */
	const uint8_t *input;      /* borrowed during redis_tls_feed() */
	size_t input_len;
	bool open;
	char error[200]; /* "": none */
};

/* --- certificates --------------------------------------------------------------------------- */

static gnutls_datum_t datum_of(const struct textfile *f)
{
	return (gnutls_datum_t){(uint8_t *)f->rest, (unsigned)strlen(f->rest)};
}

static bool load_own(gnutls_certificate_credentials_t to, const struct redis_tls_files *files,
	char *err, size_t err_size)
{
	CLEANUP(textfile_fini) struct textfile key = {"key", files->key, err, err_size};
	CLEANUP(textfile_fini)
	struct textfile own = {"certificate", files->certificate, err, err_size};
	gnutls_datum_t texts[2];
	int rc;

	if (textfile_read(&key, 007) < 0 || textfile_read(&own, 0) < 0) {
		return false;
	}
	texts[0] = datum_of(&own);
	texts[1] = datum_of(&key);
	rc = gnutls_certificate_set_x509_key_mem(to, &texts[0], &texts[1], GNUTLS_X509_FMT_PEM);
	(void)snprintf(err, err_size,
		"%s and %s are not a certificate and its key, in PEM without a password: %s",
		files->certificate, files->key, gnutls_strerror(rc));
	return rc >= 0;
}

static bool load(gnutls_certificate_credentials_t *ret_credentials,
	const struct redis_tls_files *files, char *err, size_t err_size)
{
	int rc = gnutls_certificate_allocate_credentials(ret_credentials);

	NEED_MEMORY(rc == 0);
	if (files->authority != NULL && gnutls_certificate_set_x509_trust_file(*ret_credentials,
						files->authority, GNUTLS_X509_FMT_PEM) <= 0) {
		(void)snprintf(err, err_size, "%s has no certificate in PEM that can be read",
			files->authority);
		return false;
	}
	return files->certificate == NULL || load_own(*ret_credentials, files, err, err_size);
}

bool redis_tls_files_check(const struct redis_tls_files *files, char *err, size_t err_size)
{
	gnutls_certificate_credentials_t credentials;
	bool good = load(&credentials, files, err, err_size);

	gnutls_certificate_free_credentials(credentials);
	return good;
}

static bool trust_new(const struct redis_tls_files *files, struct redis_trust **ret_trust,
	char *err, size_t err_size)
{
	struct redis_trust *t = xcalloc(1, sizeof *t);
	const bool good = load(&t->credentials, files, err, err_size);

	t->end_unix_ms = certs_end_unix_ms(t->credentials);
	t->refs = 1;
	if (files->authority == NULL) {
		/* After a failure, each handshake fails and says why. */
		(void)gnutls_certificate_set_x509_system_trust(t->credentials);
	}
	*ret_trust = t;
	return good;
}

struct redis_trust *redis_trust_new(const struct redis_tls_files *files)
{
	struct redis_trust *t;
	char err[1];

	(void)trust_new(files, &t, err, sizeof err); /* each handshake fails, and says why */
	return t;
}

void redis_trust_add_host(struct redis_trust *t, const char *host)
{
	wire_buf_append(&t->hosts, host, strlen(host) + 1);
}

uint64_t redis_trust_end(const struct redis_trust *t)
{
	return t != NULL ? t->end_unix_ms : 0;
}

bool redis_trust_renew(
	struct redis_trust **trust, const struct redis_tls_files *files, char *err, size_t err_size)
{
	struct redis_trust *fresh;

	if (!trust_new(files, &fresh, err, err_size)) {
		redis_trust_unref(fresh);
		return false;
	}
	wire_buf_append(&fresh->hosts, (*trust)->hosts.data, (*trust)->hosts.len);
	redis_trust_unref(*trust);
	*trust = fresh;
	return true;
}

void redis_trust_unref(struct redis_trust *t)
{
	if (t != NULL && --t->refs == 0) {
		gnutls_certificate_free_credentials(t->credentials);
		wire_buf_fini(&t->hosts);
		free(t);
	}
}

/* Returns the flags of gnutls_certificate_status_t; 0: the certificate is good for this host. */
static unsigned doubts_as_spelled(const struct redis_tls *t, const char *host)
{
	gnutls_typed_vdata_st wanted[] = {
		{GNUTLS_DT_DNS_HOSTNAME, (uint8_t *)(uintptr_t)host, 0},
		{GNUTLS_DT_KEY_PURPOSE_OID, (uint8_t *)(uintptr_t)GNUTLS_KP_TLS_WWW_SERVER, 0},
	};
	unsigned status = 0;
	int rc = gnutls_certificate_verify_peers(t->session, wanted, ARRAY_SIZE(wanted), &status);

	return rc < 0 ? GNUTLS_CERT_INVALID : status;
}

static size_t len_without_final_dot(const char *host)
{
	const size_t len = strlen(host);

	return len > 1 && host[len - 1] == '.' ? len - 1 : len;
}

/* The same, but the certificate need not have the final dot of the host. */
static unsigned doubts(const struct redis_tls *t, const char *host)
{
	CLEANUP(freep) char *bare = xstrdup(host);

	bare[len_without_final_dot(host)] = '\0';
	return doubts_as_spelled(t, host) == 0 ? 0 : doubts_as_spelled(t, bare);
}

static bool is_for_host_of_url(const struct redis_tls *t)
{
	const char *hosts = (const char *)t->trust->hosts.data;

	for (size_t at = 0; at < t->trust->hosts.len; at += strlen(hosts + at) + 1) {
		if (doubts(t, hosts + at) == 0) {
			return true;
		}
	}
	return false;
}

/* gnutls_certificate_verify_function */
static int verify(gnutls_session_t session)
{
	struct redis_tls *t = gnutls_transport_get_ptr(session);
	unsigned status = doubts(t, t->host);

	if (status == 0 || is_for_host_of_url(t)) {
		return 0;
	}
	(void)snprintf(t->error, sizeof t->error, "its certificate %s",
		(status & GNUTLS_CERT_SIGNER_NOT_FOUND) != 0
			? "is of an unknown authority: see --store-ca"
		: (status & GNUTLS_CERT_UNEXPECTED_OWNER) != 0 ? "is for another host"
		: (status & GNUTLS_CERT_EXPIRED) != 0          ? "has expired"
							       : "is not valid");
	return GNUTLS_E_CERTIFICATE_ERROR;
}

/* --- sessions ------------------------------------------------------------------------------- */

static ssize_t pull(gnutls_transport_ptr_t ptr, void *to, size_t len)
{
	struct redis_tls *t = ptr;

	len = MIN(len, t->input_len);
	if (len == 0) {
		gnutls_transport_set_errno(t->session, EAGAIN);
		return -1;
	}
	memcpy(to, t->input, len);
	t->input += len;
	t->input_len -= len;
	return (ssize_t)len;
}

static ssize_t push(gnutls_transport_ptr_t ptr, const void *data, size_t len)
{
	wire_buf_append(((struct redis_tls *)ptr)->out, data, len);
	return (ssize_t)len;
}

static bool is_ip_address(const char *host)
{
	struct in_addr ignored;

	return strchr(host, ':') != NULL || inet_pton(AF_INET, host, &ignored) == 1;
}

struct redis_tls *redis_tls_new(struct redis_trust *trust, const char *host, struct wire_buf *out)
{
	struct redis_tls *t = xcalloc(1, sizeof *t);
	int rc = gnutls_init(&t->session, GNUTLS_CLIENT | GNUTLS_NONBLOCK | GNUTLS_NO_TICKETS);

	t->trust = trust;
	trust->refs++;
	t->host = xstrdup(host);
	t->out = out;
	rc = rc < 0 ? rc
		    : gnutls_credentials_set(
			      t->session, GNUTLS_CRD_CERTIFICATE, trust->credentials);
	NEED_MEMORY(rc == 0);
	/* If the system's policy allows nothing, the handshake fails and says so. */
	(void)gnutls_set_default_priority(t->session);
	if (!is_ip_address(host)) {
		/* A server that needs the name refuses a handshake without it. */
		(void)gnutls_server_name_set(
			t->session, GNUTLS_NAME_DNS, host, len_without_final_dot(host));
	}
	gnutls_session_set_verify_function(t->session, verify);
	gnutls_handshake_set_timeout(t->session, 0); /* the link has its own */
	gnutls_transport_set_ptr(t->session, t);
	gnutls_transport_set_pull_function(t->session, pull);
	gnutls_transport_set_push_function(t->session, push);
	(void)gnutls_handshake(t->session); /* writes the ClientHello; an error shows later */
	return t;
}

void redis_tls_free(struct redis_tls *t)
{
	if (t != NULL) {
		gnutls_deinit(t->session);
		redis_trust_unref(t->trust);
		free(t->host);
		free(t);
	}
}

/* Returns a result of GnuTLS. */
static int step(struct redis_tls *t, struct wire_buf *plain)
{
	ssize_t n;

	if (!t->open) {
		int rc = gnutls_handshake(t->session);

		t->open = rc == 0;
		return rc;
	}
	n = gnutls_record_recv(t->session, wire_buf_reserve(plain, RECORD_BYTES), RECORD_BYTES);
	plain->len += (size_t)MAX(n, 0);
	return n == 0 ? GNUTLS_E_PREMATURE_TERMINATION : (int)MIN(n, 0);
}

const char *redis_tls_feed(
	struct redis_tls *t, const void *data, size_t len, struct wire_buf *plain)
{
	int rc = 0;

	t->input = data;
	t->input_len = len;
	while (t->input_len > 0 && !gnutls_error_is_fatal(rc)) {
		rc = step(t, plain);
	}
	if (!gnutls_error_is_fatal(rc)) {
		return NULL;
	}
	if (t->error[0] == '\0') {
		(void)snprintf(t->error, sizeof t->error, "TLS: %s",
			rc == GNUTLS_E_FATAL_ALERT_RECEIVED
				? gnutls_alert_get_name(gnutls_alert_get(t->session))
				: gnutls_strerror(rc));
	}
	return t->error;
}

bool redis_tls_is_open(const struct redis_tls *t)
{
	return t->open;
}

bool redis_tls_send(struct redis_tls *t, const void *data, size_t len)
{
	while (len > 0) {
		ssize_t n = gnutls_record_send(t->session, data, len);

		if (n < 0) {
			return false;
		}
		data = (const uint8_t *)data + n;
		len -= (size_t)n;
	}
	return true;
}
