# shellcheck shell=bash
# bulk.sh - the large values and jobs that restart_mounted.sh adds to its load with Redis. They stay until the upgrade is over.
# shellcheck disable=SC2154 # variables of cluster.sh

bulk_line() { seq -s ' ' -f "$1-%.0f" 1000; } # NAME

writes_bulk() { # MACHINE
	local n=0 name
	set +x
	until [ -e "$work/stop" ]; do
		name=$1.$((n += 1))
		bulk_line "$name" | dd of="$(value "$1" "bulk/$name")" conv=fsync status=none
		bulk_line "$name" >"$(queue "$1" bulk)"
		echo "$name" >>"$work/bulk.$1"
		sleep 0.2
	done
}

begin_bulk() { # MACHINE...
	local i
	for i; do
		mkdir -p "$(value "$i" bulk)"
		writes_bulk "$i" &
		process[bulk$i]=$!
		wait_until 20 test -s "$work/bulk.$i"
	done
}

# The restart empties the caches, so that all bytes come from Redis or from the disks.
bulk_outlasts_a_restart() { # MACHINE...
	local i name
	for i; do
		wait "${process[bulk$i]}" || fail "a large write has failed on $i"
	done
	mc down
	mc up
	sort "$work"/bulk.* >bulk-names
	while read -r name; do bulk_line "$name"; done <bulk-names >bulk-lines
	for i; do
		env -C "$(value "$i" bulk)" xargs cat <bulk-names | cmp bulk-lines -
	done
	cmp <(sort bulk-lines) <(sort "$(queue "$1" bulk@drain)")
	[ "$(redis dbsize)" -ge "$(cat "$work"/bulk.[0-9] | wc -l)" ] || fail "the servers' values are not in Redis"
	expect_no_output "bytes that Redis lacked" matching_lines store.missing "$cluster"/node*/coordd.log
	note "$(wc -l <bulk-names) large values and as many large jobs"
}
