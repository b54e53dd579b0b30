/*
 * url_credentials.c - copies pipes, follows the token's file, and chooses between its token and the
 * last good one.
 */
#include "ctl/http/url_credentials.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/format.h"
#include "common/roles.h"
#include "common/sha256.h"
#include "ctl/ctl.h"

#define FRESH_MS 1000u            /* as often as a node reads its own file */
#define AUTHORITY_MAX (16u << 20) /* arbitrary: far above the bundle of a system */

/* Only url_credentials_open() sets these. The texts are owned; NULL: none. */
static char *authority_name, *authority, *token_name;
static bool is_token_copied;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static char *present, *accepted; /* owned; NULL: none yet */
static char *former;             /* owned: was accepted before `accepted`, and differs; or NULL */
static char *in_file;            /* owned; NULL: the last read has found no token */
static uint64_t read_ms;
static uint64_t unreadable_ms; /* since when `in_file` is NULL */
/* A hash of the token or the error that was reported last; 0: none. The processes of one command
 * share it, so that only one of them reports. */
static _Atomic uint64_t *reported;

static void set(char **to, const char *token)
{
	free(*to);
	*to = xstrdup(token);
}

static uint64_t hash_of(const char *text)
{
	uint8_t digest[SHA256_DIGEST_SIZE];
	struct sha256_ctx ctx;
	uint64_t hash;

	sha256_init(&ctx);
	sha256_update(&ctx, strlen(text), (const uint8_t *)text);
	sha256_finish(&ctx, digest);
	memcpy(&hash, digest, sizeof hash);
	return hash | 1;
}

/* Say why the file is of no use, unless that was said about this token or error. */
static void report_once(const char *about, const char *why)
{
	if (atomic_exchange(reported, hash_of(about)) != hash_of(about)) {
		(void)fprintf(
			stderr, "coordctl: warning: %s; the former token stays in use\n", why);
	}
}

/* A file may be missing or empty for a moment while it is replaced. */
static void note_unreadable(const char *err)
{
	if (in_file != NULL) {
		free(TAKE(in_file));
		unreadable_ms = read_ms;
	}
	if (read_ms >= unreadable_ms + FRESH_MS) {
		report_once(err, err);
	}
}

static void read_file(void)
{
	CLEANUP(freep) char *token = NULL;
	char err[1024];
	struct stat st;

	read_ms = ctl_now_ms();
	if (present != NULL &&
		(is_token_copied || (stat(token_name, &st) == 0 && !S_ISREG(st.st_mode)))) {
		return;
	}
	if (credentials_first_token(token_name, &token, err, sizeof err) == 0) {
		set(&present, token);
		set(&in_file, token);
	} else if (present == NULL) {
		ctl_fail(CTL_FAILED, "%s", err);
	} else {
		note_unreadable(err);
	}
}

static bool is_in_file(const char *token)
{
	return in_file != NULL && strcmp(in_file, token) == 0;
}

/* --- the start ------------------------------------------------------------------------- */

/* Symbolic links stay, as a new token may come by a change of one. */
static void make_absolute(const char *variable)
{
	const char *file = getenv(variable);
	CLEANUP(freep) char *dir = getcwd(NULL, 0);
	CLEANUP(freep) char *path = NULL;

	if (file == NULL || file[0] == '\0' || file[0] == '/' || dir == NULL) {
		return;
	}
	NEED_MEMORY(asprintf(&path, "%s/%s", dir, file) >= 0);
	if (access(path, F_OK) == 0) { /* a directory above may be closed to this user */
		NEED_MEMORY(setenv(variable, path, 1) == 0);
	}
}

/* libcurl reads the authority anew for each handle. Commands inherit the copy, which is no secret.
 */
static void copy_authority(const char *fifo)
{
	const int copy = ctl_need(memfd_create("ca", 0));
	const int fd = open(fifo, O_RDONLY | O_CLOEXEC);
	char bytes[4096];
	size_t total = 0;
	ssize_t n;

	if (fd < 0) {
		ctl_fail(CTL_FAILED, "--ca: %s: %s", fifo, strerror(errno));
	}
	while ((n = read(fd, bytes, sizeof bytes)) != 0) {
		if (n < 0 || total > AUTHORITY_MAX || write(copy, bytes, (size_t)n) != n) {
			ctl_fail(CTL_FAILED, "--ca: %s cannot be read to its end: give a file",
				fifo);
		}
		total += (size_t)n;
	}
	(void)close(fd); /* only read from */
	NEED_MEMORY(setenv(CTL_CA, FORMAT(32, "/proc/self/fd/%d", copy), 1) == 0);
}

