#!/usr/bin/env bash
# readme_tour.sh - the commands in README.md and in pages of docs/ work as printed. For each page, one shell
# runs all lines of the blocks that begin with ```sh tour, in order, and each must succeed.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/watchers.sh
. "$SOURCE/tests/lib/watchers.sh"

cluster=$work/tour/cluster # default directory of mount-cluster.sh
need_fuse
[ -e "$SOURCE/README.md" ] || skip_all "no README.md"
mkdir "$work/tour"
ln -s "$SOURCE/mount-cluster.sh" "$work/tour/mount-cluster.sh"
ln -s "$BUILD" "$work/tour/build"
COORDFS_PORT=$(free_port)
export COORDFS_PORT
export CURL_HOME=$work
echo fail-with-body >"$work/.curlrc" # otherwise curl succeeds whatever the server answers

# The first node's port for HTTP is another one here than the default.
extract() { # PAGE [PATTERN OF THE BLOCKS' NAMES]
	awk -v names="^(${2:-tour})\$" '/^```/ { on = $2 ~ names; next } on' "$SOURCE/$1" |
		sed -E "s|/mnt/coord|cluster/mnt1|g; s/(127\.0\.0\.1|n1):8081/localhost:$((COORDFS_PORT + 980))/" >"$work/tour.sh"
	[ -s "$work/tour.sh" ] || fail "no commands in $1"
}

works_as_printed() { # PAGE
	extract "$1"
	cd "$work/tour"
	timeout $((120 * SLOW)) bash -e -x "$work/tour.sh"
}

# The lines that begin with "#> " are the output, after that of mount-cluster.sh.
the_readme_works_as_printed() {
	local any_moment='s/--restore [0-9T:.+-]* /--restore TIME /'

	works_as_printed README.md >"$work/said"
	sed -i "$any_moment" "$work/said"
	sed -n "$any_moment; s/^#> //p" "$work/tour.sh" >"$work/shown"
	[ -s "$work/shown" ] || fail "README.md shows no output"
	tail -n "$(wc -l <"$work/shown")" "$work/said" | diff "$work/shown" -
	# Of the status, only the head of the table is the same on every machine.
	bash -c "$(sed -n 's/^\$ \(.* status\)$/\1/p' "$SOURCE/README.md")" >"$work/status"
	expect_equal "$(grep '^NODE ' "$SOURCE/README.md" | xargs)" "$(grep '^NODE ' "$work/status" | xargs)" "the columns of the status"
}

# The archives have only an install.sh that says its name; archive.sh tests the real one.
the_manual_installs_the_newest_of_several_releases() {
	local name

	mkdir "$work/releases"
	cd "$work/releases"
	for name in coordfs-0.{9.0,9.0+dev,10.0,10.0+dev}-linux-"$(uname -m)" coordfs-0.11.0-linux-other; do
		printf '#!/bin/sh\necho %s\n' "$name" | install -D /dev/stdin "$name/install.sh"
		tar -czf "$name.tar.gz" "$name"
	done
	rm -r "coordfs-0.10.0+dev-linux-$(uname -m)"
	expect_equal "coordfs-0.10.0+dev-linux-$(uname -m)" "$(recipe install | sh -e)" "what is installed"
}

# manual.sh runs them under systemd and cron.
units_crontabs_and_paths_suit_both_installations() {
	jq -r '.[]' "$BUILD/meson-info/intro-installed.json" >"$work/installed"
	python3 "$SOURCE/tests/lib/manual.py" check "$work/installed"
}

# Runs a block on files in the current directory. As in a terminal, the shell goes on after a failure. Each call of coordctl fails.
paste_block() { # NAME
	local text

	text=$(python3 "$SOURCE/tests/lib/manual.py" show "$1" | sed -E 's#/(var|etc)/#.&#g')
	bash -c "systemctl() { true; }; coordctl() { echo \"\$1\" >>calls; false; }; $text"
}

