#!/bin/sh
# commit.sh - prints the commit that these sources are of, for --version.

# git archive, which makes the tarballs, puts the commit here (export-subst in .gitattributes).
# shellcheck disable=SC2016
archived='$Format:%H$'
top=$(dirname "$0")/..

case $archived in
*Format*) commit=$(git --git-dir="$top/.git" rev-parse HEAD 2>/dev/null) || commit=unknown ;;
*) commit=$archived ;;
esac
printf '%.7s\n' "$commit"
