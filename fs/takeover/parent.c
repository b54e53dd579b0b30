/*
 * parent.c - sends and receives the messages from coordd to its supervisor: see parent.h.
 */
#include "fs/takeover/parent.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "common/fds.h"
#include "include/coordfs/util.h"

int parent_fd(void)
{
	const char *text = getenv(PARENT_ENVIRONMENT);

	return text == NULL ? -1 : atoi(text);
}

bool parent_send(const struct parent_message *m)
{
	const int fds[] = {m->fds.mount, m->fds.journal, m->listener};
	const size_t n = m->kind != PARENT_GUARD ? 0 : ARRAY_SIZE(fds) - (m->listener < 0);
	uint32_t words[] = {m->kind, m->generation};

	return parent_fd() >= 0 &&
	       fds_send(parent_fd(), (struct iovec){words, sizeof(words)}, fds, n);
}

void parent_report(enum parent_kind kind)
{
	(void)parent_send(&(struct parent_message){.kind = kind}); /* coordd also runs alone */
}

int parent_receive(int fd, struct parent_message *ret_message)
{
	int fds[3];
	uint32_t words[2] = {0};
	ssize_t n = fds_receive(
		fd, (struct iovec){words, sizeof(words)}, MSG_DONTWAIT, fds, ARRAY_SIZE(fds));

	if (n <= 0) {
		return n < 0 && errno == EAGAIN ? -EAGAIN : -EPIPE;
	}
	*ret_message = (struct parent_message){words[0], words[1], {fds[0], fds[1]}, fds[2]};
	return 0;
}
