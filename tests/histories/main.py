"""Runs real clusters from seeds, records what each caller is told, and checks that against docs/reference/contract.md.

Without --seed and --minutes it runs the fixed seeds. A seed fixes the cluster, the kinds of call and the faults, but
not their timing, so a failure may need a few runs to come again. The history and the logs of a failed run are kept.
"""

import argparse
import concurrent.futures
import itertools
import os
import pickle
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

sys.dont_write_bytecode = True

import model_test  # noqa: E402
from calls import WORKLOADS  # noqa: E402
from faults import Faults  # noqa: E402
from history import History  # noqa: E402
from mix import FIXED_SEEDS, Mix, fixed_seeds  # noqa: E402
from redis_faults import BAD_DAYS  # noqa: E402
from report import Verdict, judge, passes  # noqa: E402
from rig import proxy, runtimes  # noqa: E402
from rig.system import now  # noqa: E402
from run import Run  # noqa: E402

SANITIZED_EVERY = 5
PROCESSORS_PER_SEED = 2  # a cluster and its callers: with less, calls on healthy machines can take as long as --timeo
LIMIT_S = 420  # beyond --seconds, a run has hung
DEVICES = ["/dev/fuse", "/dev/loop-control", "/dev/net/tun"]
NAMESPACES = ["unshare", "--mount", "--net", "--pid", "--fork", "--mount-proc", "--kill-child"]


def names_among(known):
    def names(text):
        if unknown := set(text.split(",")) - set(known):
            raise argparse.ArgumentTypeError(f"there is no {min(unknown)}; choose from {', '.join(known)}")
        return text.split(",")

    return names