a_second_or_failed_restore_destroys_nothing() {
	mkdir -p "$work"/loss/{var/lib,etc/coordfs,disk/lost+found}
	cd "$work/loss"
	ln -s ../../disk var/lib/coordfs
	echo old | tee var/lib/coordfs/vote >etc/coordfs/secret
	paste_block loss-stop
	expect_equal lost+found "$(ls -A var/lib/coordfs/)" "what stays on the disk"
	echo new | tee var/lib/coordfs/vote >etc/coordfs/secret
	expect_status 1 paste_block loss-stop
	expect_equal "old old new new" "$(cat var/lib/coordfs.old/{coordfs/vote,secret} var/lib/coordfs/vote etc/coordfs/secret | xargs)" "the files"
	expect_status 1 paste_block loss-restore
	expect_equal restore "$(cat calls)" "the calls of coordctl"
}

# The stand-in for kubectl creates an object only once, as kubernetes.sh shows of the real one.
a_second_restore_in_kubernetes_deletes_nothing() {
	mkdir "$work/kubernetes"
	cd "$work/kubernetes"
	touch coordfs.backup
	cat >restore <<-'END'
		helm() { echo "$*" >>calls; }
		kubectl() { if [ "$3" = create ]; then mkdir "$5"; else echo "$*" >>calls; fi; }
	END
	awk -v RS='```(sh)?' '/coordctl restore -/' "$SOURCE/docs/reference/containers.md" >>restore
	bash restore
	tail -n 1 calls | grep 'coordctl restore'
	: >calls
	expect_status 1 bash restore
	expect_no_output "the calls of the second run" cat calls
}

# The tour shows only a part of the output, so other lines may come between those that begin with "#> ".
has_printed_what_it_shows() { # PAGE
	sed -n 's/^#> //p' "$work/tour.sh" >"$work/shown"
	[ -s "$work/shown" ] || fail "$1 shows no output"
	awk 'NR == FNR { shown[n++] = $0; next } i < n && $0 == shown[i + 0] { i++ }
		END { if (i < n) { print "not printed: " shown[i + 0]; exit 1 } }' "$work/shown" "$work/said"
}

the_tour_works_as_printed() {
	works_as_printed docs/guide/tour.md >"$work/said"
	has_printed_what_it_shows tour.md
}

# Prepares this shell as the end of the tour says.
enter_demo() {
	cd "$work/tour"
	eval "$(recipe demo)" >"$work/up.log"
}

# guide_works PAGE NAMES: root runs the cluster, as on a server, and an ordinary user runs the blocks.
guide_works() {
	local -a user=()

	enter_demo
	extract "docs/guide/$1" "$2"
	if [ "$(id -u)" = 0 ]; then
		install -D "$BUILD/coordctl" "$work/bin/coordctl"
		chmod a+x "$work" "$work/tour" "$cluster"
		user=(setpriv --reuid 4711 --regid 4711 --clear-groups env "PATH=$work/bin:$PATH")
	fi
	timeout $((120 * SLOW)) "${user[@]}" bash -e -x "$work/tour.sh" >"$work/said"
	sed -n 's/^#> //p' "$work/tour.sh" | diff - "$work/said"
}

the_page_of_locks_works_as_printed() { guide_works locks.md tour; }

the_page_of_jobs_works_as_printed() { guide_works jobs.md 'tour|images-queue'; }

the_page_of_values_works_as_printed() {
	enter_demo
	rm -rf cluster/mnt1/cache/app # the README's, which is root's, as is its history
	coordctl history --keep 0 app/ || true
	mkdir -m 777 conf
	guide_works values.md 'tour|change|deploy|history-keep|counter'
	expect_equal 'limit = 200' "$(cat cluster/mnt2/cache/app/conf)" "the replaced value"
}

stand_in() { printf '#!/bin/sh\n%s\n' "$2" | install -D /dev/stdin "$work/stand-ins/$1"; } # PROGRAM CODE

start_script() { # NODE TEXT
	node=$1 PATH=$work/stand-ins:$PATH COORDFS_SOCKET=$cluster/node$1/http.sock bash -c "$2" &
}

start_block() { start_script "$1" "exec $(recipe "$2")"; } # NODE NAME