/* A command may change to another user, so it inherits no descriptor with the token. It gets a path
 * that only this user can open, for as long as this process runs. */
static void copy_token(void)
{
	const int copy = ctl_need(memfd_create("token", MFD_CLOEXEC));
	char pid[16] = "";

	read_file();
	is_token_copied = true;
	NEED_MEMORY(dprintf(copy, "%s\n", present) > 0);
	if (readlink("/proc/self", pid, sizeof pid - 1) > 0) { /* getpid() may count otherwise */
		NEED_MEMORY(setenv(CTL_TOKEN, FORMAT(48, "/proc/%s/fd/%d", pid, copy), 1) == 0);
	}
}

/* A file without a name, such as a here-document or a copy, may be gone later just as a pipe. */
static bool needs_copy(const char *file)
{
	struct stat st;

	if (file == NULL || stat(file, &st) < 0) {
		return false;
	}
	return S_ISFIFO(st.st_mode) ||
	       (st.st_nlink == 0 &&
		       (strstr(file, "/fd/") != NULL || strcmp(file, "/dev/stdin") == 0));
}

static char *path_in(const char *variable)
{
	const char *path;

	make_absolute(variable);
	path = getenv(variable);
	return path != NULL ? xstrdup(path) : NULL;
}

static void open_both(void)
{
	reported = ctl_shared(sizeof *reported);
	authority_name = path_in(CTL_CA);
	token_name = path_in(CTL_TOKEN);
	if (needs_copy(authority_name)) {
		copy_authority(authority_name);
	}
	if (needs_copy(token_name)) {
		copy_token();
	}
	authority = path_in(CTL_CA);
}

void url_credentials_open(void)
{
	static pthread_once_t opened = PTHREAD_ONCE_INIT;

	(void)pthread_once(&opened, open_both); /* cannot fail */
}

const char *url_authority_name(void)
{
	return authority_name;
}

const char *url_token_name(void)
{
	return token_name;
}

const char *url_authority(void)
{
	return authority;
}

/* --- the token ------------------------------------------------------------------------- */

char *url_token(void)
{
	char *token;

	if (token_name == NULL) {
		return NULL;
	}
	(void)pthread_mutex_lock(&mutex);
	if (present == NULL || ctl_now_ms() >= read_ms + FRESH_MS) {
		read_file();
	}
	token = xstrdup(present);
	(void)pthread_mutex_unlock(&mutex);
	return token;
}

enum token_standing url_token_standing(const char *token)
{
	enum token_standing standing = TOKEN_UNTRIED;

	(void)pthread_mutex_lock(&mutex);
	if (accepted != NULL) {
		standing = strcmp(accepted, token) == 0 ? TOKEN_ACCEPTED : TOKEN_SUCCESSOR;
	}
	(void)pthread_mutex_unlock(&mutex);
	return standing;
}

void url_token_accepted(const char *token)
{
	(void)pthread_mutex_lock(&mutex);
	if (accepted != NULL && strcmp(accepted, token) != 0) {
		set(&former, accepted);
	}
	set(&accepted, token);
	if (is_in_file(token) && atomic_load(reported) != 0 &&
		atomic_load(reported) != hash_of(token)) {
		atomic_store(reported, 0); /* the file is mended */
	}
	(void)pthread_mutex_unlock(&mutex);
}

bool url_token_refused(const char *token, bool is_unknown)
{
	bool has_other;

	ASSERT(token_name != NULL);
	(void)pthread_mutex_lock(&mutex);
	read_file();
	if (strcmp(present, token) == 0 && accepted != NULL) {
		set(&present, accepted);
	}
	if (strcmp(present, token) == 0 && is_unknown && former != NULL) {
		set(&present, former);
	}
	has_other = strcmp(present, token) != 0;
	if (has_other && is_in_file(token)) {
		report_once(token, FORMAT(PATH_MAX + 64, "the token in %s %s", token_name,
					   is_unknown ? "is not valid"
						      : "lacks a right that this command needs"));
	}
	(void)pthread_mutex_unlock(&mutex);
	return has_other;
}