def arguments():
    parser = argparse.ArgumentParser(prog="tests/run.sh histories", description=__doc__)
    parser.add_argument("--build", required=True, type=Path, help="the build directory; tests/run.sh gives it")
    parser.add_argument("--programs", type=Path, help="test the coordd and coordctl of this directory instead")
    parser.add_argument("--sanitized", type=Path, help="a build with sanitizers, for every fifth seed")
    parser.add_argument("--seed", type=int, nargs="+", help="run these seeds")
    parser.add_argument("--fixed", type=int, default=FIXED_SEEDS, metavar="N", help="so many fixed seeds (%(default)s)")
    parser.add_argument("--minutes", type=float, help="draw new seeds for so long")
    parser.add_argument("--seconds", type=float, default=30, help="for so long a run has faults (30)")
    jobs = max(1, len(os.sched_getaffinity(0)) // PROCESSORS_PER_SEED)
    parser.add_argument("--jobs", type=int, default=jobs, help="so many seeds run at a time (%(default)s)")
    parser.add_argument("--workloads", type=names_among(WORKLOADS), help=f"only some of {', '.join(WORKLOADS)}")
    languages = runtimes.LANGUAGES
    parser.add_argument("--services", type=names_among(languages), help=f"run those in {', '.join(languages)}")
    kinds = Faults.KINDS + BAD_DAYS
    parser.add_argument("--faults", type=names_among(kinds), help=f"only some of {', '.join(kinds)}")
    parser.add_argument("--proxy", choices=proxy.KINDS, help="give each run this proxy")
    parser.add_argument("--keep", action="store_true", help="also keep the histories of the runs that pass")
    parser.add_argument("--judge", type=Path, nargs="+", metavar="DIR", help="only check the histories of earlier runs")
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    return parser.parse_args()


def run_inside(logs):
    """The first process of a seed's namespaces. It adopts orphans, and its end kills them."""
    if child := os.fork():
        while (ended := os.wait())[0] != child:
            pass
        return os.waitstatus_to_exitcode(ended[1])
    mix, programs, disk_program = pickle.loads((logs / "plan").read_bytes())
    history = Run(mix, programs, disk_program, logs).history()
    (logs / "verdict").write_bytes(pickle.dumps(judge(history)))
    if history.calls("no_exit_status"):
        print(f"skip seed {mix.seed}, the rules for programs: the kernel hides exit statuses")
    kinds = [fault.kind for fault in history.faults if fault.kind != "lost_session"]
    stalls = kinds.count("stall")
    print(f"{len(history.entries) - len(history.faults)} calls, {stalls} stalls, {len(kinds) - stalls} faults")
    return 0


def judge_again(directories):
    total = Verdict()
    for logs in directories:
        mix = pickle.loads((logs / "plan").read_bytes())[0]
        total.add(verdict := judge(History.load(mix, logs / "history")))
        print(f"{'not ok' if verdict.broken else 'ok'} {logs}: {mix}")
    total.print_table()
    return 1 if total.broken else 0


class Seeds:
    def __init__(self, options):
        self.options = options
        self.lock = threading.Lock()
        self.running = set()
        self.total = Verdict()
        self.is_stopped = self.has_skipped = False
        self.are_fixed = not options.seed and not options.minutes
        if options.seed or self.are_fixed:
            self.seeds = iter(options.seed or fixed_seeds(options.fixed))
        else:
            end = now() + 60 * options.minutes
            self.seeds = itertools.takewhile(lambda _: now() < end, itertools.count(random.randrange(10**9)))

    def stop(self, *_):
        self.is_stopped = True
        for process in list(self.running):
            process.kill()

    def work(self):
        """Runs seeds until none is left, and returns whether all were right."""
        are_right = True
        while not self.is_stopped:
            with self.lock:
                seed = next(self.seeds, None)
            if seed is None:
                return are_right
            are_right &= self.report(seed)
        return False

    def report(self, seed):
        lines = []
        verdict, label = self.run(seed, lines)

        def run_again():
            if not self.are_fixed or self.is_stopped:
                return None
            lines.append(f"  seed {seed} has broken only rules about time, and runs again")
            return self.run(seed, lines)[0]

        is_right = passes(verdict, run_again)
        with self.lock:
            self.total.add(verdict or Verdict())
            self.has_skipped |= any(line.startswith("skip ") for line in lines)
            print(*lines, f"{'ok' if is_right else 'not ok'} {label}", sep="\n", flush=True)
        return is_right

    def summarize(self):
        """Prints the table. Returns false if the fixed seeds have run in full, and a rule has judged nothing."""
        o, idle = self.options, self.total.idle_rules()
        self.total.print_table()
        is_narrowed = o.fixed < FIXED_SEEDS or o.workloads or o.services or o.faults
        if not self.are_fixed or is_narrowed or self.has_skipped:
            return True
        print(f"not ok these rules have judged nothing: {', '.join(idle)}" if idle else "ok each rule has judged calls")
        return not idle

    def run(self, seed, lines):
        """Adds what the run says to the lines. Returns its verdict, or None if it has none, and its name."""
        o, began = self.options, now()
        mix = Mix(seed, o.seconds, o.workloads, o.faults, o.proxy, o.services)
        if mix.proxy and not proxy.program_of(mix.proxy):
            lines.append(f"skip seed {seed}, the calls with leases, keys and --url: {mix.proxy} is not installed")
            mix.proxy = None
        for language in (language for language in mix.services if not runtimes.is_installed(language)):
            lines.append(f"skip seed {seed}, the service in {language}: {runtimes.TOOLS[language]} is not installed")
        mix.services = list(filter(runtimes.is_installed, mix.services))
        programs = o.programs or (o.sanitized if o.sanitized and seed % SANITIZED_EVERY == 0 else o.build)
        logs = Path(tempfile.mkdtemp(prefix=f"coordfs-history-{seed}.", dir="/var/tmp"))
        logs.chmod(0o755)
        for language in mix.services:
            runtimes.build(language, logs)
        disk_program = o.build.resolve() / "tests/histories/histories_disk"
        (logs / "plan").write_bytes(pickle.dumps((mix, programs.resolve(), disk_program)))
        status, said = self.execute(logs)
        lines += said
        verdict = pickle.loads((logs / "verdict").read_bytes()) if status == 0 else None
        counts = f"{lines.pop()}, " if lines and lines[-1].endswith(" faults") else ""
        if (verdict and not verdict.broken and not o.keep) or self.is_stopped:
            shutil.rmtree(logs)
        else:
            lines.append(f"  'tests/run.sh histories --seed {seed}' repeats it; {logs} has the history and the logs")
        return verdict, f"seed {seed}: {mix} ({counts}{now() - began:.0f} s, {programs})"

    def execute(self, logs):
        # Timing matters to a cluster, so it goes before the compilers and linters that may run beside it.
        words = ["nice", "-n", "-10", *NAMESPACES, sys.executable, __file__, "--build", ".", "--inside", logs]
        with open(logs / "output", "w") as output:
            process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        self.running.add(process)
        try:
            process.wait(self.options.seconds + LIMIT_S)
        except subprocess.TimeoutExpired:
            process.kill()
            return process.wait(), ["  the run has hung"]
        finally:
            self.running.remove(process)
        return process.returncode, (logs / "output").read_text().splitlines()


def main():
    options = arguments()
    if options.inside:
        return run_inside(options.inside)
    if options.judge:
        return judge_again(options.judge)
    for test in () if options.seed else model_test.TESTS:
        test()
        print(f"ok the model: {test.__name__}", flush=True)
    if any(subprocess.run([*NAMESPACES, "test", "-w", device]).returncode != 0 for device in DEVICES):
        print(f"skip all seeds: they need root, namespaces, {', '.join(DEVICES)}")
        return 0
    seeds = Seeds(options)
    signal.signal(signal.SIGTERM, seeds.stop)
    signal.signal(signal.SIGINT, seeds.stop)
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        are_right = [worker.result() for worker in [pool.submit(seeds.work) for _ in range(options.jobs)]]
    return 0 if seeds.summarize() and all(are_right) else 1


if __name__ == "__main__":
    sys.exit(main())
