/*
 * crash_log.c - the handler of the signals of a crash: see crash_log.h.
 *
 * The heap may be damaged, and the thread may hold any lock. So the handler uses neither malloc(3)
 * nor stdio, and crash_log_open() prepares all that needs them. backtrace(3) needs them only in its
 * first call, which loads the unwinder. backtrace_symbols_fd(3) would take the loader's lock.
 */
#include "common/crash_log.h"

#include <execinfo.h>
#include <link.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <time.h>
#include <ucontext.h>
#include <unistd.h>

#include "include/coordfs/util.h"

#define FRAMES_MAX 64  /* arbitrary */
#define OBJECTS_MAX 64 /* arbitrary: coordd starts with about 25 */
#define BUILD_ID_BYTES_MAX 32
/* The successor can take over only when this process has ended. */
#define HANDLER_MAX_S 1

static const struct {
	int number;
	const char *name;
} signals[] = {{SIGSEGV, "SIGSEGV"}, {SIGBUS, "SIGBUS"}, {SIGABRT, "SIGABRT"}, {SIGFPE, "SIGFPE"},
	{SIGILL, "SIGILL"}};

/* The program, or a library that was loaded at the start. */
struct object {
	uintptr_t base, start, end;
	char name[40];
};

static struct {
	char prefix[32];
	char version[96];
	char build_id[2 * BUILD_ID_BYTES_MAX + 1];
	struct object objects[OBJECTS_MAX];
	size_t n_objects;
	bool can_unwind;
} known;

/* The process that is logging its crash. A child of vfork(2) shares this variable. */
static atomic_int crashed_pid;
static atomic_int crashed_by;

/* --- in the handler --------------------------------------------------------------------------- */

struct line {
	char text[320];
	size_t len;
};

static void add_text(struct line *l, const char *text)
{
	while (*text != '\0' && l->len < sizeof l->text - 1) {
		l->text[l->len++] = *text++;
	}
}

static void add_number(struct line *l, uintmax_t number, unsigned base)
{
	char digits[24] = "";
	size_t at = sizeof digits - 1;

	do {
		digits[--at] = "0123456789abcdef"[number % base];
		number /= base;
	} while (number != 0);
	add_text(l, digits + at);
}

static void write_line(struct line *l)
{
	ssize_t written;

	l->text[l->len++] = '\n';
	written = write(STDERR_FILENO, l->text, l->len);
	(void)written; /* there is no other place for the line */
}

static void log_signal(const siginfo_t *info)
{
	struct line l = {0};

	add_text(&l, known.prefix);
	add_text(&l, "crash: ");
	for (size_t i = 0; i < ARRAY_SIZE(signals); i++) {
		if (signals[i].number == info->si_signo) {
			add_text(&l, signals[i].name);
		}
	}
	if (info->si_code > 0) {
		add_text(&l, ", address 0x");
		add_number(&l, (uintptr_t)info->si_addr, 16);
	} else if (info->si_pid != getpid()) {
		add_text(&l, ", sent by process ");
		add_number(&l, (uintmax_t)info->si_pid, 10);
	}
	add_text(&l, ", Unix time ");
	add_number(&l, (uintmax_t)time(NULL), 10);
	add_text(&l, ", ");
	add_text(&l, known.version);
	add_text(&l, ", build id ");
	add_text(&l, known.build_id);
	write_line(&l);
}

static void log_frame(unsigned number, uintptr_t address)
{
	struct line l = {0};

	add_text(&l, known.prefix);
	add_text(&l, "frame ");
	add_number(&l, number, 10);
	add_text(&l, ": ");
	for (const struct object *o = known.objects; o < known.objects + known.n_objects; o++) {
		if (address >= o->start && address < o->end) {
			add_text(&l, o->name);
			add_text(&l, "+");
			address -= o->base;
			break;
		}
	}
	add_text(&l, "0x");
	add_number(&l, address, 16);
	write_line(&l);
}

/* 0: it is not known on this kind of processor. */
static uintptr_t interrupted_address(const ucontext_t *context)
{
#if defined(__x86_64__)
	return (uintptr_t)context->uc_mcontext.gregs[REG_RIP];
#elif defined(__aarch64__)
	return (uintptr_t)context->uc_mcontext.pc;
#else
	return 0;
#endif
}

/* The first frame is logged before the unwinder runs, which a damaged stack can crash. */
static void log_frames(uintptr_t interrupted)
{
	void *frames[FRAMES_MAX];
	int n, first = 0;

	log_frame(0, interrupted);
	n = known.can_unwind ? backtrace(frames, FRAMES_MAX) : 0;
	for (int i = 0; i < n && first == 0; i++) { /* skip the frames of this handler */
		if ((uintptr_t)frames[i] == interrupted) {
			first = i + 1;
		}
	}
	for (int i = first; i < n; i++) {
		/* A return address may belong to the next line, or to the next function. */
		log_frame((unsigned)(i - first + 1), (uintptr_t)frames[i] - 1);
	}
}

