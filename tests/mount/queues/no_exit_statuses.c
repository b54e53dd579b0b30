/*
 * no_exit_statuses.c - runs a command for which the kernel has neither the process events connector
 * nor PIDFD_GET_INFO, and also lacks kcmp(2).
 */
#include <errno.h>
#include <linux/filter.h>
#include <linux/netlink.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "include/coordfs/util.h"

#define GET_INFO 0xff0b /* the type and number of the ioctl, without its size */
#define LOW_HALF (__BYTE_ORDER__ == __ORDER_BIG_ENDIAN__ ? 4 : 0)
#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define LOAD_ARGUMENT(i)                                                                           \
	BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[i]) + LOW_HALF)
#define JUMP_IF(value, equal, other) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, equal, other)

int main(int argc, char **argv)
{
	struct sock_filter code[] = {
		LOAD(nr),
		JUMP_IF(SYS_kcmp, 7, 0),
		JUMP_IF(SYS_socket, 0, 2),
		LOAD_ARGUMENT(2),
		JUMP_IF(NETLINK_CONNECTOR, 4, 5),
		JUMP_IF(SYS_ioctl, 0, 4),
		LOAD_ARGUMENT(1),
		BPF_STMT(BPF_ALU | BPF_AND | BPF_K, 0xffff),
		JUMP_IF(GET_INFO, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOTTY),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	const struct sock_fprog program = {.len = ARRAY_SIZE(code), .filter = code};

	if (argc < 2 || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) < 0) {
		perror("usage, as root: no_exit_statuses COMMAND...");
		return 2;
	}
	(void)execvp(argv[1], argv + 1);
	perror(argv[1]);
	return 127;
}
