#!/usr/bin/env bash
# archive.sh - packs the build into the archive of a release, and runs, installs, upgrades and removes that on two machines
# of one cluster: machine 1 has only a static busybox, and machine 2 has Debian 13.

# shellcheck disable=SC2016 # the shells of the machines expand their commands
# shellcheck disable=SC2031 # no subshell changes $work or $BUILD for the cases

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
CASE_S=$((5 * CASE_S))
# shellcheck source=tests/lib/net.sh
. "$(dirname "$0")/../../lib/net.sh"
# shellcheck source=tests/lib/machines.sh
. "$(dirname "$0")/../../lib/machines.sh"

need_fuse
[ "$(id -u)" = 0 ] || skip_all "not root"
command -v dpkg-query >/dev/null || skip_all "the archive takes its libraries from Debian's packages"

UNPACKED="/srv/un packed:1" # a colon separates the directories in a search path for libraries
NOBODY=65534

trap 'machines_down; cleanup' EXIT

need_machines() { [ -e "$work/machine2" ] || skip "there are no machines"; }

# Prints the name of the directory that has the programs and libraries of the archive in this directory.
release_of() { ls "$1/lib/coordfs"; }

# The release that the machine's coordd runs.
running() { on "$1" sh -c 'cat "/proc/$(cat /var/lib/coordfs/coordd.pid)/maps"' | sed -n 's|.*/lib/coordfs/\(.*\)/coordd.*|\1|p' | sort -u; }

runs() { [ "$(running "$1")" = "$2" ]; } # MACHINE RELEASE

