/*
 * server_rotate.c - POST /rotate: one step of `coordctl secret rotate` (daemon/commands/rotate.c)
 * on this node.
 *
 *   {"run": R}                          R is the only run that may change the secret from now on
 *   {"run": R, "speak": A}              speak with A, and go on accepting the other secret
 *   {"run": R, "speak": A, "also": B}   speak with A, and accept B besides; "": no other
 *
 * With "id": N, all nodes but N refuse the request: two addresses may lead to the same node.
 *
 * The answer has `done` when the node uses what its file has; the caller repeats the request until
 * then. A node never begins to speak with a secret that it has not accepted before.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/format.h"
#include "daemon/net/http_json.h"
#include "daemon/net/peers/peers.h"
#include "daemon/net/secret.h"
#include "daemon/server/server_internal.h"
#include "daemon/server/start.h"

static const char *text_of(const cJSON *root, const char *field)
{
	return cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(root, field));
}

/* The lines for the file. The caller frees them. */
static char *lines_of(const char *present, const char *speak, const char *also)
{
	size_t len = also != NULL ? strlen(also) : strcspn(present, "\n");
	char *lines;
	int rc;

	if (also == NULL) {
		also = present;
		if (len == strlen(speak) && memcmp(also, speak, len) == 0) {
			also += len + (also[len] == '\n');
			len = strlen(also);
		}
	}
	rc = asprintf(&lines, "%s\n%.*s%s", speak, (int)len, also, len > 0 ? "\n" : "");
	NEED_MEMORY(rc > 0);
	return lines;
}

/* The file may be a symbolic link, which stays. */
static int write_file(const char *file, const char *lines, char *err, size_t err_size)
{
	CLEANUP(freep) char *path = realpath(file, NULL);
	char *slash;

	if (path == NULL) {
		return fail_with(-ENOENT, err, err_size, "%s: %s", file, strerror(errno));
	}
	slash = strrchr(path, '/');
	*slash = '\0';
	return identity_store_text(slash == path ? "/" : path, slash + 1, lines, err, err_size);
}

/* Why the file is not coordd's to replace; NULL: it is, or writing it will show the fault. */
static const char *why_foreign(const char *file)
{
	CLEANUP(freep) char *path = realpath(file, NULL);
	struct statx st;

	if (path == NULL || statx(AT_FDCWD, path, 0, STATX_MODE, &st) < 0) {
		return NULL;
	}
	if ((st.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0) {
		return "is mounted from elsewhere";
	}
	if (access(dirname(path), W_OK) < 0) {
		return "is in a read-only directory";
	}
	/* The group would lose its access: a new file has the mode 0600. */
	return (st.stx_mode & S_IRGRP) != 0 ? "is shared with a group, as in a Secret volume"
					    : NULL;
}

/* Returns the HTTP status, with one sentence in `err` if that is not 200. */
static int take_step(struct server *s, const cJSON *root, char *err, size_t err_size)
{
	const char *run = text_of(root, "run");
	const char *speak = text_of(root, "speak");
	const char *also = text_of(root, "also");
	const cJSON *id = cJSON_GetObjectItemCaseSensitive(root, "id");
	const char *foreign = why_foreign(s->o.secret_file);
	CLEANUP(freep) char *lines = NULL;

	if (run == NULL || run[0] == '\0' || strlen(run) >= sizeof s->rotation ||
		(also != NULL && also[0] != '\0' && !start_is_secret(also))) {
		(void)snprintf(
			err, err_size, "'run' is not a short text, or 'also' is not a secret");
		return 400;
	}
	if (cJSON_IsNumber(id) && id->valuedouble != (double)s->identity.id) {
		(void)snprintf(err, err_size,
			"the address of node %.0f leads to node %llu: remove node %.0f, and let it "
			"join with an address of its own",
			id->valuedouble, (unsigned long long)s->identity.id, id->valuedouble);
		return 409;
	}
	if (foreign != NULL) {
		(void)snprintf(err, err_size,
			"coordd cannot change %s, which %s. Change the secret where that file "
			"comes "
			"from, as docs/reference/access.md#change-the-secret shows",
			s->o.secret_file, foreign);
		return 403;
	}
	if (speak == NULL) {
		(void)snprintf(s->rotation, sizeof s->rotation, "%s", run);
		return 200;
	}
	if (strcmp(run, s->rotation) != 0 || !secret_among(s->secret, speak)) {
		(void)snprintf(
			err, err_size, "it was restarted, or somebody else changes the secret too");
		return 409;
	}
	lines = lines_of(s->secret, speak, also);
	return write_file(s->o.secret_file, lines, err, err_size) < 0 ? 500 : 200;
}

/* Use the file as it is now. A repeated request changes nothing, and is not reported. */
static void use_secret(struct server *s, const struct http_request *r, const char *speak)
{
	CLEANUP(freep) char *before = xstrdup(s->secret);
	const size_t len = strcspn(before, "\n");
	const struct core_author author = http_author_by_secret(r);
	CORE_ACT_AS(node_core(s->node), &author);

	server_read_secret(s);
	if (speak != NULL && strcmp(before, s->secret) != 0) {
		const bool switches = strlen(speak) != len || memcmp(before, speak, len) != 0;

		core_report_act(node_core(s->node), "secret.rotated", "step",
			switches                          ? "switch"
			: strchr(s->secret, '\n') != NULL ? "introduce"
							  : "retire");
	}
}

void server_rotate(struct server *s, struct http_request *r)
{
	const cJSON *root = http_post_object(r);
	cJSON *answer;
	char err[512];
	int status;

	if (root == NULL) {
		return;
	}
	status = take_step(s, root, err, sizeof err);
	if (status != 200) {
		http_answer_error(r, status,
			status == 500   ? "EIO"
			: status == 403 ? "EROFS"
					: "EINVAL",
			err);
		return;
	}
	use_secret(s, r, text_of(root, "speak"));
	answer = cJSON_CreateObject();
	(void)cJSON_AddBoolToObject(answer, "done", !peers_are_renewing(s->peers));
	http_answer_json(r, 200, answer);
}
