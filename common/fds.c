/*
 * fds.c - passes descriptors by SCM_RIGHTS: see unix(7).
 */
#include "common/fds.h"

#include <sys/socket.h>

#include "include/coordfs/util.h"

union control {
	struct cmsghdr header;
	char bytes[CMSG_SPACE(FDS_MAX * sizeof(int))];
};

bool fds_send(int link, struct iovec data, const int *fds, size_t n)
{
	union control control = {.bytes = {0}};
	const struct msghdr message = {.msg_iov = &data,
		.msg_iovlen = 1,
		.msg_control = &control,
		.msg_controllen = n == 0 ? 0 : CMSG_SPACE(n * sizeof(int))};

	ASSERT(n <= FDS_MAX);
	control.header.cmsg_len = CMSG_LEN(n * sizeof(int));
	control.header.cmsg_level = SOL_SOCKET;
	control.header.cmsg_type = SCM_RIGHTS;
	memcpy(CMSG_DATA(&control.header), fds, n * sizeof(int));
	return sendmsg(link, &message, MSG_DONTWAIT | MSG_NOSIGNAL) > 0;
}

ssize_t fds_receive(int link, struct iovec data, int flags, int *ret_fds, size_t n)
{
	union control control = {.header.cmsg_len = CMSG_LEN(0)};
	struct msghdr message = {.msg_iov = &data,
		.msg_iovlen = 1,
		.msg_control = &control,
		.msg_controllen = CMSG_LEN(n * sizeof(int))};
	ssize_t len;

	ASSERT(n <= FDS_MAX);
	len = recvmsg(link, &message, flags | MSG_CMSG_CLOEXEC);
	memset(ret_fds, -1, n * sizeof(int));
	memcpy(ret_fds, CMSG_DATA(&control.header), control.header.cmsg_len - CMSG_LEN(0));
	return len;
}
