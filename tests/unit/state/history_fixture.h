/*
 * history_fixture.h - commands on histories, and questions about them, for the tests of core/state.
 */
#ifndef TESTS_HISTORY_FIXTURE_H
#define TESTS_HISTORY_FIXTURE_H

#include "core/state/history/history.h"
#include "tests/unit/state/value_state_fixture.h"

static inline void apply_history(
	struct state_fixture *f, Wire__Command *cmd, Wire__Command__OpCase op)
{
	cmd->format = WIRE_FORMAT_HISTORY;
	cmd->op_case = op;
	apply(f, cmd);
}

static inline void keep_with(struct state_fixture *f, const char *dir, Wire__HistorySet op)
{
	Wire__Command cmd = command_of(f, 1);

	op.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&wire__history_set__descriptor);
	op.dir = bytes_of(dir);
	cmd.history_set = &op;
	apply_history(f, &cmd, WIRE__COMMAND__OP_HISTORY_SET);
}

/* As root, with these fields of HistorySet. */
#define KEEP(f, dir, ...) keep_with((f), (dir), (Wire__HistorySet){.privileged = true, __VA_ARGS__})

static inline void forget_as(struct state_fixture *f, const char *path, uint32_t uid)
{
	Wire__Command cmd = command_of(f, 1);
	Wire__HistoryErase op = WIRE__HISTORY_ERASE__INIT;

	op.path = bytes_of(path);
	op.uid = uid;
	op.privileged = uid == 0;
	cmd.history_erase = &op;
	apply_history(f, &cmd, WIRE__COMMAND__OP_HISTORY_ERASE);
}

static inline void seal(struct state_fixture *f)
{
	Wire__Command cmd = command_of(f, 1);
	Wire__HistorySeal op = WIRE__HISTORY_SEAL__INIT;

	cmd.history_seal = &op;
	apply_history(f, &cmd, WIRE__COMMAND__OP_HISTORY_SEAL);
}

static inline const struct history *history_at(struct state_fixture *f, const char *dir)
{
	return state_history(f->state, (struct core_name){dir, strlen(dir)});
}

#endif
