#!/bin/sh
# idle.sh COMMAND... - runs a test of meson with the niceness that meson has.
#
# meson gives each test a session of its own, and the kernel shares the processors among sessions, whatever the
# niceness of their processes: see "The autogroup feature" in sched(7).

{ nice >/proc/self/autogroup; } 2>/dev/null || true # the kernel may lack the feature
exec "$@"
