#!/bin/sh
# programs.sh BUILD DIR - fills DIR with what Dockerfile.node takes from a build: the two programs, their licence, and the list of the
# Debian packages that have their shared libraries.
set -eu

mkdir -p "$2"
cp "$(dirname "$0")/../LICENSE" "$2/"
for program in coordd coordctl; do
	strip -o "$2/$program" "$1/$program"
done
{
	objdump -p "$2/coordd" "$2/coordctl" | awk '$1 == "NEEDED" { print $2 }'
	echo libcurl.so.4 # the programs load it when they need it
} | sed 's|^|*/lib/*-linux-gnu*/|' | xargs dpkg -S | cut -d : -f 1 | sort -u >"$2/packages"
