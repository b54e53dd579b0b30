# shellcheck shell=bash
# past.sh - the history that restart_mounted.sh adds to the load of leased.sh. Its values are large enough for Redis.
# shellcheck disable=SC2154 # variables of cluster.sh

past_value() { seq -s ' ' -f "$1-%.0f" 1000; } # NAME

# Notes a moment of each version, with a margin for the cluster's clock on both sides.
writes_versions() { # MACHINE
	local n=0
	set +x
	until [ -e "$work/stop" ]; do
		n=$((n + 1))
		past_value "$1.$n" | dd of="$(value "$1" "kept/$1")" conv=fsync status=none
		sleep 0.2
		echo "$(date -u +%FT%T.%N+00:00)/kept/$1 $1.$n" >>"$work/versions.$1"
		sleep 0.2
	done
}

begin_history() { # MACHINE...
	local i
	mkdir "$(value 1 kept)"
	ctl 1 history --keep 1d kept/
	for i; do
		mkdir -p "$(value "$i" kept)"
		writes_versions "$i" &
		process[versions$i]=$!
		wait_until 20 test -s "$work/versions.$i"
	done
}

writers_of_versions_end_well() { # MACHINE...
	local i
	for i; do
		wait "${process[versions$i]}" || fail "a write to the kept directory has failed on $i"
	done
}

history_has_all_versions() { # MACHINE...
	local i name
	cut -d ' ' -f 2 "$work"/versions.* | while read -r name; do past_value "$name"; done >past-values
	for i; do
		cut -d ' ' -f 1 "$work"/versions.* | env -C "$(mnt "$i")/history" xargs cat | cmp past-values -
	done
	note "$(wc -l <past-values) versions in the history"
}