# another_release DIGIT: makes /srv/DIGIT on both machines, a copy of the archive with another name of the same length.
another_release() {
	local copy=$work/root1/srv/$1 old new

	cp -a "$work/root1$UNPACKED" "$copy"
	old=$(release_of "$copy")
	new=${old%-*}-00000000000$1
	mv "$copy/lib/coordfs/$old" "$copy/lib/coordfs/$new"
	LC_ALL=C sed -i "s/$old/$new/g" "$copy"/{install.sh,bin/*,lib/coordfs/"$new"/coord*}
	(cd "$copy" && find . -type f ! -name SHA256SUMS -printf '%P\n' | xargs sha256sum) >"$copy/SHA256SUMS"
	cp -al "$copy" "$work/root2/srv/"
}

# hold_on MACHINE LOCK: a process there holds the lock until it gets a message from the queue of the same name.
hold_on() {
	on "$1" touch "/mnt/coord/queues/$2"
	on "$1" coordctl lock run "$2" -- sh -c 'touch "/mnt/$0"; head -n 1 "/mnt/coord/queues/$0"' "$2" >"$work/$2" &
	process[$2]=$!
	wait_until 20 on "$1" test -e "/mnt/$2"
}

# still_held MACHINE LOCK: the holder has had the lock all the time. It then ends.
still_held() {
	expect_status 75 on "$1" coordctl lock run -n -E 75 "$2" -- true
	on "$1" coordctl queue push "$2" enough
	wait "${process[$2]}"
	expect_equal enough "$(cat "$work/$2")" "what the holder has read"
}

has_ended() { on "$1" sh -c '! cat /proc/[0-9]*/maps | grep -q /lib/coordfs/'; } # MACHINE

umount_on() { # MACHINE
	on "$1" umount /mnt/coord
	wait_until 20 has_ended "$1"
}

# as_nobody COMMAND...: on machine 2.
as_nobody() { on 2 setpriv --reuid $NOBODY --regid $NOBODY --clear-groups "$@"; }

refused() { # REASON COMMAND...
	expect_status 1 "${@:2}" 2>"$work/refused"
	grep "$1" "$work/refused"
}

installed_files() { (cd "$work/root$1" && find usr/local -type f && find usr/sbin -name mount.coordfs); } # MACHINE

# Prints "PACKAGE SOURCE=VERSION PACKAGE-VERSION ARCHITECTURE" for each package in the archive.
bundled() { sed '1,/^FILE PACKAGE /d' "$work/root1$UNPACKED/share/doc/coordfs/licenses/SOURCES" | cut -d ' ' -f 2- | sort -u; }

# mock_suite SUITE LABEL: makes a suite in the directory $work/mirror, with the packages that the standard input lists as bundled() does.
mock_suite() {
	local dir=$work/mirror/dists/$1 architecture package source version file

	architecture=$(dpkg --print-architecture)
	rm -rf "$dir"
	mkdir -p "$dir/main/"{source,"binary-$architecture"}
	touch "$dir/main/source/Sources" "$dir/main/binary-$architecture/Packages"
	while read -r package source version _; do
		printf 'Package: %s\nVersion: %s\nArchitecture: %s\nFilename: none\nSize: 1\n\n' "$package" "$version" "$architecture" \
			>>"$dir/main/binary-$architecture/Packages"
		file=$dir/${source%=*}.dsc
		[ ! -e "$file" ] || continue
		echo "$source" >"$file"
		printf 'Package: %s\nVersion: %s\nDirectory: dists/%s\nChecksums-Sha256:\n %s\n\n' "${source%=*}" "${source#*=}" "$1" \
			"$(cd "$dir" && checksum "${file##*/}")" >>"$dir/main/source/Sources"
	done
	(
		cd "$dir"
		# shellcheck disable=SC1091 # a file of the system
		printf 'Origin: Debian\nLabel: %s\nSuite: %s\nVersion: %s\nDate: %s\nSHA256:\n' "$2" "$1" \
			"$(. /etc/os-release && echo "${VERSION_ID:-sid}")" "$(date -R -u)"
		for file in main/*/*; do
			echo " $(checksum "$file")"
		done
	) >"$dir/Release"
}

checksum() { echo "$(sha256sum <"$1" | cut -c 1-64) $(stat -c %s "$1") $1"; } # FILE

# use_mirror SUITE...: from now on, apt knows only these suites of $work/mirror.
use_mirror() {
	rm -rf "$work/apt"
	mkdir -p "$work"/apt/{etc/apt/{apt.conf,preferences}.d,var/lib/apt/lists/partial,var/cache/apt}
	printf "deb copy:$work/mirror %s main\n" "$@" >"$work/apt/etc/apt/sources.list"
	cat >"$work/apt/settings" <<-END
		Dir "$work/apt";
		Dir::State::Status "/dev/null";
		APT::Sandbox::User "root";
		APT::Get::AllowUnauthenticated "true";
		Acquire::AllowInsecureRepositories "true";
	END
	export APT_CONFIG=$work/apt/settings
	apt-get -qq update
}

# --- cases --------------------------------------------------------------------------------------

it_names_the_licence_and_source_of_each_library() {
	local tree library package

	"$SOURCE/etc/release/archive.sh" "$BUILD" "$work"
	mkdir -p "$work/root1$UNPACKED"
	tree=$work/root1$UNPACKED
	tar -C "$tree" --strip-components 1 -xf "$work"/coordfs-*.tar.gz
	for library in "$tree"/lib/coordfs/*/{lib*,glibc/*}; do
		package=$(awk -v file="${library#"$tree"/lib/coordfs/*/}" '$1 == file && $3 ~ /.=./ { print $2 }' "$tree/share/doc/coordfs/licenses/SOURCES")
		grep -q -i copyright "$tree/share/doc/coordfs/licenses/$package"
	done
	test -s "$tree/share/doc/coordfs/licenses/common-licenses/LGPL-2.1"
}

the_list_of_components_has_each_library_with_its_checksum() {
	local list=("$work"/coordfs-*.cdx.json)

	jq -r '.components[].components[]? | "\(.hashes[0].content)  \(.name)"' "${list[@]}" | sort >"$work/listed"
	(cd "$work/root1$UNPACKED" && sha256sum lib/coordfs/*/{lib*,glibc/*}) | sort | diff - "$work/listed"
	jq -e --arg version "$(dpkg-query -W -f '${Version}' "libc6:$(dpkg --print-architecture)")" \
		'.bomFormat == "CycloneDX" and any(.components[]; .name == "libc6" and .version == $version)' "${list[@]}"
}

# The second one is packed later, in another place and time zone, and under another umask.
the_same_programs_give_the_same_archive() {
	local file

	mkdir "$work/again"
	(umask 077 && TZ=UTC-9 TMPDIR=$work/again "$SOURCE/etc/release/archive.sh" "$BUILD" "$work/again")
	for file in "$work"/coordfs-*.{tar.gz,cdx.json}; do
		cmp "$file" "$work/again/${file##*/}"
	done
}

the_sources_of_the_lgpl_libraries_are_packed() {
	local source

	bundled | grep -v ' glibc=' | mock_suite main Debian
	use_mirror main
	refused "cannot download the sources of glibc=" "$SOURCE/etc/release/sources.sh" "$work"/coordfs-*.tar.gz
	expect_failure compgen -G "$work/*.sources.tar"
	bundled | grep ' glibc=' | mock_suite security Debian-Security
	use_mirror main security
	"$SOURCE/etc/release/sources.sh" "$work"/coordfs-*.tar.gz
	tar -xOf "$work"/coordfs-*.sources.tar --wildcards '*.dsc' >"$work/packed"
	for source in glibc fuse3 gmp gnutls28 libidn2 libmicrohttpd libunistring nettle; do
		grep -x -F "$(bundled | grep -o -m 1 " $source=[^ ]*" | cut -c 2-)" "$work/packed"
	done
	expect_failure grep ^openssl= "$work/packed"
}

an_update_of_a_library_is_noticed() {
	local -a check=("$SOURCE/etc/release/updates.sh" "$work"/coordfs-*.cdx.json)

	bundled | awk '$1 == "libc6" { $3 = $3 "+b9" } 1' | mock_suite main Debian
	echo "libc6 glibc=1 1" | mock_suite security Debian-Security
	use_mirror main security
	"${check[@]}"
	bundled | awk '$1 == "zlib1g" { $3 = $3 "+u1" } 1' | mock_suite main Debian
	bundled | awk '$1 == "libc6" { $3 = $3 "+u1"; print }' | mock_suite security Debian-Security
	use_mirror main security
	expect_status 1 "${check[@]}" >"$work/said"
	expect_equal $'libc6 has a security update\nzlib1g has an update of a point release' "$(cut -d : -f 1 "$work/said")" "updates"
	use_mirror main
	expect_status 2 "${check[@]}"
	use_mirror security # which lacks most packages
	expect_status 2 "${check[@]}"
}

two_machines_start() {
	local bin=$work/root1/usr/bin i

	[ -d "$work/root1$UNPACKED/bin" ] || skip "there is no archive"
	(cd "$work" && apt-get -qq -o APT::Sandbox::User=root download busybox-static) || skip "apt has no static busybox"
	dpkg-deb -x "$work"/busybox-static_*.deb "$work/busybox"
	mkdir -p "$work/root1"/{usr/bin,usr/sbin,dev,proc,mnt,etc}
	ln -s usr/bin usr/sbin "$work/root1/"
	find "$work/busybox" -path '*/bin/busybox' -exec cp {} "$bin/" \;
	chroot "$work/root1" /usr/bin/busybox --install -s /usr/bin
	mmdebstrap --quiet --variant=essential --include=mount,libnss-myhostname --dpkgopt=force-unsafe-io \
		--dpkgopt='path-exclude=/usr/share/'{locale,doc,man}'/*' trixie "$work/root2" \
		2>"$work/clean.log" || skip "no Debian 13 can be made: $(tail -n 1 "$work/clean.log")"
	cp -al "$work/root1$UNPACKED" "$work/root2/srv/"
	net_up 2 || skip "no network namespaces here"
	for i in 1 2; do
		root=$work/root$i machine_up "$i"
	done
}

it_runs_where_it_was_unpacked() {
	local i
	need_machines
	for i in 1 2; do
		on "$i" "$UNPACKED/bin/coordctl" init --address "n$i"
		on "$i" "$UNPACKED/bin/coordctl" restart
		expect_equal mine "$(on "$i" "$UNPACKED/bin/coordctl" lock run build -- echo mine)" "output"
		umount_on "$i"
		on "$i" sh -c 'rm -r /etc/coordfs/* /var/lib/coordfs/*'
	done
	on 1 cp "$UNPACKED/bin/coordctl" /mnt/
	expect_status 127 on 1 /mnt/coordctl status 2>"$work/refused"
	grep "keep bin/ and lib/ together" "$work/refused"
	expect_status 127 chroot "$work/root1" "$UNPACKED/bin/coordctl" status 2>"$work/refused"
	grep "mount /proc" "$work/refused"
}

install_sh_refuses_and_changes_nothing() {
	local status=$work/root2/var/lib/dpkg/status
	need_machines
	refused "this archive is for Linux on $(uname -m)" on 2 linux32 "$UNPACKED/install.sh"
	refused "run this as root" as_nobody "$UNPACKED/install.sh"
	refused "needs an absolute path" on 1 "$UNPACKED/install.sh" --prefix opt
	refused "has installed nothing" on 1 "$UNPACKED/install.sh" --remove
	cp "$status" "$work/status"
	printf 'Package: coordfs\nStatus: install ok installed\nVersion: 1\nArchitecture: all\n\n' >>"$status"
	refused "the Debian package coordfs is installed" on 2 "$UNPACKED/install.sh"
	cp "$work/status" "$status"
	cp -al "$work/root1$UNPACKED" "$work/root1/srv/damaged"
	rm "$work/root1/srv/damaged"/lib/coordfs/*/glibc/libc.so.6
	refused "the archive is damaged" on 1 /srv/damaged/install.sh
	expect_no_output "files" installed_files 2
	test ! -e "$work/root1/usr/local"
}

an_ordinary_user_installs_it_under_another_prefix() {
	need_machines
	as_nobody "$UNPACKED/install.sh" --prefix /tmp/own/
	as_nobody /tmp/own/bin/coordd --version
	grep '^ExecStart=/tmp/own/bin/coordd ' "$work/root2/tmp/own/lib/systemd/system/coordd.service"
	on 2 chmod u+s /tmp/own/bin/coordctl
	expect_status 127 on 2 /tmp/own/bin/coordctl --version 2>"$work/refused"
	grep "neither setuid nor file capabilities" "$work/refused"
	as_nobody /tmp/own/lib/coordfs/install.sh --remove
	expect_no_output "files" find "$work/root2/tmp/own" ! -type d
}

# Machine 1 has no nsswitch.conf.
three_lines_on_each_machine_make_a_cluster() {
	local i join
	need_machines
	for i in 1 2; do
		on "$i" "$UNPACKED/install.sh"
		installed_files "$i" | grep -c -e 'system/coordd@\?.service$' -e /man/man -e sbin/mount.coordfs -e '/_coordfs$' \
			-e completions/coord -e completions.d/coord -e 'system/coordfs-cron@.service$' | grep -x 14
	done
	join=$(on 1 coordctl init --address n1 | tail -n 1)
	# shellcheck disable=SC2086 # it is a command
	on 2 $join
}

a_lock_a_job_and_a_value_are_shared() {
	local i other
	need_machines
	for i in 1 2; do
		other=$((3 - i))
		hold_on "$i" "lock$i"
		still_held "$other" "lock$i"
		on "$i" sh -c 'echo "job $0" >/mnt/coord/queues/jobs; echo "value $0" >/mnt/coord/cache/value' "$i"
		expect_equal "job $i" "$(on "$other" coordctl queue pop jobs)" "message"
		expect_equal "value $i" "$(on "$other" cat /mnt/coord/cache/value)" "value"
	done
}

# Machine 1 has no locale. Each character of the message takes two of the cell's 300 columns.
tables_show_text_that_is_not_ascii() {
	need_machines
	on 1 coordctl queue push größe "$(printf '日%.0s' {1..200})"
	on 1 coordctl queue list | grep ' größe$'
	on 1 coordctl queue peek größe | grep -E '[^日](日){149}…$'
}

# coordctl loads libcurl only for this. Machine 1 has no certificates of its own.
coordctl_reaches_a_url() {
	need_machines
	on 1 sh -c 'coordctl ca >/mnt/ca.pem'
	on 1 coordctl --url https://127.0.0.1:8081 --ca /mnt/ca.pem --json members | jq -e '.nodes | length == 2'
}

# The module myhostname needs a newer glibc than that of Debian 12, and resolve is not installed.
names_resolve_by_the_modules_of_the_system() {
	need_machines
	on 2 sh -c 'echo "hosts: myhostname resolve [!UNAVAIL=return] files" >/etc/nsswitch.conf'
	on 2 sh -c 'echo "127.0.0.1 here" >>/etc/hosts'
	expect_failure on 2 coordctl --url http://here:8081 members 2>"$work/said"
	grep "need a token" "$work/said" # the node has answered
	expect_failure on 2 coordctl --url http://localhost.localdomain:8081 members 2>"$work/said" # a name of myhostname
	grep "need a token" "$work/said"
}

# The library of stdbuf needs a newer glibc than that of Debian 12.
it_starts_with_a_preloaded_library() {
	local pid
	need_machines
	on 2 stdbuf -oL coordd --version
	expect_equal mine "$(on 2 stdbuf -oL coordctl lock run build -- echo mine)" "output"
	on 2 sh -c 'echo /usr/libexec/coreutils/libstdbuf.so >/etc/ld.so.preload'
	on 2 coordctl restart
	rm "$work/root2/etc/ld.so.preload"
	pid=$(on 2 cat /var/lib/coordfs/coordd.pid)
	on 2 grep libstdbuf.so "/proc/$pid/maps"
	on 2 coordctl restart
}

# Machine 1 gets a file that only claims to be the loader of glibc 2.35.
an_older_system_gets_the_glibc_of_the_archive() {
	local loader
	need_machines
	loader=$work/root1$(patchelf --print-interpreter "$BUILD/coordd")
	mkdir -p "${loader%/*}"
	echo "ld.so (GNU libc) stable release version 2.35." >"$loader"
	on 1 env LD_PRELOAD="libpthread.so.0 libdl.so.2 libm.so.6" LD_TRACE_LOADED_OBJECTS=1 coordctl >"$work/loaded"
	rm "$loader"
	expect_equal 4 "$(grep -c -E '/glibc/lib(c|m|dl|pthread)\.so' "$work/loaded")" "libraries of the archive's glibc"
}

processes_look_as_with_the_package() {
	local pid
	need_machines
	pid=$(on 2 cat /var/lib/coordfs/coordd.pid)
	expect_equal coordd "$(on 2 cat "/proc/$pid/comm")" "name"
	expect_equal /usr/local/bin/coordd "$(on 2 readlink "/proc/$pid/exe")" "program"
	on 2 cat "/proc/$pid/maps" >"$work/maps"
	grep ' /usr/lib/.*/libc.so.6' "$work/maps"
	grep ' /usr/local/lib/coordfs/.*/libgnutls' "$work/maps"
	expect_failure grep -E '/glibc/|lib(curl|ldap|krb5|ssl)' "$work/maps"
	expect_failure grep -P ' /usr/lib/.*/lib(?!(c|m|gcc_s|cap|nss_.*)\.so)' "$work/maps" # myhostname needs libcap
	on 2 mkdir /mnt/libraries
	on 2 touch /mnt/libraries/libnettle.so.8
	on 2 env LD_LIBRARY_PATH=/mnt/libraries coordctl lock run build -- env | grep -v -e ^COORDFS_ -e ^__LLVM_PROFILE | sort >"$work/got"
	on 2 env LD_LIBRARY_PATH=/mnt/libraries env | sort | diff - "$work/got"
}

an_upgrade_keeps_the_locks() {
	local i first next
	need_machines
	first=$(running 1)
	another_release 1
	another_release 2
	next=$(release_of "$work/root1/srv/2")
	for i in 1 2; do
		hold_on "$i" "upgraded$i"
		on "$i" /srv/1/install.sh
		on "$i" /srv/2/install.sh | grep "coordctl restart"
		runs "$i" "$first"
		on "$i" test -d "/usr/local/lib/coordfs/$(release_of "$work/root1/srv/1")" # it has just been replaced
		on "$i" coordctl restart
		wait_until 10 runs "$i" "$next"
		on "$i" /srv/2/install.sh
		# The supervisor and the holder still run the first release, and nobody has run the second one.
		expect_equal "$(printf '%s\n' "$first" "$next" install.sh installed | sort)" "$(release_of "$work/root$i/usr/local")" "releases"
		still_held $((3 - i)) "upgraded$i"
	done
}

is_replaced() { [ "$(on "$1" cat /var/lib/coordfs/coordd.pid)" != "$2" ]; } # MACHINE PID

the_old_supervisor_starts_the_new_release() {
	local pid
	need_machines
	hold_on 1 killed
	pid=$(on 1 cat /var/lib/coordfs/coordd.pid)
	on 1 kill -KILL "$pid"
	wait_until 10 is_replaced 1 "$pid"
	wait_until 10 runs 1 "$(release_of "$work/root1/srv/2")"
	still_held 2 killed
}

removing_it_leaves_settings_and_data() {
	local i
	need_machines
	for i in 1 2; do
		refused "coordfs is running" on "$i" /usr/local/lib/coordfs/install.sh --remove
		umount_on "$i"
		on "$i" /usr/local/lib/coordfs/install.sh --remove
		expect_no_output "files" installed_files "$i"
		on "$i" test -s /etc/coordfs/secret
		on "$i" test -s /var/lib/coordfs/identity
	done
	logs_are_clean
}

run_cases \
	it_names_the_licence_and_source_of_each_library \
	the_list_of_components_has_each_library_with_its_checksum \
	the_same_programs_give_the_same_archive \
	the_sources_of_the_lgpl_libraries_are_packed \
	an_update_of_a_library_is_noticed \
	two_machines_start \
	it_runs_where_it_was_unpacked \
	install_sh_refuses_and_changes_nothing \
	an_ordinary_user_installs_it_under_another_prefix \
	three_lines_on_each_machine_make_a_cluster \
	a_lock_a_job_and_a_value_are_shared \
	tables_show_text_that_is_not_ascii \
	coordctl_reaches_a_url \
	names_resolve_by_the_modules_of_the_system \
	it_starts_with_a_preloaded_library \
	an_older_system_gets_the_glibc_of_the_archive \
	processes_look_as_with_the_package \
	an_upgrade_keeps_the_locks \
	the_old_supervisor_starts_the_new_release \
	removing_it_leaves_settings_and_data
