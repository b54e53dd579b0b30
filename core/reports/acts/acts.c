/*
 * acts.c - see acts.h. describe() has the commands that are acts.
 */
#include "core/reports/acts/acts.h"

#include <xxhash.h>

#include "include/coordfs/queue.h"
#include "core/reports/keys.h"
#include "core/state/access.h"
#include "core/state/history/history.h"

/* A report while it is made, and what it points to. */
struct act {
	struct audit audit;
	struct audit_budget *budget; /* NULL: only operators can do it, and all are reported */
	struct access path;
	struct wire_buf text; /* owned */
};

/* A leader of 0.7.0 does not add the token of a client. */
static struct core_author author_of_command(const struct node *n)
{
	struct core_author a = state_author(n->state);

	if (a.token[0] == '\0') {
		memcpy(a.token, author_of_sender(n, a.node, NULL).token, sizeof a.token);
	}
	return a;
}

/* --- queues --------------------------------------------------------------------------------- */

static void of_queue(const struct node *n, uint64_t serial, const char *event,
	struct audit_budget *budget, struct act *a)
{
	const struct queue *q = state_queue_of_serial(n->state, serial);

	a->audit.event = event;
	a->audit.field = "queue";
	a->audit.name =
		q != NULL ? (struct core_name){q->name, q->name_len} : (struct core_name){"", 0};
	a->budget = budget;
}

static void describe_purge(
	const struct node *n, struct acts *all, const Wire__QueueMove *w, struct act *a)
{
	const char *only = w->purged->only_dead      ? "dead"
			   : w->purged->only_delayed ? "delayed"
						     : "pending";

	of_queue(n, w->queue, "queue.purged", &all->purges, a);
	a->audit.details[0] = (struct audit_detail){"messages", .number = w->purged->messages};
	a->audit.details[1] = (struct audit_detail){"only", .word = only};
}

/* The single removals of a purge name no author. */
static void describe_move(
	const struct node *n, struct acts *all, const struct applied_command *c, struct act *a)
{
	const Wire__QueueMove *w = c->command->queue_move;
	const uint64_t count = c->token % CORE_MOVE_DROPPED - c->token / CORE_MOVE_KEPT;

	if (c->command->author == NULL || count == 0) {
		return;
	}
	if (w->skip) {
		of_queue(n, w->queue, "queue.skipped", &all->skips, a);
	} else if (w->requeue) {
		of_queue(n, w->queue, "queue.requeued", &all->requeues, a);
	} else {
		of_queue(n, w->queue, "queue.messages_removed", &all->message_removals, a);
	}
	a->audit.details[0] = (struct audit_detail){"messages", .number = count};
}

static void describe_settings(
	const struct node *n, struct acts *all, const Wire__QueueSetAttr *w, struct act *a)
{
	struct core_queue_attr attr = {0};

	QUEUE_SETTINGS_COPY(&attr, w);
	for (const struct queue_setting *s = queue_settings; s < queue_settings + QUEUE_SETTINGS_N;
		s++) {
		if ((w->mask & s->bit) != 0) {
			wire_buf_print(&a->text, " %s=%s", s->name,
				quantity_print_plain(s->range.type, queue_setting_get(s, &attr))
					.text);
		}
	}
	if ((w->mask & CORE_QUEUE_SET_UID) != 0) {
		wire_buf_print(&a->text, " owner=%" PRIu32, w->uid);
	}
	if ((w->mask & CORE_QUEUE_SET_GID) != 0) {
		wire_buf_print(&a->text, " group=%" PRIu32, w->gid);
	}
	if ((w->mask & CORE_QUEUE_SET_MODE) != 0) {
		wire_buf_print(&a->text, " mode=%04" PRIo32, w->mode & CORE_MODE_MAX);
	}
	if (a->text.len > 0) {
		of_queue(n, w->queue, "queue.changed", &all->settings, a);
		a->audit.details[0] = (struct audit_detail){
			"settings", .text = {a->text.data + 1, a->text.len - 1}};
	}
}

static void describe_queue_removal(struct acts *all, const Wire__QueueRemove *w, struct act *a)
{
	a->audit.event = "queue.removed";
	a->audit.field = "queue";
	a->audit.name = (struct core_name){w->name.data, w->name.len};
	a->budget = &all->queue_removals;
}

/* A restore has many parts. Only the first one is reported, which alone has no key. */
static void describe_restore(const Wire__QueuePush *w, struct act *a)
{
	if (w->restore != NULL && w->once == NULL &&
		memchr(w->name.data, '@', w->name.len) == NULL) {
		a->audit.event = "queue.restored";
		a->audit.field = "queue";
		a->audit.name = (struct core_name){w->name.data, w->name.len};
	}
}