static void unblock(int signo)
{
	sigset_t set;

	(void)sigemptyset(&set); /* these cannot fail */
	(void)sigaddset(&set, signo);
	(void)pthread_sigmask(SIG_UNBLOCK, &set, NULL);
}

static void on_overtime(int signo)
{
	(void)signal(crashed_by, SIG_DFL); /* these cannot fail */
	unblock(crashed_by);
	(void)raise(crashed_by);
	_exit(128 + crashed_by); /* the first process of a container ignores the signal */
}

static void on_crash(int signo, siginfo_t *info, void *context)
{
	while (atomic_exchange(&crashed_pid, getpid()) == getpid()) {
		(void)pause(); /* the thread that has crashed first ends the process */
	}
	crashed_by = signo;
	(void)signal(SIGALRM, on_overtime); /* these cannot fail */
	unblock(SIGALRM);
	(void)alarm(HANDLER_MAX_S);
	log_signal(info);
	log_frames(interrupted_address(context));
	if (getpid() == 1) {
		_exit(128 + signo); /* the first process of a container ignores the signal */
	}
	/* The signal is blocked until the handler returns. So the core dump has the registers of
	 * the crash, and unless raise(3) must do, its address. */
	(void)signal(signo, SIG_DFL);
	if (syscall(SYS_rt_tgsigqueueinfo, getpid(), gettid(), signo, info) < 0) {
		(void)raise(signo);
	}
}

/* --- before a crash --------------------------------------------------------------------------- */

static size_t padded(size_t bytes, size_t alignment)
{
	return (bytes + alignment - 1) / alignment * alignment;
}

static void find_build_id(const unsigned char *notes, size_t size, size_t alignment)
{
	for (size_t at = 0; at + sizeof(ElfW(Nhdr)) <= size;) {
		const ElfW(Nhdr) *note = (const void *)(notes + at);
		const size_t id = padded(at + sizeof *note + note->n_namesz, alignment);

		if (note->n_type == NT_GNU_BUILD_ID && note->n_descsz <= BUILD_ID_BYTES_MAX) {
			for (size_t i = 0; i < note->n_descsz; i++) {
				(void)snprintf(known.build_id + 2 * i, 3, "%02x", notes[id + i]);
			}
			return;
		}
		at = padded(id + note->n_descsz, alignment);
	}
}

/* For dl_iterate_phdr(3), which begins with the program. */
static int note_object(struct dl_phdr_info *info, size_t size, void *arg)
{
	const bool is_program = known.n_objects == 0;
	struct object *o = &known.objects[known.n_objects++];

	*o = (struct object){.base = info->dlpi_addr, .start = UINTPTR_MAX};
	(void)snprintf(
		o->name, sizeof o->name, "%s", is_program ? "coordd" : basename(info->dlpi_name));
	for (size_t i = 0; i < info->dlpi_phnum; i++) {
		const ElfW(Phdr) *segment = &info->dlpi_phdr[i];
		const uintptr_t start = o->base + segment->p_vaddr;

		if (segment->p_type == PT_LOAD) {
			o->start = MIN(o->start, start);
			o->end = MAX(o->end, start + segment->p_memsz);
		} else if (segment->p_type == PT_NOTE && is_program) {
			find_build_id((const unsigned char *)start, segment->p_memsz,
				MAX(segment->p_align, 4));
		}
	}
	return known.n_objects == OBJECTS_MAX;
}

void crash_log_enter_thread(struct crash_stack *stack)
{
	stack_t now;

	/* A sanitizer has its own stack. Without any, only an overflow is not logged. */
	if (sigaltstack(NULL, &now) == 0 && (now.ss_flags & SS_DISABLE) != 0) {
		(void)sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof *stack}, NULL);
	}
	for (size_t i = 0; i < ARRAY_SIZE(signals); i++) {
		unblock(signals[i].number);
	}
}

void crash_log_leave_thread(struct crash_stack *stack)
{
	stack_t now;

	if (sigaltstack(NULL, &now) == 0 && now.ss_sp == stack) {
		(void)sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL); /* it is not in use */
	}
}

void crash_log_open(const char *prefix, const char *version)
{
	static struct crash_stack stack;
	struct sigaction action = {.sa_sigaction = on_crash, .sa_flags = SA_SIGINFO | SA_ONSTACK};
	struct sigaction before;
	void *frame;

	(void)snprintf(known.prefix, sizeof known.prefix, "%s", prefix);
	(void)snprintf(known.version, sizeof known.version, "%s", version);
	(void)snprintf(known.build_id, sizeof known.build_id, "none");
	known.can_unwind = backtrace(&frame, 1) > 0;
	(void)dl_iterate_phdr(note_object, NULL);
	crash_log_enter_thread(&stack);
	(void)sigfillset(&action.sa_mask); /* none of these can fail */
	for (size_t i = 0; i < ARRAY_SIZE(signals); i++) {
		if (sigaction(signals[i].number, NULL, &before) == 0 &&
			before.sa_handler == SIG_DFL) {
			(void)sigaction(signals[i].number, &action, NULL);
		}
	}
}
