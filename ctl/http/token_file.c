/*
 * token_file.c - reads the file of --token-file, and chooses between its token and the last good
 * one.
 */
#include "ctl/http/token_file.h"

#include <pthread.h>
#include <sys/stat.h>

#include "common/roles.h"
#include "ctl/ctl.h"

#define FRESH_MS 1000u /* as often as a node reads its own file */

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static char *present, *accepted; /* owned; NULL: none yet */
static char *former;             /* owned: was accepted before `accepted`, and differs; or NULL */
static uint64_t read_ms;

static void set(char **to, const char *token)
{
	free(*to);
	*to = xstrdup(token);
}

/* A pipe can be read only once. A file may be missing or empty while it is replaced. */
static void read_file(const char *file)
{
	CLEANUP(freep) char *token = NULL;
	char err[1024];
	struct stat st;

	read_ms = ctl_now_ms();
	if (present != NULL && (stat(file, &st) < 0 || !S_ISREG(st.st_mode))) {
		return;
	}
	if (credentials_first_token(file, &token, err, sizeof err) == 0) {
		set(&present, token);
	} else if (present == NULL) {
		ctl_fail(CTL_FAILED, "%s", err);
	}
}

char *token_file_get(void)
{
	const char *file = getenv(CTL_TOKEN);
	char *token;

	if (file == NULL) {
		return NULL;
	}
	(void)pthread_mutex_lock(&mutex);
	if (present == NULL || ctl_now_ms() >= read_ms + FRESH_MS) {
		read_file(file);
	}
	token = xstrdup(present);
	(void)pthread_mutex_unlock(&mutex);
	return token;
}

void token_file_accepted(const char *token)
{
	(void)pthread_mutex_lock(&mutex);
	if (accepted != NULL && strcmp(accepted, token) != 0) {
		set(&former, accepted);
	}
	set(&accepted, token);
	(void)pthread_mutex_unlock(&mutex);
}

bool token_file_refused(const char *token, bool is_unknown)
{
	const char *file = getenv(CTL_TOKEN);
	bool has_other;

	ASSERT(file != NULL);
	(void)pthread_mutex_lock(&mutex);
	read_file(file);
	if (strcmp(present, token) == 0 && accepted != NULL) {
		set(&present, accepted);
	}
	if (strcmp(present, token) == 0 && is_unknown && former != NULL) {
		set(&present, former);
	}
	has_other = strcmp(present, token) != 0;
	(void)pthread_mutex_unlock(&mutex);
	return has_other;
}