/* --- locks ---------------------------------------------------------------------------------- */

/* No "lock.forced" follows if the holder then ends its lease, or is one of several. */
static void describe_notice(struct acts *all, const Wire__LockBreak *w, struct act *a)
{
	if (w->name.len < 1 || w->name.len > CORE_NAME_MAX) {
		return; /* a notice succeeds with any name */
	}
	a->audit.event = "lock.break_announced";
	a->audit.field = "lock";
	a->audit.name = (struct core_name){w->name.data, w->name.len};
	a->audit.of_lock = true;
	a->budget = &all->breaks;
}

/* --- values and tokens ---------------------------------------------------------------------- */

static void describe_directory_removal(
	const struct node *n, struct acts *all, const Wire__ValueRemove *w, struct act *a)
{
	const struct value *dir = state_value(n->state, w->dir);

	(void)access_of_path(
		&a->path, VERB_WRITE, dir, (struct core_name){w->name.data, w->name.len});
	a->audit.event = "directory.removed";
	a->audit.field = "key";
	a->audit.name = (struct core_name){a->path.name, a->path.len};
	a->audit.is_private = !key_dir_is_public(dir);
	a->budget = &all->directory_removals;
}

/* Only the names at the top of cache/ are certainly public. */
static void of_history(
	ProtobufCBinaryData key, const char *event, struct audit_budget *budget, struct act *a)
{
	a->audit.event = event;
	a->audit.field = "key";
	a->audit.name = (struct core_name){key.data, key.len};
	a->audit.is_private = memchr(key.data, '/', key.len) != NULL;
	a->budget = budget;
}

static void describe_history_setting(
	const struct node *n, struct acts *all, const Wire__HistorySet *w, struct act *a)
{
	const struct history *h =
		state_history(n->state, (struct core_name){w->dir.data, w->dir.len});

	if (h == NULL) {
		of_history(w->dir, "history.ended", &all->history_ends, a);
		return;
	}
	of_history(w->dir, "history.set", &all->history_settings, a);
	a->audit.details[0] = (struct audit_detail){"keep_ms", .number = h->setting.keep_ms};
	a->audit.details[1] = (struct audit_detail){"max_bytes", .number = h->setting.max_bytes};
	a->audit.details[2] =
		(struct audit_detail){"max_entries", .number = h->setting.max_entries};
}

static void of_token(const char *name, const char *event, struct audit_detail detail, struct act *a)
{
	a->audit.event = event;
	a->audit.field = "name";
	a->audit.name = (struct core_name){name, strlen(name)};
	a->audit.details[0] = detail;
}

/* --- commands ------------------------------------------------------------------------------- */

/* Sets no event if the command is no act. No report may have a secret, or bytes of a value or job.
 */
static void describe(
	const struct node *n, struct acts *all, const struct applied_command *c, struct act *a)
{
	const Wire__Command *cmd = c->command;

	switch ((int)cmd->op_case) {
	case WIRE__COMMAND__OP_QUEUE_MOVE:
		if (cmd->queue_move->purged != NULL) {
			describe_purge(n, all, cmd->queue_move, a);
		} else {
			describe_move(n, all, c, a);
		}
		break;
	case WIRE__COMMAND__OP_QUEUE_PUSH:
		describe_restore(cmd->queue_push, a);
		break;
	case WIRE__COMMAND__OP_QUEUE_SET_ATTR:
		describe_settings(n, all, cmd->queue_set_attr, a);
		break;
	case WIRE__COMMAND__OP_QUEUE_REMOVE:
		describe_queue_removal(all, cmd->queue_remove, a);
		break;
	case WIRE__COMMAND__OP_LOCK_BREAK: /* news_forced() reports the break itself */
		if (cmd->lock_break->notice && cmd->author != NULL) {
			describe_notice(all, cmd->lock_break, a);
		}
		break;
	case WIRE__COMMAND__OP_VALUE_REMOVE:
		if (cmd->value_remove->directory) {
			describe_directory_removal(n, all, cmd->value_remove, a);
		}
		break;
	case WIRE__COMMAND__OP_HISTORY_SET:
		describe_history_setting(n, all, cmd->history_set, a);
		break;
	case WIRE__COMMAND__OP_HISTORY_ERASE:
		of_history(
			cmd->history_erase->path, "history.forgotten", &all->history_erasures, a);
		a->audit.details[0] = (struct audit_detail){"erased", .number = c->token};
		break;
	case WIRE__COMMAND__OP_TOKEN_ADD:
		of_token(cmd->token_add->name, "token.created",
			(struct audit_detail){
				"kind", .word = cmd->token_add->http ? "http" : "client"},
			a);
		break;
	case WIRE__COMMAND__OP_TOKEN_REVOKE:
		of_token(cmd->token_revoke->name, "token.revoked",
			(struct audit_detail){
				"which", .word = cmd->token_revoke->only_old ? "old" : "all"},
			a);
		break;
	case WIRE__COMMAND__OP_BACKUP_SAVED:
		a->audit.event = "backup.saved";
		break;
	default:
		break;
	}
}

