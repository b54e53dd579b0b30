"""A command whose steps a caller decides, for coordctl and flock(1)."""

import contextlib
import socket
import subprocess

FINAL = "final\n"
GREETING = 'echo "started:$COORDFS_TOKEN:$COORDFS_DELIVERIES:$COORDFS_MESSAGE"; '
BESIDE_STDOUT = ["sh", "-c", 'exec "$@" 8>&1', "sh"]  # `queue run` takes the output of a job for its result
TRAPS = {"ends": "", "goes_on": "trap '' TERM; ", "exits_with_0": "trap 'exit 0' TERM; "}


class CommandError(OSError):
    """A program has ended in a way that the caller does not expect."""


class Shell:
    """A shell, in a child of the command of a supervising program, that runs the lines which the caller sends."""

    def __init__(self, supervisor, at_sigterm):
        self.socket, theirs = socket.socketpair()
        self.answers = self.socket.makefile()
        script = "exec >&8 8>&-; " + TRAPS[at_sigterm] + GREETING + "sh <&1; exit $?"
        with theirs:
            self.process = subprocess.Popen([*BESIDE_STDOUT, *supervisor, "sh", "-c", script],
                                            stdin=subprocess.DEVNULL, stdout=theirs, stderr=subprocess.PIPE)
        self.said = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.end(1)

    def starts(self):
        """Waits until the command runs, or its supervisor has ended without it."""
        line = self.answers.readline()
        self.variables = dict(zip(["TOKEN", "DELIVERIES", "MESSAGE"], line[:-1].split(":")[1:]))
        return line.endswith("\n")

    def send(self, line):
        self.socket.sendall(line.encode() + b"\n")

    def ask(self, line):
        """Runs a line that prints one line."""
        answer = ""
        with contextlib.suppress(ConnectionError):
            self.send(line)
            answer = self.answers.readline()
        if not answer:
            raise CommandError("the command has ended")
        return answer[:-1]

    def write_unsynced(self, path):
        """As Caller.write_unsynced()."""
        if self.ask(f"echo draft >{path} && sync {path} && echo {FINAL.strip()} >{path}; echo $?") != "0":
            raise CommandError(f"cannot write {path}")

    def stop(self, signal):
        """Signals the supervisor, and waits for its end. The command must not go on at SIGTERM."""
        self.process.send_signal(signal)
        self.process.wait()

    def end(self, status):
        """Lets the command exit with the status, and returns that of the supervisor."""
        if self.said is None:
            with contextlib.suppress(OSError):
                self.send(f"exit {status}")
            self.said = self.process.communicate()[1].decode(errors="replace").strip()
            self.answers.close()
            self.socket.close()
        return self.process.returncode

    def must_end_with(self, status, *expected):
        if self.end(status) not in expected:
            raise CommandError(f"status {self.process.returncode}: {self.said}")
