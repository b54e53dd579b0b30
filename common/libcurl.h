/*
 * libcurl.h - the functions of libcurl, which no program of coordfs is linked with.
 *
 * libcurl brings twenty other libraries, among them Kerberos and LDAP, and few processes need it:
 * coordctl with --url, the commands that ask another node, and the process that joins a cluster.
 */
#ifndef COORDFS_COMMON_LIBCURL_H
#define COORDFS_COMMON_LIBCURL_H

#include <curl/curl.h>

struct libcurl {
	CURL *(*init)(void);
	void (*reset)(CURL *easy);
	CURLcode (*setopt)(CURL *easy, CURLoption option, ...);
	CURLcode (*perform)(CURL *easy);
	CURLcode (*getinfo)(CURL *easy, CURLINFO info, ...);
	void (*cleanup)(CURL *easy);
	const char *(*explain)(CURLcode code);
	struct curl_slist *(*append)(struct curl_slist *list, const char *text);
	void (*free_list)(struct curl_slist *list);
};

/* Valid once libcurl_load() has succeeded. */
extern struct libcurl libcurl;

/* Load the library, which then stays. Any thread may call this, and more than once. Returns NULL,
 * or why the library cannot be used. */
const char *libcurl_load(void);

#endif