/* Most commands are told apart here, before anything is set up for a report. */
static bool may_be_act(const Wire__Command *cmd)
{
	return cmd->op_case == WIRE__COMMAND__OP_TOKEN_ADD ||
	       cmd->op_case == WIRE__COMMAND__OP_TOKEN_REVOKE ||
	       cmd->op_case == WIRE__COMMAND__OP_BACKUP_SAVED || command_has_author(cmd);
}

/* Of a tree that a commit has removed, only the top is reported. */
static void report_removals(
	struct node *n, struct events *e, struct acts *all, const Wire__Command *cmd)
{
	for (size_t i = 0; i < cmd->value_commit->n_removals; i++) {
		const Wire__ValueRemove *w = cmd->value_commit->removals[i];

		if (w->directory && state_value(n->state, w->dir) != NULL) {
			struct act a = {
				.audit = {.unix_ms = cmd->unix_ms, .by = author_of_command(n)}};

			describe_directory_removal(n, all, w, &a);
			(void)audit_report(n, e, a.budget, &a.audit);
		}
	}
}

void acts_applied(
	struct node *n, struct events *e, struct acts *all, const struct applied_command *c)
{
	if (c->status == ST_OK && c->command->op_case == WIRE__COMMAND__OP_VALUE_COMMIT) {
		report_removals(n, e, all, c->command);
	}
	if (c->status == ST_OK && may_be_act(c->command)) {
		struct act a = {.audit.unix_ms = c->command->unix_ms};

		describe(n, all, c, &a);
		if (a.audit.event != NULL) {
			a.audit.by = author_of_command(n);
			(void)audit_report(n, e, a.budget, &a.audit);
		}
		wire_buf_fini(&a.text);
	}
}

/* --- forced releases ------------------------------------------------------------------------ */

void acts_note_notice(const struct node *n, struct acts *all, const struct applied_command *c)
{
	const Wire__Command *cmd = c->command;

	if (c->status == ST_OK && cmd->op_case == WIRE__COMMAND__OP_LOCK_BREAK &&
		cmd->lock_break->notice) {
		all->notices[all->n_notices++ % ACTS_NOTICES] = (struct act_notice){
			XXH3_64bits(cmd->lock_break->name.data, cmd->lock_break->name.len),
			cmd->lock_break->token, author_of_command(n)};
	}
}

/* After a notice, the holder lets go by a command of its own. If that names who has asked, a client
 * is believed only with a notice for the same grant. */
struct core_author acts_author_of_break(
	const struct node *n, const struct acts *all, struct core_name lock, uint64_t node)
{
	const Wire__Command *cmd = state_command(n->state);
	const uint64_t hash = XXH3_64bits(lock.bytes, lock.len);
	const Wire__LockBreak *w =
		cmd->op_case == WIRE__COMMAND__OP_LOCK_BREAK ? cmd->lock_break : NULL;
	struct core_author sender = author_of_command(n);

	if (w != NULL && w->node == 0) {
		return sender;
	}
	for (uint64_t age = 1; age <= MIN(all->n_notices, ACTS_NOTICES); age++) {
		const struct act_notice *notice =
			&all->notices[(all->n_notices - age) % ACTS_NOTICES];

		if (notice->lock == hash && notice->author.node == node &&
			(w == NULL || (w->token != 0 && w->token == notice->token))) {
			return notice->author;
		}
	}
	if (w != NULL && sender.node != node &&
		raft_config_find(node_members(n), sender.node) == NULL) {
		sender.passed_on = true;
		return sender;
	}
	return author_of_sender(n, node, NULL);
}

/* --- members -------------------------------------------------------------------------------- */

struct core_author acts_author_of_config(const struct node *n, uint64_t index)
{
	const struct raft_entry *e = raft_entry_at(n->raft, index);
	Wire__RaftConfig *w = e != NULL ? wire__raft_config__unpack(NULL, e->len, e->data) : NULL;
	struct core_author a = {0};

	if (w != NULL) {
		a = author_from_wire(w->author);
		wire__raft_config__free_unpacked(w, NULL);
	}
	return a;
}
