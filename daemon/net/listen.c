/*
 * listen.c - see listen.h.
 */
#include "daemon/net/listen.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

#include "common/files.h"
#include "common/format.h"
#include "include/coordfs/clock.h"
#include "include/coordfs/ranges.h"
#include "include/coordfs/util.h"
#include "core/raft/raft.h"

#ifndef SO_PASSRIGHTS
#define SO_PASSRIGHTS 83 /* of asm-generic/socket.h, newer than the headers we build with */
#endif

#define LISTEN_BACKLOG 4096 /* Linux's default limit: all clients of a dead server dial at once */
/* Shorter than systemd's default start timeout of 90 s. */
#define NAMES_WAIT_MS 60000

/* The port between nodes, the HTTP API's port and its Unix socket. */
#define SOCKETS_MAX 4

static struct passed {
	char at[RAFT_ADDR_MAX];
	int fd;
	bool inherited; /* not asked for yet */
} sockets[SOCKETS_MAX];
static size_t n_sockets;

static void add(const char *at, int fd, bool inherited)
{
	struct passed *s = &sockets[n_sockets];

	if (n_sockets < SOCKETS_MAX && strlen(at) < sizeof s->at) {
		n_sockets++;
		(void)strcpy(s->at, at); /* it has room */
		s->fd = fd;
		s->inherited = inherited;
	}
}

void listen_note(const char *at, int fd)
{
	add(at, fd, false);
}

void listen_forget(int fd)
{
	for (size_t i = 0; i < n_sockets; i++) {
		if (sockets[i].fd == fd) {
			sockets[i] = sockets[--n_sockets];
			return;
		}
	}
}

void listen_inherit(const char *at, int fd)
{
	add(at, fd, true);
}

int listen_inherited(const char *at)
{
	for (size_t i = 0; i < n_sockets; i++) {
		if (sockets[i].inherited && strcmp(sockets[i].at, at) == 0) {
			sockets[i].inherited = false;
			return sockets[i].fd;
		}
	}
	return -ENOENT;
}

void listen_each(void (*fn)(void *arg, const char *at, int fd), void *arg)
{
	for (size_t i = 0; i < n_sockets; i++) {
		fn(arg, sockets[i].at, sockets[i].fd);
	}
}

int listen_split(const char *text, char *ret_host, size_t host_size, const char **ret_port)
{
	const char *colon = strrchr(text, ':');
	size_t len;

	if (colon == NULL || colon == text ||
		!quantity_parse(&(struct quantity)RANGE_PORT, colon + 1, &(uint64_t){0}, NULL)) {
		return -EINVAL;
	}
	len = (size_t)(colon - text);
	if (text[0] == '[' && colon[-1] == ']') {
		text++;
		len -= 2;
	}
	if (len == 0 || len >= host_size) {
		return -EINVAL;
	}
	memcpy(ret_host, text, len);
	ret_host[len] = '\0';
	*ret_port = colon + 1;
	return 0;
}

/* Errors are ignored: the sockets work without these options. Accepted sockets inherit them. */
static void set_options(int fd)
{
	static const int on = 1, keepalive_s = 10;

	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &keepalive_s, sizeof keepalive_s);
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &keepalive_s, sizeof keepalive_s);
	(void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

/* The kernel drops a descriptor that a client sends, in the reader's thread. That can be the last
 * close of a file, and wait for its file system. Fails before Linux 6.16. */
static void refuse_descriptors(int fd)
{
	(void)setsockopt(fd, SOL_SOCKET, SO_PASSRIGHTS, &(int){0}, sizeof(int));
}

static bool is_any_ipv6(const struct sockaddr *addr)
{
	return addr->sa_family == AF_INET6 &&
	       IN6_IS_ADDR_UNSPECIFIED(&((const struct sockaddr_in6 *)addr)->sin6_addr);
}

int listen_at(const struct sockaddr *addr, socklen_t len)
{
	int fd = socket(addr->sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd < 0) {
		return -errno;
	}
	if (addr->sa_family != AF_UNIX) {
		set_options(fd);
	} else {
		refuse_descriptors(fd);
	}
	if (is_any_ipv6(addr)) {
		/* IPv4 too, whatever net.ipv6.bindv6only says. Before bind(), this cannot fail. */
		(void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int));
	}
	if (bind(fd, addr, len) < 0 || listen(fd, LISTEN_BACKLOG) < 0) {
		close_if_open(fd);
		return -errno;
	}
	return fd;
}

