/*
 * procfs.h - the only way to the files of other processes in /proc, which a linter checks.
 *
 * A program can hold a lock of the kernel while it waits for this mount, or for another file system
 * that hangs. If the loop or the guard waited for that lock, both could wait for ever. So each file
 * belongs to a class (decision 0071):
 *
 *   file                          can wait for                    is read by
 *   schedstat, children, uid_map, nothing                         any thread
 *     lists of processes, threads
 *   status, statm                 the last release of the memory  the inspector, or the loop for
 *                                 of a process that just ends     its caller or without inspector
 *   stat, syscall, wchan          the same, or an execve(2) that  the inspector, or the loop for
 *                                 closes files                    its caller
 *   all others, and kcmp(2)       the same, the mutex of an epoll the inspector
 *                                 set, or a last close
 *
 * The inspector is the process of timed_call.h. No function here allocates memory.
 */
#ifndef COORDFS_FS_PROC_PROCFS_H
#define COORDFS_FS_PROC_PROCFS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* --- for any thread --------------------------------------------------------------------------- */

/* The inspector does the work of these where it can wait, or if there is no free descriptor. */

/* Reads the beginning of /proc/ID/FILE as a string, and returns its length. -1: it cannot be read,
 * and proc_is_unknown() tells why. */
ssize_t proc_read(uint32_t id, const char *file, char *buf, size_t size);

#define PROC_STATUS_BYTES 4096u /* also for the masks of thousands of processors */

/* proc_read() of `status`, but the line "Groups:" is left empty: it can have hundreds of KiB. Use
 * this for all fields behind that line. */
ssize_t proc_read_status(uint32_t id, char buf[PROC_STATUS_BYTES]);
/* Has the last call of this thread failed for lack of time or resources? Otherwise the process has
 * ended, or /proc does not show it. */
bool proc_is_unknown(void);

#define PROC_ALL 0u /* as a pid: /proc itself */
#define PROC_LIST_MAX 256u

/* Zero-initialised but for `pid`. */
struct proc_list {
	uint32_t pid; /* its threads are listed; or PROC_ALL: all processes */
	int64_t cursor;
	size_t n;
	uint32_t ids[PROC_LIST_MAX];
};

/* Fills in the next ids. False: there are no more, or the list cannot be read. */
bool proc_list_next(struct proc_list *list);
/* 0: unknown. */
size_t proc_count_threads(uint32_t pid);
/* Does kcmp(2) work? */
bool proc_can_compare_opens(void);
/* Does /proc show the thread to this process? */
bool proc_shows(uint32_t tid);

/* Declares that `tid` waits for our answer until the next call, and that no execve(2) of its
 * process can close files before that. This thread then reads its files directly. 0: nobody. */
void proc_set_caller(uint32_t tid);
/* The same for a thread that closes a file, perhaps in an execve(2). */
void proc_set_closer(uint32_t tid);
/* Declares that `tid` exits. If it is the closer, it becomes the caller: an execve(2) of its
 * process waits for its end before it closes files. */
void proc_note_exit(uint32_t tid);
/* From now on, `*word` has the id at which this thread is looking, or 0. Accepts NULL. */
void proc_note_looks_in(uint32_t *word);

/* --- only within timed_call(), which they assert ---------------------------------------------- */

/* open(2) and readlink(2) of /proc/ID/FILE. */
int proc_open(uint32_t id, const char *file, int flags);
ssize_t proc_read_link(uint32_t id, const char *file, char *buf, size_t size);
/* Are the two descriptors known to be the same open file description? */
bool proc_is_same_open(uint32_t pid, int fd, uint32_t other_pid, int other_fd);

/* A directory whose entries are numbers. Zero-initialised but for `fd`. */
struct proc_dir {
	int fd;         /* borrowed */
	int64_t cursor; /* for lseek(2): behind the last entry */
	size_t at, len;
	_Alignas(8) char entries[4096];
};

/* Returns the name of the next entry, borrowed until the next call; NULL: there is none. */
const char *proc_dir_next(struct proc_dir *dir);

#endif
