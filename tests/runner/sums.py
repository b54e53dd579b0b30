#!/usr/bin/env python3
"""sums.py BUILD... - reads the labels of tests, and prints each with a checksum of all that its result depends on.

A label is "KIND, PLACE: NAME". The checksum covers the programs of the builds, the files of the test, and the variables
COORDFS_*. In doubt a file counts: a needless run costs only time. The commit and the +dev that --version
prints do not count.
"""

import functools
import hashlib
import json
import os
import re
import sys
from collections.abc import Iterable
from pathlib import Path

PRODUCT = "api common core ctl daemon fs coordd.p coordctl.p".split()  # the folders of a build with its objects
STAMPS = ("etc_commit.c.o", "etc_version.c.o")  # the number of the version is also in debian/
SCRIPTS = "mount-cluster.sh etc debian docker"  # users run these too
MANUAL = "docs README.md CHANGELOG.md CONTRIBUTING.md"
READ_BY_SUITE = {"unit": f"{MANUAL} bench/charts", "sim": "tests/sim/scenarios", "fuzz": "tests/fuzz/corpus"}
HARMLESS = {f"COORDFS_{name}" for name in ("BUILD", "SLOT", "JOBS", "SLOW", "CASE_S", "CROWDED")}

MOUNT_TESTS = {script.stem: script for script in Path("tests/mount").glob("*/*.sh")}


def below(*tops: str | Path) -> set[Path]:
    found = {path for top in map(Path, tops) for path in (top, *top.rglob("*"))}
    return {path for path in found if path.is_file() and "__pycache__" not in path.parts}


@functools.cache
def content(path: Path) -> str:
    return f"{path} {hashlib.sha256(path.read_bytes()).hexdigest()}"


def checksum(files: Iterable[Path], *facts: object) -> str:
    return hashlib.sha256(repr([*map(content, sorted(files)), *facts]).encode()).hexdigest()


@functools.cache
def files_in(folders: str) -> set[Path]:
    return below(*folders.split())


@functools.cache
def own_files(test: str) -> set[Path]:
    return below(MOUNT_TESTS[test], MOUNT_TESTS[test].with_suffix(""))


@functools.cache
def named_by(file: Path) -> set[Path]:
    """The files that a script may use, by the names outside its comments."""
    if file.suffix not in (".sh", ".py"):
        return set()
    code = re.sub(r"(?m)(^|\s)#( .*)?$", "", file.read_text())
    words = set(re.findall(r"[\w.-]+", code))
    named = {path for path in files_in("tests/lib tests/kernel tests/mount/lists.sh") if path.name in words}
    if re.search(r"docs/|README|CHANGELOG|CONTRIBUTING", code):
        named |= files_in(MANUAL)
    if file.parts[1] == "mount" and file.name != "lists.sh":
        if "run.sh" in words:
            named |= files_in("tests")
        if re.search(r"\.sh\b", re.sub(r"(lib|etc)/[\w/]+\.sh|mount-cluster\.sh", "", code)):  # it may run other tests
            named = named.union(*(own_files(test) for test in MOUNT_TESTS if {test, f"{test}.sh"} & words))
    return named


@functools.cache
def shared_by_mount_tests() -> set[Path]:
    of_one_test = set[Path]().union(*map(own_files, MOUNT_TESTS))
    return files_in("tests/mount tests/lib/python bench") - of_one_test


def mount_files(test: str) -> set[Path]:
    files, new = set[Path](), own_files(test) if test in MOUNT_TESTS else set()
    while new:
        files |= new
        new = set[Path]().union(*map(named_by, new)) - files
    return files | shared_by_mount_tests()


@functools.cache
def meson_tests(build: str) -> dict[str, tuple[list[str], object]]:
    tests = json.loads(Path(build, "meson-info/intro-tests.json").read_text())
    return {test["name"]: (test["cmd"], test["env"]) for test in tests}


def test_sum(label: str) -> str:
    kind, place, name = re.split(", |: ", label)
    if kind in READ_BY_SUITE:
        command, variables = meson_tests(place)[name]
        programs = below(f"{place}/tests/unit/libunit_core.so", *filter(os.path.isfile, command))
        return checksum(programs | files_in(READ_BY_SUITE[kind]), command, variables)
    if kind == "mount":
        return checksum(mount_files(name.removeprefix("clients_")))
    if kind == "histories":
        return checksum(files_in("tests/histories"))
    if kind == "released":
        return checksum(files_in("tests/release/differences.txt"))
    return checksum(files_in(" ".join(top for top in os.listdir() if not re.match(r"build|(cluster|\.git)$", top))))


def main() -> None:
    built = below(*(f"{build}/{folder}" for build in sys.argv[1:] for folder in PRODUCT))
    objects = {path for path in built if path.suffix == ".o" and not path.name.endswith(STAMPS)}
    names = sorted(name for name in os.environ if name.startswith("COORDFS_") and name not in HARMLESS)
    variables = [(name, os.environ[name]) for name in names]
    programs = checksum(objects | files_in(SCRIPTS), variables, os.geteuid())
    for label in sys.stdin.read().splitlines():
        print(checksum([], programs, label, test_sum(label))[:32], label)


main()
