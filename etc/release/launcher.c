/*
 * launcher.c - bin/coordd and bin/coordctl of the archive: starts the program with the newer of
 * two glibcs, the system's or the archive's.
 *
 * The system's own libraries can come into the process: by LD_PRELOAD, as under stdbuf(1), by
 * /etc/ld.so.preload, and as modules of the name service. They need a glibc that is at least as new
 * as the system's, and the archive's libraries need one that is at least as new as the archive's.
 *
 * A program names its loader by an absolute path, but the archive runs from any directory. So this
 * static program does what the kernel does in execve(2): it maps the program and the loader, enters
 * both in the auxiliary vector, and jumps to the loader. The name of the process, its arguments,
 * its environment and /proc/self/exe all stay those of bin/PROGRAM.
 *
 * It uses no libc, which would leave its state in the process. archive.sh defines RUNTIME, the
 * directory of this release as seen from bin/, PROGRAM, SYSTEM_LOADER, and GLIBC_RPATH, with which
 * the program's RPATH begins.
 */
#include <asm/unistd.h>
#include <elf.h>
#include <fcntl.h>
#include <limits.h>
#include <stddef.h>
#include <sys/mman.h>
#include <unistd.h>

#define SEGMENTS_MAX 32 /* arbitrary: a program has a dozen */
#define NOT_RUN 127     /* the exit status of a loader that fails */

uintptr_t launch(uintptr_t *stack);

/* The loader gets the stack as the kernel has made it, and no function to call at exit. */
#if defined(__x86_64__)
__asm__(".text; .globl _start; _start: mov %rsp, %rdi; call launch; xor %edx, %edx; jmp *%rax");

static long call(long number, long a, long b, long c, long d, long e, long f)
{
	register long r10 __asm__("r10") = d, r8 __asm__("r8") = e, r9 __asm__("r9") = f;

	__asm__ volatile("syscall"
			 : "+a"(number)
			 : "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9)
			 : "rcx", "r11", "memory");
	return number;
}
#elif defined(__aarch64__)
__asm__(".text; .globl _start; _start: mov x0, sp; bl launch; mov x16, x0; mov x0, 0; br x16");

static long call(long number, long a, long b, long c, long d, long e, long f)
{
	register long x0 __asm__("x0") = a, x1 __asm__("x1") = b, x2 __asm__("x2") = c;
	register long x3 __asm__("x3") = d, x4 __asm__("x4") = e, x5 __asm__("x5") = f;
	register long x8 __asm__("x8") = number;

	__asm__ volatile("svc 0"
			 : "+r"(x0)
			 : "r"(x1), "r"(x2), "r"(x3), "r"(x4), "r"(x5), "r"(x8)
			 : "memory");
	return x0;
}
#else
#error "the archive is for x86-64 and arm64"
#endif

/* An ELF file in memory. */
struct mapped {
	uintptr_t base;
	uintptr_t entry;
	uintptr_t segments; /* the address of their table */
	size_t n_segments;
	Elf64_Dyn *dynamic;
};

static char *append(char *at, const char *text)
{
	while ((*at = *text++) != '\0') {
		at++;
	}
	return at;
}

static _Noreturn void die(const char *path, const char *text)
{
	char line[2 * PATH_MAX];
	const char *end = append(append(append(line, PROGRAM ": "), path), text);

	(void)call(__NR_write, 2, (long)line, end - line, 0, 0, 0); /* nothing else can be done */
	for (;;) {
		(void)call(__NR_exit_group, NOT_RUN, 0, 0, 0, 0, 0);
	}
}

static void read_at(const char *path, long fd, void *data, size_t size, size_t offset)
{
	if (call(__NR_pread64, fd, (long)data, (long)size, (long)offset, 0, 0) != (long)size) {
		die(path, " is damaged: unpack or install the archive again\n");
	}
}

/* Map zeros if `fd` is -1, and at any address if `at` is 0. */
static uintptr_t map(const char *path, uintptr_t at, size_t size, int prot, long fd, size_t offset)
{
	const int flags = MAP_PRIVATE | (at != 0 ? MAP_FIXED : 0) | (fd < 0 ? MAP_ANONYMOUS : 0);
	const long rc = call(__NR_mmap, (long)at, (long)size, prot, flags, fd, (long)offset);

	if (rc < 0) {
		die(path, " cannot be mapped: memory is short, or it is mounted with noexec\n");
	}
	return (uintptr_t)rc;
}

static void map_segment(const char *path, long fd, uintptr_t base, const Elf64_Phdr *s, size_t page)
{
	const int prot = ((s->p_flags & PF_R) != 0 ? PROT_READ : 0) |
			 ((s->p_flags & PF_W) != 0 ? PROT_WRITE : 0) |
			 ((s->p_flags & PF_X) != 0 ? PROT_EXEC : 0);
	const uintptr_t start = base + s->p_vaddr, end = start + s->p_memsz, lead = start % page;
	uintptr_t zeros = start + s->p_filesz;

	(void)map(path, start - lead, lead + s->p_filesz, prot, fd, s->p_offset - lead);
	if (zeros == end) {
		return;
	}
	for (; zeros % page != 0; zeros++) {
		*(volatile char *)zeros = 0; /* volatile: there is no memset() to call instead */
	}
	if (zeros < end) {
		(void)map(path, zeros, end - zeros, prot, -1, 0);
	}
}

/* Map a position-independent file. */
static struct mapped load(const char *path, size_t page)
{
	const long fd = call(__NR_openat, AT_FDCWD, (long)path, O_RDONLY, 0, 0, 0);
	Elf64_Phdr segments[SEGMENTS_MAX];
	Elf64_Ehdr head;
	struct mapped m = {0};
	size_t size = 0;

