/*
 * kept.c - see kept.h.
 *
 * The process may be killed between any two stores, so a slot is marked as used only after it was
 * filled, and as unused before it is refilled. The space is allocated at the start: a store to a
 * mapped page without disk space would raise SIGBUS.
 */
#include "core/daemon/io/kept.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "coordfs/util.h"

#define MAGIC "coordfs holders"
#define BOOT_ID_PATH "/proc/sys/kernel/random/boot_id"

struct slot {
	uint32_t used;
	struct kept_holder holder;
};

struct header {
	char magic[sizeof MAGIC];
	char boot_id[KEPT_BOOT_ID_LEN];
	uint32_t bytes; /* file size: a file of another layout is ignored */
};

struct file {
	struct header header;
	uint32_t lost;
	uint64_t untold[CREATES_MAX];
	struct slot slots[KEPT_HOLDERS_MAX];
};

struct kept {
	struct file *file; /* mapped */
	bool is_new;
};

void kept_boot_id(char id[KEPT_BOOT_ID_LEN])
{
	int fd = open(BOOT_ID_PATH, O_RDONLY | O_CLOEXEC);

	memset(id, 0, KEPT_BOOT_ID_LEN);
	if (fd >= 0) {
		if (read(fd, id, KEPT_BOOT_ID_LEN) != KEPT_BOOT_ID_LEN) {
			memset(id, 0, KEPT_BOOT_ID_LEN);
		}
		(void)close(fd); /* only read from */
	}
}

static void mark(struct slot *s, uint32_t used)
{
	__atomic_store_n(&s->used, used, __ATOMIC_RELEASE);
}

static void fill(struct slot *s, const struct kept_holder *holder)
{
	mark(s, 0);
	__atomic_signal_fence(__ATOMIC_SEQ_CST);
	s->holder = *holder;
	mark(s, 1);
}

void kept_put(struct kept *k, uint32_t slot, const struct kept_holder *holder)
{
	ASSERT(slot < KEPT_HOLDERS_MAX);
	if (holder == NULL) {
		mark(&k->file->slots[slot], 0);
	} else {
		fill(&k->file->slots[slot], holder);
	}
}

/* Clear the file unless its header matches this program and this boot. Returns whether it was
 * cleared. */
static bool claim_file(struct file *f)
{
	struct header now;

	memset(&now, 0, sizeof now);
	memcpy(now.magic, MAGIC, sizeof MAGIC);
	now.bytes = sizeof *f;
	kept_boot_id(now.boot_id);
	if (memcmp(&f->header, &now, sizeof now) == 0) {
		return false;
	}
	memset(f->slots, 0, sizeof f->slots);
	memset(f->untold, 0, sizeof f->untold);
	f->lost = 0;
	f->header = now;
	return true;
}

static size_t move_to_front(struct file *f)
{
	size_t n = 0;

	for (size_t i = 0; i < KEPT_HOLDERS_MAX; i++) {
		if (f->slots[i].used == 0) {
			continue;
		}
		if (i != n) {
			fill(&f->slots[n], &f->slots[i].holder);
			mark(&f->slots[i], 0);
		}
		n++;
	}
	return n;
}

int kept_map(const char *path, size_t bytes, void **ret_map)
{
	int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	void *p = MAP_FAILED;
	int rc = fd < 0 ? -errno : -posix_fallocate(fd, 0, (off_t)bytes);

	if (rc == 0) {
		p = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
		rc = p == MAP_FAILED ? -errno : 0;
	}
	if (fd >= 0) {
		(void)close(fd); /* the mapping keeps the file open */
	}
	*ret_map = rc == 0 ? p : NULL;
	return rc;
}

int kept_open(const char *dir, struct kept **ret_kept, struct kept_holder **ret_holders,
	size_t *ret_n, char *err, size_t err_size)
{
	struct kept_holder *holders;
	struct file *f;
	void *map;
	char path[4096];
	bool is_new;
	size_t n;
	int rc;

	(void)snprintf(path, sizeof path, "%s/holders", dir);
	rc = kept_map(path, sizeof *f, &map);
	if (rc < 0) {
		(void)snprintf(err, err_size, "%s: %s", path, strerror(-rc));
		return rc;
	}
	f = map;
	is_new = claim_file(f);
	n = move_to_front(f);
	holders = xcalloc(MAX(n, 1), sizeof *holders);
	for (size_t i = 0; i < n; i++) {
		holders[i] = f->slots[i].holder;
		/* The file may be damaged: make sure that the text ends. */
		holders[i].task.command[CORE_COMMAND_MAX - 1] = '\0';
		holders[i].opener.command[CORE_COMMAND_MAX - 1] = '\0';
	}
	*ret_kept = xcalloc(1, sizeof **ret_kept);
	(*ret_kept)->file = f;
	(*ret_kept)->is_new = is_new;
	*ret_holders = holders;
	*ret_n = n;
	return 0;
}

void kept_put_untold(struct kept *k, uint32_t slot, uint64_t seq)
{
	ASSERT(slot < CREATES_MAX);
	__atomic_store_n(&k->file->untold[slot], seq, __ATOMIC_RELEASE);
}

const uint64_t *kept_untold(const struct kept *k)
{
	return k->file->untold;
}

void kept_put_lost(struct kept *k, bool lost)
{
	__atomic_store_n(&k->file->lost, lost, __ATOMIC_RELEASE);
}

bool kept_lost(const struct kept *k)
{
	return k->file->lost != 0;
}

void kept_mark_lost(const char *dir)
{
	const uint32_t lost = true;
	char path[4096];
	int fd;

	(void)snprintf(path, sizeof path, "%s/holders", dir);
	fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd >= 0) {
		/* If this fails, the next process resumes the session. */
		(void)!pwrite(fd, &lost, sizeof lost, offsetof(struct file, lost));
		(void)close(fd); /* need not reach the disk */
	}
}

bool kept_is_new(const struct kept *k)
{
	return k->is_new;
}

void kept_close(struct kept *k)
{
	if (k != NULL) {
		(void)munmap(k->file, sizeof *k->file); /* cannot fail for a valid mapping */
		free(k);
	}
}
