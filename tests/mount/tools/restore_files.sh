#!/usr/bin/env bash
# restore_files.sh - coordctl restore --to checks a backup, and writes it as ordinary files. released_data.sh has the backups of all releases.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

cluster_up 1 --writeback 0 --ttl $((20 * SLOW))s
tree=$(mnt 1)

begin() {
	in_new_dir
	rm -rf "$tree"/cache/* "$tree"/queues/*
}

back_up() { ctl --json backup backup >"$work/saved"; }

listing() { # DIR
	find "$1" -mindepth 1 -printf '%P %y %m %U:%G' \( -type d -printf ' %Ts\n' -o -printf ' %T@ %n %s %l\n' \) | sort
	(cd "$1" && find . -type f -exec md5sum {} + | sort)
}

refused() { # TEXT ARGUMENT...
	expect_status 125 ctl restore "${@:2}" 2>"$work/said"
	grep "^coordctl: .*$1" "$work/said"
}

values_come_back_with_modes_owners_and_links() {
	local app=$tree/cache/app name
	begin
	mkdir -p "$app"/{empty,sub} outside
	for name in $'new\nline' $'\033[2J\377' ' ' -rf ... "$(printf %0255d 0)"; do
		echo "$name" >"$app/$name"
	done
	head -c 200000 /dev/urandom >"$app/sub/large"
	truncate -s 300000 "$app/sub/large"
	touch -d 2001-02-03 "$app/nothing" outside/file
	setfattr -n user.coordfs.ttl -v 3600 "$app/..."
	ln "$app/sub/large" "$app/hard"
	ln -s "$PWD/outside" "$app/to-dir"
	ln -s ../../../outside/file "$app/to-file"
	ln -s "$PWD/outside/missing" "$app/dangling"
	ln -P "$app/to-file" "$app/to-file-too"
	[ "$(id -u)" != 0 ] || chown -h 1234:5678 "$app"/{sub,hard,to-dir,to-file}
	chmod 4750 "$app/hard"
	chmod 2770 "$app/sub"
	back_up
	listing "$tree/cache" >before
	listing outside >untouched
	ctl --json restore backup --to out | jq -e --slurpfile saved "$work/saved" '.term > 0 and del(.term) == {index: $saved[0].index, values: 13, jobs: 0}'
	expect_equal "700 cache queues" "$(stat -c %a out) $(find out -mindepth 1 -maxdepth 1 -printf '%P\n' | sort | xargs)" "the directory"
	listing out/cache | diff -a before -
	listing outside | diff untouched -
	rm -r "$app"
	cp -a out/cache "$tree/"
	listing "$tree/cache" | diff -a before -
	if setfattr -n user.test before; then
		expect_equal 3600 "$(attribute ttl "$app/...")" "the ttl"
	fi
}

an_ephemeral_value_is_left_out() {
	begin
	exec 9>"$tree/cache/instance"
	setfattr -n user.coordfs.ephemeral -v 1 /dev/fd/9
	echo up >&9
	sync "$tree/cache/instance"
	back_up
	ctl restore - --to out <backup
	expect_no_output "values" ls -A out/cache
}

a_tree_may_be_deeper_than_a_path_and_the_limit_for_open_files() {
	begin
	python3 - "$tree/cache" <<-'END'
		import os, sys
		os.chdir(sys.argv[1])
		for _ in range(40):
		    os.mkdir("d" * 200)
		    os.chdir("d" * 200)
		with open("bottom", "w") as f:
		    f.write("deep")
		os.link("bottom", sys.argv[1] + "/top")
	END
	back_up
	prlimit --nofile=32 coordctl restore backup --to out
	expect_equal "deep 41" "$(cat out/cache/top) $(find out/cache -name bottom -samefile out/cache/top -printf %d)" "the value and its depth"
}

# The long queue does not stay in memory.
jobs_come_back_in_order() {
	local before
	begin
	{ printf 'in flight\n\na\0b\n' && seq -f %060000.0f 200; } >expected
	{ echo dies && cat expected; } >"$tree/queues/jobs"
	touch "$tree/queues/empty"
	[ "$(id -u)" != 0 ] || chown 1234:5678 "$tree/queues/jobs"
	chmod 640 "$tree/queues/jobs"
	ctl queue set --max-deliveries 1 jobs
	expect_failure ctl queue run -1 jobs -- false
	wait_until 10 test -s "$tree/queues/jobs@dead"
	before=$(stat -c '%n %a %u:%g' "$tree"/queues/*)
	{ read -r _ && back_up; } <"$tree/queues/jobs"
	rm "$tree"/queues/{jobs,empty}
	ctl --json restore backup --to out | jq -e 'del(.term, .index) == {values: 0, jobs: 204}'
	absent out/backlog
	cp -a out/queues/* "$tree/queues/"
	cmp expected "$tree/queues/jobs@peek"
	expect_equal dies "$(cat "$tree/queues/jobs@dead@peek")" "the dead letter"
	expect_equal "$before" "$(stat -c '%n %a %u:%g' "$tree"/queues/*)" "the queues"
}

delayed_jobs_and_those_of_several_lines_are_kept_apart() {
	local name
	begin
	for name in jobs "$(printf %0255d 0)"; do
		printf 'a\nb\n' | ctl queue push --whole "$name"
		ctl queue push "$name" line
		printf 'c\nd' | ctl queue push --whole "$name"
		ctl queue push --delay 1d "$name" later
	done
	back_up
	ctl restore backup --to out 2>"$work/said"
	grep 'jobs@whole.*queue push --whole' "$work/said"
	grep 'jobs@delayed: this file lacks the times' "$work/said"
	expect_equal "line line later" "$(cat out/queues/{"$name",jobs,jobs@delayed} | xargs)" "the lines"
	expect_equal later "$(cat "out/$(sed -n 's/.*@delayed.*too long: see //p' "$work/said")")" "the delayed job of the long name"
	cmp <(printf 'a\nb\nc\nd') <(cat out/queues/jobs@whole/*)
	cmp <(printf 'a\nb\nc\nd') <(cat out/queues/@*@whole/*)
	ctl queue push again <out/queues/jobs@delayed
	expect_equal later "$(cat "$tree/queues/again@peek")" "the delayed job, pushed again"
}

a_damaged_backup_leaves_nothing() {
	local size at file
	begin
	seq 50000 >"$tree/cache/value"
	ctl queue push jobs job
	back_up
	ctl queue delete jobs
	size=$(stat -c %s backup)
	for at in 0 20 $((size / 2)) $((size - 4)); do
		head -c "$at" backup >"bad-cut-$at"
		cp backup "bad-changed-$at"
		printf XXXX | dd of="bad-changed-$at" bs=1 seek="$at" conv=notrunc status=none
	done
	cat backup backup >bad-twice
	for file in bad-* missing; do
		refused "$file" "$file" --to out
		absent out
		refused "$file" "$file" --dir out --listen "127.0.0.1:$((port + 8))"
		absent out
		expect_status 125 ctl queue restore "$file" jobs
		absent "$tree/queues/jobs"
	done
}

the_directory_must_be_empty_and_becomes_private() {
	begin
	back_up
	mkdir -m 755 out
	ln -s .. out/cache
	refused "out is not empty" backup --to out
	expect_equal "755 cache" "$(stat -c %a out) $(ls -A out)" "the refused directory"
	refused "Not a directory" backup --to backup
	refused "No such file" backup --to missing/out
	expect_failure ctl restore backup --to new --dir node 2>"$work/said"
	grep -e '--dir does not go with --to' "$work/said"
	rm out/cache
	ctl restore backup --to out
	expect_equal 700 "$(stat -c %a out)" "the mode"
}

another_user_gets_the_files_without_their_owners() {
	[ "$(id -u)" = 0 ] || skip "needs root"
	begin
	mkdir -m 0 "$tree/cache/closed"
	install -m 6755 /dev/null "$tree/cache/closed/program"
	ln "$tree/cache/closed/program" "$tree/cache/link"
	back_up
	install -d -o 1234 out
	refused "out belongs to another user" backup --to out
	cp "$BUILD"/{coordctl,coordd} . # the build may be closed to that user
	chmod a+rx "$work" . backup
	setpriv --reuid 1234 --regid 1234 --clear-groups ./coordctl restore backup --to out 2>"$work/said"
	grep '2 of the files could not be given their owner' "$work/said"
	expect_equal "0 1234 755 1234" "$(stat -c '%a %u' out/cache/{closed,link} | xargs)" "modes and owners"
}

a_full_disk_leaves_no_half_value() {
	[ "$(id -u)" = 0 ] || skip "needs root"
	begin
	seq 50000 >"$tree/cache/value"
	back_up
	mkdir out
	mount -t tmpfs -o size=64k tmpfs out
	trap 'umount -l out' EXIT
	refused "cache/value: No space left" backup --to out
	expect_no_output "files" find out -type f
}

dead_letter() {
	ctl queue push alone job
	expect_status 1 ctl queue run -1 --dead 1 alone -- false
	wait_until 10 test -s "$tree/queues/alone@dead"
}

# The disk has no room for a single byte, so a short file fails only when it is closed. Each backup has one file with bytes.
each_file_that_cannot_be_written_alone_fails_the_restore() {
	local file make
	[ "$(id -u)" = 0 ] || skip "needs root"
	mkdir "$work/full"
	mount -t tmpfs -o size=4k tmpfs "$work/full"
	trap 'umount -l "$work/full"' EXIT
	expect_failure cp /dev/zero "$work/full/ballast"
	while read -r -u 3 file make; do
		begin
		eval "$make"
		back_up
		refused "is incomplete" backup --to "$work/full/out"
		expect_equal "coordctl: $file: No space left on device" "$(grep 'No space' "$work/said")" "the list after: $make"
		absent "$work/full/out/$file"
		expect_no_output "files of single jobs" find "$work/full/out" -path '*@whole/*'
		rm -r "$work/full/out"
	done 3<<-'TABLE'
		cache/alone           ctl put alone short
		cache/alone           seq 50000 | ctl put alone
		cache/alone           ln -s "$(printf %01000d 0)" "$tree/cache/alone"
		queues/alone          ctl queue push alone short
		queues/alone          seq 5000 | ctl queue push alone
		queues/alone          seq 2 | ctl queue push --whole alone
		queues/alone@delayed  ctl queue push --delay 1d alone job
		queues/alone@dead     dead_letter
	TABLE
}

run_cases \
	values_come_back_with_modes_owners_and_links \
	an_ephemeral_value_is_left_out \
	a_tree_may_be_deeper_than_a_path_and_the_limit_for_open_files \
	jobs_come_back_in_order \
	delayed_jobs_and_those_of_several_lines_are_kept_apart \
	a_damaged_backup_leaves_nothing \
	the_directory_must_be_empty_and_becomes_private \
	another_user_gets_the_files_without_their_owners \
	a_full_disk_leaves_no_half_value \
	each_file_that_cannot_be_written_alone_fails_the_restore
