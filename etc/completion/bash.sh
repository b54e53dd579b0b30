# shellcheck shell=bash
# Completion of coordctl and coordd for bash. The program says what a word may become: see common/cli.h.

_coordfs() {
	local -a words
	local kind word begun

	# COMP_WORDS is also split at = and :. The x keeps an empty last word.
	# shellcheck disable=SC2162 # a backslash quotes, as on the command line
	read -a words <<<"${COMP_LINE:0:COMP_POINT}x"
	words[-1]=${words[-1]%x}
	words=("${words[@]#[\"\']}")
	words=("${words[@]%[\"\']}")
	words=("${words[@]/#\~\//$HOME/}")
	begun=${words[-1]%"${2//\\/}"} # the part of the word that bash does not replace
	[ "$begun" != "${words[-1]}" ] || [ -z "$2" ] || begun=
	COMPREPLY=()
	while IFS=$'\t' read -r kind word _; do
		case $kind in
		word) # Other users choose the names of locks and queues, so the shell must never expand them.
			printf -v word %q "${word#"$begun"}"
			COMPREPLY+=("$word")
			;;
		files) compopt -o default ;;
		command)
			if declare -F _command_offset >/dev/null; then # of bash-completion
				_command_offset $((COMP_CWORD + 1 - word)) </dev/null
			else
				compopt -o bashdefault -o default
			fi
			;;
		esac
	done < <("${words[0]}" --complete "${words[@]:1}" 2>/dev/null)
}

complete -F _coordfs coordctl coordd
