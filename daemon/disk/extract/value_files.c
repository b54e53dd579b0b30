/*
 * value_files.c - writes the tree of values to DIR/cache/.
 *
 * The tree may be deeper than a path, the stack or the limit for open files allow. So the walk has
 * one open directory, and leaves it by "..". For the same reason a value with several names is
 * first written to DIR/NUMBER, from where each name is linked.
 */
#include "daemon/disk/extract/value_files.h"

#include <inttypes.h>
#include <sys/xattr.h>

#include "common/files.h"
#include "common/format.h"
#include "include/coordfs/quantity.h"
#include "core/state/values/data.h"
#include "core/state/values/value.h"

struct file_name {
	char text[CORE_NAME_MAX + 1];
};

static struct file_name name_of(const struct value *v)
{
	struct file_name name = {""};

	memcpy(name.text, value_name(v).bytes, value_name(v).len);
	return name;
}

static struct file_name number_of(const struct value *v)
{
	struct file_name name;

	(void)snprintf(name.text, sizeof name.text, "%" PRIu64, v->file);
	return name;
}

/* The caller frees the path. */
static char *path_of(const struct value *entry)
{
	size_t len = strlen("cache");
	char *path;

	for (const struct value *v = entry; v->dir != NULL; v = v->dir) {
		len += 1 + value_name(v).len;
	}
	path = xcalloc(1, len + 1);
	memcpy(path, "cache", sizeof "cache");
	for (const struct value *v = entry; v->dir != NULL; v = v->dir) {
		len -= value_name(v).len;
		memcpy(path + len, value_name(v).bytes, value_name(v).len);
		path[--len] = '/';
	}
	return path;
}

/* Reports `rc` if it is an error. */
static bool succeeded(struct extraction *x, const struct value *entry, int rc)
{
	if (rc < 0) {
		CLEANUP(freep) char *path = path_of(entry);

		output_failed(x, path, rc);
	}
	return rc >= 0;
}

static struct output_attr attr_of(const struct value *v)
{
	return (struct output_attr){v->mode, v->uid, v->gid, v->mtime_ns};
}

/* --- one value ------------------------------------------------------------------------------- */

/* cp -a copies this attribute. Without it, the value would come back for ever. */
static void set_ttl(struct extraction *x, FILE *f, uint64_t ttl_ms)
{
	const struct quantity_text ttl = quantity_print_plain(QUANTITY_SECONDS, ttl_ms);

	if (fsetxattr(fileno(f), "user.coordfs.ttl", ttl.text, strlen(ttl.text), 0) < 0) {
		x->totals.without_ttl++;
	}
}

static int write_file(struct extraction *x, int dir, const char *name, const struct value *v)
{
	char piece[16 * CORE_DATA_PIECE];
	FILE *f = NULL;
	int rc = output_create(dir, name, &f);

	if (rc < 0) {
		return rc;
	}
	for (uint64_t at = 0; at < core_data_size(v->data) && rc == 0; at += sizeof piece) {
		rc = output_write(f, piece, core_data_read(v->data, at, piece, sizeof piece));
	}
	if (value_ttl_ms(v) != 0) {
		set_ttl(x, f, value_ttl_ms(v));
	}
	return output_close(dir, name, f, rc);
}

static int write_symlink(int dir, const char *name, const struct value *v)
{
	char target[PATH_MAX + 1]; /* the kernel refuses a target that fills this */

	target[core_data_read(v->data, 0, target, PATH_MAX)] = '\0';
	return symlinkat(target, dir, name) < 0 ? -errno : 0;
}

static int write_value(struct extraction *x, int dir, const char *name, const struct value *v)
{
	const int rc = v->symlink ? write_symlink(dir, name, v) : write_file(x, dir, name, v);

	return rc < 0 ? rc : output_set_attr(x, dir, name, attr_of(v));
}

static int link_value(struct extraction *x, int dir, const char *name, const struct value *v)
{
	const struct file_name number = number_of(v);
	const int rc = write_value(x, x->top, number.text, v);

	if (rc < 0 && rc != -EEXIST) {
		return rc;
	}
	return linkat(x->top, number.text, dir, name, 0) < 0 ? -errno : 0;
}

static void write_entry(struct extraction *x, int dir, const struct value *entry)
{
	const struct value *v = state_value_named(x->state, entry->dir->file, value_name(entry));
	const struct file_name name = name_of(entry);

	if (v->data->n_away > 0) {
		CLEANUP(freep) char *path = path_of(entry);

		x->note(path, "the value is in Redis");
		x->totals.in_redis++;
	} else if (v->rare->n_further > 0) {
		x->totals.values += succeeded(x, entry, link_value(x, dir, name.text, v));
	} else {
		x->totals.values += succeeded(x, entry, write_value(x, dir, name.text, v));
	}
}

/* --- the tree -------------------------------------------------------------------------------- */

struct walk {
	const struct value *dir; /* borrowed */
	int fd;                  /* of `dir`; owned */
	uint64_t place;          /* of the last entry of `dir` that was visited */
};

static void enter(struct extraction *x, struct walk *w, const struct value *dir)
{
	const int fd = output_mkdir(w->fd, name_of(dir).text);

	if (succeeded(x, dir, fd)) {
		close_if_open(w->fd);
		*w = (struct walk){dir, fd, 0};
	}
}

/* A directory gets its attributes last: its mode may forbid writes, and these change its time. */
static void leave(struct extraction *x, struct walk *w)
{
	const struct value *dir = w->dir;
	const int fd = openat(w->fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const int rc = fd < 0 ? -errno : output_set_attr(x, fd, name_of(dir).text, attr_of(dir));

	if (!succeeded(x, dir, rc) && fd < 0) {
		x->stopped = true;
	}
	close_if_open(w->fd);
	*w = (struct walk){dir->dir, fd, dir->place};
}

static void remove_numbers(const struct extraction *x)
{
	for (const struct value *v = state_values(x->state); v != NULL; v = v->next) {
		if (v->rare->n_further > 0) {
			(void)unlinkat(x->top, number_of(v).text, 0); /* it may be missing */
		}
	}
}

void value_files_write(struct extraction *x, int cache_dir)
{
	struct walk w = {state_values(x->state), fcntl(cache_dir, F_DUPFD_CLOEXEC, 0), 0};

	while (!x->stopped) {
		const struct value *entry = state_value_after(x->state, w.dir, w.place);

		if (entry == NULL && w.dir->dir == NULL) {
			break;
		}
		if (entry == NULL) {
			leave(x, &w);
			continue;
		}
		w.place = entry->place;
		if (entry->directory) {
			enter(x, &w, entry);
		} else {
			write_entry(x, w.fd, entry);
		}
	}
	close_if_open(w.fd);
	remove_numbers(x);
}
