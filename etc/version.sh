#!/bin/sh
# version.sh - prints the version of these sources, for --version and the names of downloads.
#
# Only the commit that etc/release.sh has made is a release, and only without changes. Any other sources have +dev behind the
# number of the last release.

top=$(dirname "$0")/..
number=$(sed -n "s/^  version: '\(.*\)',/\1/p" "$top/meson.build")

# git archive, which makes the tarballs, puts the subject of the commit here (export-subst in .gitattributes).
read -r archived <<'END'
subject $Format:%s$
END

own_git() { git --no-optional-locks --git-dir="$top/.git" --work-tree="$top" "$@" 2>/dev/null; }

is_release() {
	[ "$archived" != "subject release: $number" ] || return 0
	[ "$(own_git log -1 --no-show-signature --format=%s)" = "release: $number" ] &&
		changes=$(own_git status --porcelain --untracked-files=no) && [ -z "$changes" ]
}

if is_release; then
	echo "$number"
else
	echo "$number+dev"
fi
