/*
 * crash_log.h - writes a backtrace to standard error when the process crashes.
 *
 *     coordd: crash: SIGSEGV, address 0x8, Unix time 1798660000, 0.5.0 (260a36c8), build id 5f1c...
 *     coordd: frame 0: coordd+0x4d2f1
 *     coordd: frame 1: libuv.so.1+0x1f0e4
 *
 * An offset is what addr2line(1) takes. The process then ends by the same signal, within a second
 * even if standard error blocks, so its parent and its core dump show the original crash.
 */
#ifndef COORDFS_COMMON_CRASH_LOG_H
#define COORDFS_COMMON_CRASH_LOG_H

/* Call this once, before there are threads. Each line begins with `prefix`. Both texts are copied.
 * A signal that has a handler, such as a sanitizer's, keeps it. */
void crash_log_open(const char *prefix, const char *version);

/* The handler's stack, for when the thread's own has overflowed. */
struct crash_stack {
	char bytes[64 << 10]; /* the kernel needs up to 12 KiB, and the unwinder less */
};

/* Lets the calling thread log every kind of crash, also if it has blocked all signals. `stack` must
 * outlive the thread's work: make it a variable of the thread's first function, with
 * CLEANUP(crash_log_leave_thread). Not for a thread whose child processes share its memory. */
void crash_log_enter_thread(struct crash_stack *stack);
void crash_log_leave_thread(struct crash_stack *stack);

#endif
