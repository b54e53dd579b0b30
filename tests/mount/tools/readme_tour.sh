#!/usr/bin/env bash
# readme_tour.sh - the commands in README.md and in pages of docs/ work as printed. For each page, one shell
# runs all lines of the blocks that begin with ```sh tour, in order, and each must succeed.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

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
extract() { # PAGE
	awk '/^```sh tour *$/ { on = 1; next } /^```/ { on = 0 } on' "$SOURCE/$1" |
		sed -E "s/(127\.0\.0\.1|n1):8081/localhost:$((COORDFS_PORT + 980))/" >"$work/tour.sh"
	[ -s "$work/tour.sh" ] || fail "no commands in $1"
}

works_as_printed() { # PAGE
	extract "$1"
	cd "$work/tour"
	timeout $((120 * SLOW)) bash -e -x "$work/tour.sh"
}

# The lines that begin with "#> " are the output, after that of mount-cluster.sh.
the_readme_works_as_printed() {
	works_as_printed README.md >"$work/said"
	sed -n 's/^#> //p' "$work/tour.sh" >"$work/shown"
	[ -s "$work/shown" ] || fail "README.md shows no output"
	tail -n "$(wc -l <"$work/shown")" "$work/said" | diff "$work/shown" -
	# Of the status, only the head of the table is the same on every machine.
	bash -c "$(sed -n 's/^\$ \(.* status\)$/\1/p' "$SOURCE/README.md")" >"$work/status"
	expect_equal "$(grep '^NODE ' "$SOURCE/README.md" | xargs)" "$(grep '^NODE ' "$work/status" | xargs)" "the columns of the status"
}

# The archives have only an install.sh that says its name; archive.sh tests the real one.
the_readme_installs_the_newest_of_several_releases() {
	local name

	mkdir "$work/releases"
	cd "$work/releases"
	for name in coordfs-0.{9,10}.0-linux-"$(uname -m)" coordfs-0.11.0-linux-other; do
		printf '#!/bin/sh\necho %s\n' "$name" | install -D /dev/stdin "$name/install.sh"
		tar -czf "$name.tar.gz" "$name"
	done
	rm -r "coordfs-0.10.0-linux-$(uname -m)"
	expect_equal "coordfs-0.10.0-linux-$(uname -m)" "$(sed '1,/^```sh install/d; /^```/,$d' "$SOURCE/README.md" | sh -e)" "what is installed"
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
	awk -v RS='```(sh)?' '/coordctl restore -/' "$SOURCE/docs/reference/kubernetes-maintenance.md" >>restore
	bash restore
	tail -n 1 calls | grep 'coordctl restore'
	: >calls
	expect_status 1 bash restore
	expect_no_output "the calls of the second run" cat calls
}

# These pages show only a part of the output, so other lines may come between those that begin with "#> ".
prints_what_it_shows() { # PAGE
	works_as_printed "$1" >"$work/said"
	sed -n 's/^#> //p' "$work/tour.sh" >"$work/shown"
	[ -s "$work/shown" ] || fail "$1 shows no output"
	awk 'NR == FNR { shown[n++] = $0; next } i < n && $0 == shown[i + 0] { i++ }
		END { if (i < n) { print "not printed: " shown[i + 0]; exit 1 } }' "$work/shown" "$work/said"
}

the_tour_works_as_printed() { prints_what_it_shows docs/guide/tour.md; }

the_recipes_work_as_printed() { prints_what_it_shows docs/recipes.md; }

# Root runs the cluster, as on a server. Only the lines that start and stop it are left out.
the_recipes_work_for_an_ordinary_user() {
	[ "$(id -u)" = 0 ] || skip "needs root, to be another user"
	mc down
	rm -rf --one-file-system "$cluster" # with the names that root has made
	mc up --clients 2 >"$work/up.log"
	extract docs/recipes.md
	sed -i '/mount-cluster\.sh/d' "$work/tour.sh"
	install -d -o 4711 "$work/home"
	install -D "$BUILD/coordctl" "$work/home/build/coordctl"
	ln -s "$cluster" "$work/home/cluster"
	chmod a+x "$work" "$work/tour" "$cluster"
	cd "$work/home"
	timeout $((120 * SLOW)) setpriv --reuid 4711 --regid 4711 --clear-groups bash -e -x "$work/tour.sh"
}

the_http_api_works_as_printed() {
	mc up >"$work/up.log"
	export COORDFS_SOCKET=$cluster/node1/http.sock PATH=$BUILD:$PATH
	echo "a token for this test" >"$work/tour/token"
	works_as_printed docs/reference/http-api.md
}

run_cases the_readme_works_as_printed the_readme_installs_the_newest_of_several_releases the_tour_works_as_printed \
	the_recipes_work_as_printed the_recipes_work_for_an_ordinary_user the_http_api_works_as_printed \
	a_second_or_failed_restore_destroys_nothing a_second_restore_in_kubernetes_deletes_nothing \
	units_crontabs_and_paths_suit_both_installations
