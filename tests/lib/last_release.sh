# shellcheck shell=bash
# last_release.sh - builds the last release from the history of git, for the tests that upgrade from it. Source it at the top of the tree.

RELEASE_COMMIT=94c2eff45f44757fee0cc8b06baed666015ffd3b # 0.8.0

# Builds without optimisation, to save time. Its folder has no .git, so git must not look for one above it.
compile_last_release() { # FOLDER
	rm -rf "$1" && mkdir "$1" &&
		git archive "$RELEASE_COMMIT" | tar -C "$1" -x &&
		GIT_CEILING_DIRECTORIES=${1%/*} meson setup "$1/build" "$1" --buildtype=plain -Dtests=false &&
		GIT_CEILING_DIRECTORIES=${1%/*} nice ninja -C "$1/build" -j 2 coordd coordctl &&
		touch "$1/is-built"
}

# last_release BUILD: prints COORDFS_OLDER, or else the directory with the programs of the last release, which is built once within BUILD.
# Fails with 2 if git lacks that release, and with 1 if it cannot be built.
last_release() (
	folder=$(realpath -m "$1/release-$RELEASE_COMMIT")

	exec 9<"$1"
	flock 9 # another test may be building it
	if [ -z "${COORDFS_OLDER:-}" ] && [ ! -e "$folder/is-built" ]; then
		git cat-file -e "$RELEASE_COMMIT^{tree}" 2>/dev/null || exit 2
		if ! said=$(compile_last_release "$folder" 2>&1); then
			tail -n 40 <<<"$said" | sed 's/^/  /' >&2
			exit 1
		fi
	fi
	echo "${COORDFS_OLDER:-$folder/build}"
)