	if (fd < 0) {
		die(path, " cannot be opened: keep bin/ and lib/ together, or use install.sh\n");
	}
	read_at(path, fd, &head, sizeof head, 0);
	if (head.e_type != ET_DYN || head.e_phnum > SEGMENTS_MAX) {
		die(path, " is damaged: unpack or install the archive again\n");
	}
	m.n_segments = head.e_phnum;
	read_at(path, fd, segments, m.n_segments * sizeof *segments, head.e_phoff);
	for (const Elf64_Phdr *s = segments; s < segments + m.n_segments; s++) {
		if (s->p_type == PT_LOAD) {
			size = s->p_vaddr + s->p_memsz; /* they are sorted by address */
		}
	}
	m.base = map(path, 0, size, PROT_NONE, -1, 0);
	m.entry = m.base + head.e_entry;
	for (const Elf64_Phdr *s = segments; s < segments + m.n_segments; s++) {
		if (s->p_type == PT_LOAD) {
			map_segment(path, fd, m.base, s, page);
		} else if (s->p_type == PT_PHDR) {
			m.segments = m.base + s->p_vaddr;
		} else if (s->p_type == PT_DYNAMIC) {
			m.dynamic = (Elf64_Dyn *)(m.base + s->p_vaddr);
		}
	}
	(void)call(__NR_close, fd, 0, 0, 0, 0, 0); /* only read from */
	return m;
}

/* N, if the bytes before `end` begin with "release version 2.N", and else 0. */
static unsigned minor_version_at(const char *at, const char *end)
{
	unsigned minor = 0;

	for (const char *want = "release version 2."; *want != '\0'; want++, at++) {
		if (at == end || *at != *want) {
			return 0;
		}
	}
	for (; at < end && *at >= '0' && *at <= '9'; at++) {
		minor = 10 * minor + (unsigned)(*at - '0');
	}
	return minor;
}

/* N, if the system has the loader of glibc 2.N; 0 if it has none, or one before 2.33. The loader's
 * only record of its version is the text for --version, which is near the end of the file. */
static unsigned system_glibc_minor(void)
{
	const long fd = call(__NR_openat, AT_FDCWD, (long)SYSTEM_LOADER, O_RDONLY, 0, 0, 0);
	const long size = fd < 0 ? 0 : call(__NR_lseek, fd, 0, SEEK_END, 0, 0, 0);
	const long text = size <= 0 ? -1 : call(__NR_mmap, 0, size, PROT_READ, MAP_PRIVATE, fd, 0);
	unsigned minor = 0;

	if (text >= 0) {
		const char *const start = (const char *)text, *const end = start + size;

		for (const char *at = end; at > start && minor == 0;) {
			minor = minor_version_at(--at, end);
		}
		(void)call(__NR_munmap, text, size, 0, 0, 0, 0); /* cannot fail */
	}
	if (fd >= 0) {
		(void)call(__NR_close, fd, 0, 0, 0, 0, 0); /* only read from */
	}
	return minor;
}

/* Take the archive's glibc out of the program's RPATH: a loader works only with its own libc. */
static void hide_own_glibc(const struct mapped *program)
{
	for (Elf64_Dyn *entry = program->dynamic; entry->d_tag != DT_NULL; entry++) {
		if (entry->d_tag == DT_RPATH) {
			entry->d_un.d_val += sizeof GLIBC_RPATH - 1;
		}
	}
}

/* The value of an entry in the auxiliary vector. Linux passes all that are asked for here. */
static uintptr_t *aux(uintptr_t *stack, uintptr_t type)
{
	uintptr_t *at = stack + 1 + stack[0] + 1; /* behind argc, and argv with its NULL */

	while (*at++ != 0) { /* the environment */
	}
	while (at[0] != type) {
		at += 2;
	}
	return &at[1];
}

/* Called by _start. Returns the entry point of the loader. */
uintptr_t launch(uintptr_t *stack)
{
	const size_t page = *aux(stack, AT_PAGESZ);
	char path[PATH_MAX + sizeof RUNTIME "/glibc/ld.so" PROGRAM];
	long len =
		call(__NR_readlinkat, AT_FDCWD, (long)"/proc/self/exe", (long)path, PATH_MAX, 0, 0);
	struct mapped program, loader;

	/* A hard link in another directory would run other code with these rights. */
	if (*aux(stack, AT_SECURE) != 0) {
		die("", "the archive's programs take neither setuid nor file capabilities\n");
	}
	if (len <= 0) {
		die("", "cannot read /proc/self/exe: mount /proc\n");
	}
	/* After an upgrade the name ends with " (deleted)", and the directory is still right. */
	while (len > 0 && path[len - 1] != '/') {
		len--;
	}
	(void)append(path + len, RUNTIME "/" PROGRAM);
	program = load(path, page);
	/* This file is compiled with the headers of the archive's glibc. */
	if (system_glibc_minor() >= __GLIBC_MINOR__) {
		hide_own_glibc(&program);
		loader = load(SYSTEM_LOADER, page);
	} else {
		(void)append(path + len, RUNTIME "/glibc/ld.so");
		loader = load(path, page);
	}
	*aux(stack, AT_PHDR) = program.segments;
	*aux(stack, AT_PHNUM) = program.n_segments;
	*aux(stack, AT_ENTRY) = program.entry;
	*aux(stack, AT_BASE) = loader.base;
	return loader.entry;
}