/* Retry for a while: just after a boot, the name servers may not be reachable yet. */
static int resolve(const char *host, const char *port, struct addrinfo **ret_list)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
	const uint64_t until_ms = clock_boot_ms() + NAMES_WAIT_MS;
	int rc = getaddrinfo(host, port, &hints, ret_list);

	if (rc == EAI_AGAIN) {
		(void)fprintf(
			stderr, "coordd: cannot find the address of %s yet: trying again\n", host);
	}
	while (rc == EAI_AGAIN && clock_boot_ms() < until_ms) {
		(void)sleep(1);
		rc = getaddrinfo(host, port, &hints, ret_list);
	}
	return rc;
}

void listen_await_name(const char *addr)
{
	struct addrinfo *list = NULL;
	char host[RAFT_ADDR_MAX];
	const char *port;

	if (listen_split(addr, host, sizeof host, &port) == 0 && resolve(host, port, &list) == 0) {
		freeaddrinfo(list);
	}
}

static int find_addresses(const char *addr, struct addrinfo **ret_list, char *ret_host,
	size_t host_size, const char **ret_port, char *err, size_t err_size)
{
	int rc = listen_split(addr, ret_host, host_size, ret_port);

	if (rc < 0) {
		return fail_with(rc, err, err_size, "\"%s\" is not HOST:PORT", addr);
	}
	rc = resolve(ret_host, *ret_port, ret_list);
	if (rc != 0) {
		return fail_with(-EADDRNOTAVAIL, err, err_size, "cannot find the address of %s: %s",
			addr, gai_strerror(rc));
	}
	return 0;
}

/* Does this machine have the address? */
static bool is_own(const struct addrinfo *a)
{
	struct sockaddr_storage addr = {0};
	CLEANUP(closep) int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

	memcpy(&addr, a->ai_addr, a->ai_addrlen);
	/* Any port: both families have it at the same place. */
	((struct sockaddr_in *)&addr)->sin_port = 0;
	return fd >= 0 && bind(fd, (struct sockaddr *)&addr, a->ai_addrlen) == 0;
}

static bool is_of_installer(const struct addrinfo *a)
{
	return a->ai_family == AF_INET &&
	       ((const struct sockaddr_in *)a->ai_addr)->sin_addr.s_addr == htonl(0x7f000101);
}

static bool is_routable(const struct addrinfo *a)
{
	if (a->ai_family == AF_INET6) {
		const struct in6_addr *ip = &((const struct sockaddr_in6 *)a->ai_addr)->sin6_addr;

		return !IN6_IS_ADDR_LOOPBACK(ip) && !IN6_IS_ADDR_LINKLOCAL(ip);
	}
	return ntohl(((const struct sockaddr_in *)a->ai_addr)->sin_addr.s_addr) >>
		       IN_CLASSA_NSHIFT !=
	       IN_LOOPBACKNET;
}

/* Does the list have a routable address of this machine in that family? */
static bool has_own(const struct addrinfo *list, int family)
{
	for (const struct addrinfo *a = list; a != NULL; a = a->ai_next) {
		if (a->ai_family == family && is_routable(a) && is_own(a)) {
			return true;
		}
	}
	return false;
}

static int check_families(const struct addrinfo *list)
{
	return has_own(list, AF_INET) && has_own(list, AF_INET6) ? LISTEN_ONE_FAMILY : 0;
}

/* Returns where the predecessor has listened with the port of `addr`; NULL: nowhere. */
static const char *inherited_at_port(const char *addr)
{
	const char *port = strrchr(addr, ':');

	for (size_t i = 0; port != NULL && i < n_sockets; i++) {
		const char *other = strrchr(sockets[i].at, ':');

		if (sockets[i].inherited && other != NULL && strcmp(other, port) == 0) {
			return sockets[i].at;
		}
	}
	return NULL;
}

bool listen_inherits_port(const char *addr)
{
	return inherited_at_port(addr) != NULL;
}

/* NULL: this machine has none of the addresses. */
static const struct addrinfo *first_own(const struct addrinfo *list)
{
	while (list != NULL && !is_own(list)) {
		list = list->ai_next;
	}
	return list;
}

bool listen_is_local(const char *addr)
{
	struct addrinfo *list = NULL;
	const struct addrinfo *a;
	char host[RAFT_ADDR_MAX], ignored[1];
	const char *port;
	bool is_local;

	if (find_addresses(addr, &list, host, sizeof host, &port, ignored, sizeof ignored) < 0) {
		return false;
	}
	a = first_own(list);
	is_local = a != NULL && !is_routable(a) && !is_of_installer(a);
	freeaddrinfo(list);
	return is_local;
}

/* `a` is an address of `addr` that this machine has. */
static bool is_meant(const char *addr, const struct addrinfo *a)
{
	return !is_of_installer(a) || strncmp(addr, "127.0.1.1:", strlen("127.0.1.1:")) == 0;
}