the_next_leader_takes_over() {
	local first

	enter_demo
	# shellcheck disable=SC2016 # the stand-in expands it
	stand_in my-scheduler 'trap "coordctl lock write reloaded" HUP; coordctl lock write "n$node:80" || exit; sleep infinity & until wait $!; do kill -0 $! || exit; done'
	start_block 1 leader
	first=$!
	wait_until 10 grep -x n1:80 cluster/mnt3/locks/leader
	start_block 2 leader
	wait_until 10 waiters_are 3 leader 1
	for MAINPID in $! "$first"; do
		MAINPID=$MAINPID sh -c "$(python3 "$SOURCE/tests/lib/manual.py" show reload-line | sed 's/^ExecReload=//')"
	done
	wait_until 10 grep -x reloaded cluster/mnt3/locks/leader
	kill "$first"
	wait_until 10 grep -x n2:80 cluster/mnt3/locks/leader
}

watchers_follow() { # WORD
	coordctl put app/conf "$1"
	coordctl put "web/$1" "$1"
	wait_until 30 grep -x "$1" loaded
	wait_until 30 grep -x "$1" balanced
}

# While a process uses the old mount, inotify would not even report the unmount.
the_watchers_outlast_a_stop_of_coordd() {
	enter_demo
	stand_in systemctl 'cat cluster/mnt3/cache/app/conf >loaded'
	stand_in update-balancer 'printf "%s\n" "$@" >balanced'
	env -C cluster/mnt3/cache sleep infinity &
	start_block 3 reload
	start_script 3 "$(recipe discover)"
	watchers_follow before
	mc stop 3
	mc start 3
	watchers_follow after
}

# An instance comes and goes during each run, and the first run fails.
the_balancer_gets_only_living_instances() {
	enter_demo
	rm -rf cluster/mnt1/cache/web
	stand_in update-balancer 'coordctl put web/brief x; coordctl rm web/brief
		test -e failed && echo "[$*]" >balanced || ! touch failed'
	start_script 3 "$(recipe discover)"
	coordctl value run web/n1 x -- sleep infinity &
	wait_until 30 grep -xF '[n1]' balanced
	kill $!
	wait_until 30 grep -xF '[]' balanced
}

the_page_of_troubles_works_as_printed() {
	enter_demo
	# shellcheck disable=SC2016 # the signs of sed
	sed '1,/^\$ coordctl explain member_dead$/d; /^```/,$d' "$SOURCE/docs/guide/troubleshoot.md" | diff - <(coordctl explain member_dead)
	echo fish.jpg >cluster/mnt1/queues/images
	wc -l cluster/mnt1/queues/images@drain
	extract docs/guide/troubleshoot.md put-back
	bash -e "$work/tour.sh"
	grep -x fish.jpg cluster/mnt2/queues/images@drain
}

the_check_for_scripts_notices_a_dead_server() {
	mc down
	rm -rf --one-file-system "$cluster" # with the problems that other pages have left
	enter_demo
	wait_until 20 bash -c "$(recipe checks)"
	mc kill 3
	wait_until 20 eval "coordctl status && ! $(recipe checks)"
}

the_http_api_works_as_printed() {
	mc up >"$work/up.log"
	export COORDFS_SOCKET=$cluster/node1/http.sock PATH=$BUILD:$PATH
	echo "a token for this test" >"$work/tour/token"
	works_as_printed docs/reference/http-api.md
}

run_cases the_readme_works_as_printed the_manual_installs_the_newest_of_several_releases the_tour_works_as_printed \
	the_page_of_locks_works_as_printed the_page_of_jobs_works_as_printed the_page_of_values_works_as_printed \
	the_next_leader_takes_over the_watchers_outlast_a_stop_of_coordd the_balancer_gets_only_living_instances \
	the_page_of_troubles_works_as_printed the_check_for_scripts_notices_a_dead_server the_http_api_works_as_printed \
	a_second_or_failed_restore_destroys_nothing a_second_restore_in_kubernetes_deletes_nothing \
	units_crontabs_and_paths_suit_both_installations
