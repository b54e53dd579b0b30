#!/usr/bin/env bash
# large_requests.sh - calls that fill the kernel's largest request, which has 256 pages. With pages of 16 KiB that is 4 MiB:
# tests/kernel/arm64.sh runs this test there.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 3 --ttl $((5 * SLOW))s

# Only with so much read-ahead do mappings and sendfile(2) make the largest requests. The setting ends with the mount.
if [ "$(id -u)" = 0 ]; then
	echo 32768 2>/dev/null >"/sys/class/bdi/$(mountpoint -d "$(mnt 2)")/read_ahead_kb" || true # a container may not
fi

# in_python FOLDER/NAME: runs the script on stdin. `data` is more than two requests of lines, which one write(2) or as few as
# possible have written on node 1. `there` is the file on node 2.
in_python() {
	timeout $((60 * SLOW)) python3 -c 'import mmap, os, sys
data = b"".join(b"%07d" % i * 1000 + b"\n" for i in range(600 * mmap.PAGESIZE // 7001))
here, there, scratch = sys.argv[1:]
with open(here, "wb") as f:
    f.write(data)
exec(sys.stdin.read())' "$(mnt 1)/$1" "$(mnt 2)/$1" "$work/scratch"
}

one_read_gives_a_whole_value() {
	in_python cache/read <<-'PYTHON'
		fd = os.open(there, os.O_RDONLY)
		for offset in 0, 1, mmap.PAGESIZE - 1:
		    assert os.pread(fd, len(data), offset) == data[offset:], offset
	PYTHON
}

a_mapping_shows_a_whole_value() {
	in_python cache/mapped <<-'PYTHON'
		with open(there, "rb") as f, mmap.mmap(f.fileno(), 0, mmap.MAP_PRIVATE, mmap.PROT_READ) as mapping:
		    assert mapping[:] == data
	PYTHON
}

sendfile_copies_a_whole_value() {
	in_python cache/sent <<-'PYTHON'
		with open(there, "rb") as source, open(scratch, "w+b") as copy:
		    while os.sendfile(copy.fileno(), source.fileno(), None, len(data)) > 0:
		        pass
		    assert os.pread(copy.fileno(), len(data) + 1, 0) == data
	PYTHON
}

a_queue_gives_back_all_lines() {
	in_python queues/lines <<-'PYTHON'
		for view in "@peek", "@batch@drain":
		    with open(there + view, "rb", buffering=0) as f:
		        assert b"".join(iter(lambda: f.read(len(data)), b"")) == data, view
	PYTHON
}

# Runs the function of async_calls.py that has the name of the case.
by_aio() {
	local status=0

	timeout $((60 * SLOW)) python3 -B "$SOURCE/tests/mount/cache/async_calls.py" "$(mnt 1)" "$(mnt 2)" "${FUNCNAME[1]}" || status=$?
	[ "$status" != 77 ] || skip "the kernel refuses Linux AIO"
	return "$status"
}

# Checks V4.
a_failed_asynchronous_write_keeps_what_others_have_appended() {
	[ "$(id -u)" = 0 ] || skip "only root can always read the system call of another process"
	by_aio
}

ftruncate_works_after_a_failed_write() { by_aio; }

# Checks J1.
a_large_asynchronous_read_takes_one_job() { by_aio; }

a_large_asynchronous_write_pushes_only_whole_jobs() { by_aio; }

no_piece_of_too_large_a_packet_is_pushed() { by_aio; }

run_cases one_read_gives_a_whole_value a_mapping_shows_a_whole_value sendfile_copies_a_whole_value a_queue_gives_back_all_lines \
	a_failed_asynchronous_write_keeps_what_others_have_appended \
	ftruncate_works_after_a_failed_write \
	a_large_asynchronous_read_takes_one_job \
	a_large_asynchronous_write_pushes_only_whole_jobs \
	no_piece_of_too_large_a_packet_is_pushed