static void choose_all(const char *addr, char *ret_addr, size_t size)
{
	(void)snprintf(
		ret_addr, size, "%s%s", addr[0] == '[' ? "[::]" : "0.0.0.0", strrchr(addr, ':'));
}

/* The result borrows `ip`. */
static struct addrinfo info_of(struct sockaddr_storage *ip)
{
	return (struct addrinfo){.ai_family = ip->ss_family,
		.ai_addr = (struct sockaddr *)ip,
		.ai_addrlen = ip->ss_family == AF_INET6 ? sizeof(struct sockaddr_in6)
							: sizeof(struct sockaddr_in)};
}

bool listen_choose_found(
	const char *addr, const struct sockaddr_storage *found, char *ret_addr, size_t size)
{
	struct sockaddr_storage ip = *found;
	const bool is_ipv6 = ip.ss_family == AF_INET6;
	const struct addrinfo a = info_of(&ip);
	char host[RAFT_ADDR_MAX];

	if (!is_own(&a) || !is_meant(addr, &a) ||
		getnameinfo(a.ai_addr, a.ai_addrlen, host, sizeof host, NULL, 0, NI_NUMERICHOST) !=
			0) {
		choose_all(addr, ret_addr, size);
		return false;
	}
	(void)snprintf(ret_addr, size, is_ipv6 ? "[%s]%s" : "%s%s", host, strrchr(addr, ':'));
	return true;
}

int listen_choose_among(const char *addr, struct listen_found *found, char *ret_addr, size_t size)
{
	struct addrinfo list[ARRAY_SIZE(found->at)];
	const struct addrinfo *own;

	ASSERT(found->n > 0);
	for (size_t i = 0; i < found->n; i++) {
		list[i] = info_of(&found->at[i]);
		list[i].ai_next = i + 1 < found->n ? &list[i + 1] : NULL;
	}
	own = first_own(list);
	/* Both results are a choice. */
	(void)listen_choose_found(addr, &found->at[own != NULL ? own - list : 0], ret_addr, size);
	return check_families(list);
}

static int choose(
	const char *addr, bool is_given, char *ret_addr, size_t size, char *err, size_t err_size)
{
	struct addrinfo *list = NULL;
	const struct addrinfo *a;
	char host[RAFT_ADDR_MAX];
	const char *inherited = inherited_at_port(addr);
	const char *port;
	int rc;

	if (inherited != NULL) { /* the name may have another address by now */
		(void)snprintf(ret_addr, size, "%s", inherited);
		return 0;
	}
	rc = find_addresses(addr, &list, host, sizeof host, &port, err, err_size);
	if (rc < 0) {
		return rc;
	}
	a = first_own(list);
	if ((a == NULL && is_given) || (a != NULL && is_meant(addr, a))) {
		(void)snprintf(ret_addr, size, "%s", addr);
	} else {
		choose_all(addr, ret_addr, size);
	}
	rc = check_families(list);
	freeaddrinfo(list);
	return rc;
}

int listen_choose(const char *addr, char *ret_addr, size_t size, char *err, size_t err_size)
{
	return choose(addr, false, ret_addr, size, err, err_size);
}

int listen_choose_given(const char *addr, char *ret_addr, size_t size, char *err, size_t err_size)
{
	return choose(addr, true, ret_addr, size, err, err_size);
}

/* [::] means all addresses of the machine, also if its kernel has no IPv6. */
static int listen_at_found(const struct addrinfo *a)
{
	const int rc = listen_at(a->ai_addr, a->ai_addrlen);
	struct sockaddr_in any = {.sin_family = AF_INET};

	if (rc != -EAFNOSUPPORT || !is_any_ipv6(a->ai_addr)) {
		return rc;
	}
	any.sin_port = ((const struct sockaddr_in6 *)a->ai_addr)->sin6_port;
	return listen_at((const struct sockaddr *)&any, sizeof any);
}

int listen_open(const char *addr, char *err, size_t err_size)
{
	struct addrinfo *list = NULL;
	char host[RAFT_ADDR_MAX];
	const char *port;
	int rc = listen_inherited(addr);

	if (rc >= 0) {
		return rc;
	}
	rc = find_addresses(addr, &list, host, sizeof host, &port, err, err_size);
	if (rc < 0) {
		return rc;
	}
	rc = -EADDRNOTAVAIL;
	/* A name may have an address that this machine lacks, such as ::1 without IPv6. */
	for (const struct addrinfo *a = list; a != NULL && rc < 0; a = a->ai_next) {
		rc = listen_at_found(a);
	}
	freeaddrinfo(list);
	if (rc < 0) {
		(void)snprintf(err, err_size, "cannot listen on %s: %s", addr, strerror(-rc));
	} else {
		listen_note(addr, rc);
	}
	return rc;
}
