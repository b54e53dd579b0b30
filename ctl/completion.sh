# shellcheck shell=bash
# completion.sh - for bash: the words of coordctl, and the names of locks and queues that are there.

# _coordctl_names KIND: as the node of the command line, or of this machine, reports them.
_coordctl_names() {
	local -a socket=()
	local i

	for ((i = 1; i < COMP_CWORD; i++)); do
		if [ "${COMP_WORDS[i]}" = --socket ]; then
			socket=(--socket "${COMP_WORDS[i + 1]}")
		fi
	done
	coordctl ${socket[@]+"${socket[@]}"} --json status 2>/dev/null |
		jq -r --arg kind "$1" '.[$kind][$kind][].name' 2>/dev/null
}

# _coordctl_offer BEGINNING: of the lines of standard input, those that begin so. Names are other
# people's: they are quoted, and no shell ever looks into them, as compgen -W would.
_coordctl_offer() {
	local line

	while IFS= read -r line; do
		printf -v line %q "$line"
		if [ "$line" != "''" ] && [ "${line:0:${#1}}" = "$1" ]; then
			COMPREPLY+=("$line")
		fi
	done
}

_coordctl() {
	local word=${COMP_WORDS[COMP_CWORD]} command="" verb="" words="" names="" i

	for ((i = 1; i < COMP_CWORD; i++)); do
		case ${COMP_WORDS[i]} in
		--socket | --url | --ca | --token-file) i=$((i + 1)) ;;
		--)
			_command_offset $((i + 1))
			return
			;;
		-*) ;;
		*)
			if [ -z "$command" ]; then
				command=${COMP_WORDS[i]}
			else
				verb=${verb:-${COMP_WORDS[i]}}
			fi
			;;
		esac
	done
	case $command:$verb in
	:) words="init join leave secret token status members clients restart events lock queue watch backup ca restore --socket --url --ca --token-file --json --help --version" ;;
	init:*) words="--address --ttl" ;;
	join:*) words="--client --address --learner" ;;
	token:) words="--client --name --ttl --secret-file list revoke" ;;
	token:*) words="--client --name --ttl --secret-file" ;;
	secret:) words="rotate" ;;
	secret:rotate) words="--secret-file" ;;
	members:) words="list add promote demote remove" ;;
	lock:) words="list run runs break" ;;
	queue:) words="list run push pop peek dead delayed requeue remove pause resume wait set" ;;
	lock:run) words="--max --max-time --once-per --no-retry --shared --nonblock --timeout --conflict-exit-code --ttl --" names=locks ;;
	lock:break) words="--token" names=locks ;;
	queue:run) words="--jobs --once --nonblock --timeout --delay --dead --line --max-time --grace --ttl --" names=queues ;;
	queue:push) words="--whole --delay --at --unique" names=queues ;;
	queue:pop) words="--whole --nonblock --timeout" names=queues ;;
	queue:peek | queue:dead | queue:delayed) words="--count" names=queues ;;
	queue:requeue | queue:remove | queue:pause | queue:resume) names=queues ;;
	queue:wait) words="--timeout" names=queues ;;
	queue:set) words="--max-deliveries --timeout --max-depth --backoff --max-backoff --keep-taken" names=queues ;;
	watch:*) words="--current --once" ;;
	backup:*) words="--dir" ;;
	restore:*) words="--dir --listen" ;;
	esac
	COMPREPLY=()
	_coordctl_offer "$word" < <(
		tr ' ' '\n' <<<"$words"
		[ -z "$names" ] || _coordctl_names "$names"
	)
	case ${COMP_WORDS[COMP_CWORD - 1]}:$command in
	--socket:* | --secret-file:* | --ca:* | --token-file:* | --dir:* | *:backup | *:restore)
		compopt -o filenames
		mapfile -t -O "${#COMPREPLY[@]}" COMPREPLY < <(compgen -f -- "$word")
		;;
	esac
}

complete -F _coordctl coordctl
