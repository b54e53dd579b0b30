/*
 * libcurl.c - loads libcurl at its first use.
 */
#include "common/libcurl.h"

#include <dlfcn.h>
#include <pthread.h>

#include "include/coordfs/util.h"

/* debian/control, docker/programs.sh and etc/release/archive.sh also name it. */
#define LIBCURL "libcurl.so.4"

struct libcurl libcurl;
static const char *missing; /* why the library cannot be used; NULL: it can */

static void *need_loaded(void *result)
{
	if (result == NULL && missing == NULL) {
		missing = xstrdup(dlerror());
	}
	return result;
}

/* The cast makes the compiler compare each member with the declaration in curl.h. */
#define FUNCTION(library, name) ((__typeof__(&(name)))need_loaded(dlsym(library, #name)))

static void load(void)
{
	void *library = need_loaded(dlopen(LIBCURL, RTLD_LAZY));

	if (library == NULL) {
		return;
	}
	libcurl.init = FUNCTION(library, curl_easy_init);
	libcurl.reset = FUNCTION(library, curl_easy_reset);
	libcurl.setopt = FUNCTION(library, curl_easy_setopt);
	libcurl.perform = FUNCTION(library, curl_easy_perform);
	libcurl.getinfo = FUNCTION(library, curl_easy_getinfo);
	libcurl.cleanup = FUNCTION(library, curl_easy_cleanup);
	libcurl.explain = FUNCTION(library, curl_easy_strerror);
	libcurl.append = FUNCTION(library, curl_slist_append);
	libcurl.free_list = FUNCTION(library, curl_slist_free_all);
}

const char *libcurl_load(void)
{
	static pthread_once_t loaded = PTHREAD_ONCE_INIT;

	(void)pthread_once(&loaded, load); /* cannot fail */
	return missing;
}
