"""Combines producers and workers from a language, a shell, a redirection, child processes and a way of ending.

A producer copies the file $D/list to the queue $Q. A worker follows the rules of the contract: it appends each
job that has succeeded to $D/done, and ends at the job b, with which it fails or succeeds.
"""

from collections import namedtuple

# `fails` is "exit" or "kill", or None. `closes`: the program closes the queue before it ends.
Program = namedtuple("Program", "shell script code fails closes")
Language = namedtuple("Language", "run ends write close read")

SHELLS = ["bash", "dash", "zsh", "busybox sh"]

# Each text is code in its language. `write` and `read` find the name of the queue in $F.
LANGUAGES = {
    "python3": Language(
        run='python3 -S -c "import os, sys\n$CODE"',
        ends={None: ["sys.exit(0)"], "exit": ["sys.exit(1)", "1 / 0"], "kill": ["os.kill(os.getpid(), 9)"]},
        write='q = open(os.environ["F"], "w"); q.write(open(os.environ["D"] + "/list").read()); q.flush(); ',
        close="q.close(); ",
        read='for job in open(os.environ["F"]):\n'
             '    if job == "b\\n" and FAILS: END\n'
             '    with open(os.environ["D"] + "/done", "a") as done: done.write(job)\n'
             '    if job == "b\\n": END'),
    "perl": Language(
        run='perl -e "$CODE"',
        ends={None: ["exit 0"], "exit": ["exit 1", "die"], "kill": ["kill 9, $$"]},
        write='open(L, "$ENV{D}/list"); open(Q, ">", $ENV{F}) or die; Q->autoflush; print Q <L> or die; ',
        close="close Q or die; ",
        read='open(Q, $ENV{F}) or die; while (<Q>) { if ($_ eq "b\\n" && FAILS) { END }'
             ' open(D, ">>$ENV{D}/done"); print D; close D; if ($_ eq "b\\n") { END } }'),
    "ruby": Language(
        run='ruby --disable-gems -e "$CODE"',
        ends={None: ["exit 0"], "exit": ["exit 1", "raise"], "kill": ["Process.kill(9, $$)"]},
        write='q = File.open(ENV["F"], "w"); q.write(File.read(ENV["D"] + "/list")); q.flush; ',
        close="q.close; ",
        read='File.foreach(ENV["F"]) { |job| (END) if job == "b\\n" && FAILS == 1;'
             ' File.write(ENV["D"] + "/done", job, mode: "a"); (END) if job == "b\\n" }'),
    "php": Language(
        run='php -n -r "$CODE;"',
        ends={None: ["exit(0)"], "exit": ["exit(1)", "throw new Exception()"],
              "kill": ['exec("kill -9 " . getmypid())']},
        write='$t = file_get_contents(getenv("D") . "/list"); $q = fopen(getenv("F"), "w");'
              ' if (fwrite($q, $t) !== strlen($t)) exit(1); ',
        close="fclose($q); ",
        read='$q = fopen(getenv("F"), "r"); while ($job = fgets($q)) { if ($job == "b\\n" && FAILS) END;'
             ' file_put_contents(getenv("D") . "/done", $job, FILE_APPEND); if ($job == "b\\n") END; }'),
    "node": Language(
        run='node -e "$CODE"',
        ends={None: ["process.exit(0)"], "exit": ["process.exit(1)", "throw 1"],
              "kill": ["process.kill(process.pid, 9)"]},
        write='q = fs.openSync(process.env.F, "w"); fs.writeFileSync(q, fs.readFileSync(process.env.D + "/list")); ',
        close="fs.closeSync(q); ",
        read='q = fs.openSync(process.env.F); b = Buffer.alloc(99); while (n = fs.readSync(q, b)) {'
             ' job = b.toString("utf8", 0, n); if (job == "b\\n" && FAILS) END;'
             ' fs.appendFileSync(process.env.D + "/done", job); if (job == "b\\n") END }'),
}

SHELL_ENDS = {
    None: ["exit 0", "exec true"],
    "exit": ["exit 1", "exit 255", "exec false", ": ${unset?}"],
    "kill": ["kill -KILL $ME", "kill -TERM $ME; sleep 9", "kill -KILL 0"],
}
# A subshell has the $$ of its parent.
OWN_PID = "ME=$(exec sh -c 'echo $PPID' </dev/null)"
CHILDREN = [":", ":", ":", "sleep 1 &", "(sleep 0.5; :) &", "trap 'sleep 0.2' EXIT", "trap 'wc -l <$Q@peek' EXIT"]
WRAPPERS = ["", "", "", "timeout 60", "nohup", "setsid -w", "flock $D/lock"]


def a_language(random, is_installed):
    names = ["perl", "python3"] * 3 + list(LANGUAGES)  # the others are slow to start
    return LANGUAGES[random.choice([name for name in names if is_installed(name)])]


def producer(random, is_installed):
    shell, fails = random.choice(SHELLS), random.choice([None, None, "exit", "kill"])
    closes = random.random() < 0.4
    if random.random() < 0.5:
        language = a_language(random, is_installed)
        code = language.write + language.close * closes + random.choice(language.ends[fails])
        script = f"export F=$Q; {random.choice(WRAPPERS)} {language.run}" + random.choice(["", "; exit $?"])
        return Program(shell, script, code, fails, closes or fails == "exit")  # a runtime closes files at its exit
    # The last byte of the variable keeps the shell from dropping the newline before it.
    write = random.choice(['printf %s "${LIST%.}"'] * 2 + ["cat $D/list", "dd if=$D/list bs=1000"] * (not fails))
    if shell == "zsh":  # its printf succeeds after a failed write of a long text, also to /dev/full
        write = write.replace("printf %s", "zmodload zsh/system && syswrite --")
    end = random.choice(SHELL_ENDS[fails])
    if closes:
        form = random.choice(["WRITE >$Q || exit 1; END", "exec 3>>$Q && WRITE >&3 || exit 1; exec 3>&-; END"])
    else:
        form = random.choice(["exec >$Q && WRITE || exit 1; END", "exec 3>$Q && WRITE >&3 || exit 1; END"])
    script = f"{OWN_PID}; LIST=$(cat $D/list; echo .); " + form.replace("WRITE", write).replace("END", end)
    return Program(shell, script, "", fails, closes)


def worker(random, is_installed):
    shell, fails = random.choice(SHELLS), random.choice([None, "exit", "exit", "kill"])
    if random.random() < 0.4:
        language = a_language(random, is_installed)
        code = language.read.replace("END", random.choice(language.ends[fails])).replace("FAILS", str(int(bool(fails))))
        script = f"export F=$Q; {random.choice(WRAPPERS)} {language.run}" + random.choice(["", "; true"])
        return Program(shell, script, code, fails, closes=False)
    form, file = random.choice([
        ("exec <$Q; LOOP", 0), ("exec 3<$Q; LOOP", 3), ("( exec 3<$Q; LOOP ); true", 3), ("{ LOOP; } <$Q", 0),
        ("{ LOOP; } 3<$Q", 3), ("main() { LOOP; }; main <$Q", 0), ("( exec 3<$Q; LOOP ) & wait", 3)])
    read = random.choice(["read -r job <&FD", "read -r job <&FD", 'job=$(head -n 1 <&FD) && [ -n "$job" ]'])
    work = random.choice([":", "sh -c :", "sleep 0.3", "yes | head -n 1", "sh -c 'exit 1'", "head -n 1 $Q@peek"])
    end = f'if [ "$job" = b ]; then {random.choice(SHELL_ENDS[fails])}; fi'
    record = 'echo "$job" >>$D/done'
    steps = f"{end}; {record}" if fails else f"{record}; {end}"
    loop = f"{OWN_PID}; {random.choice(CHILDREN)}\nwhile {read}; do {{ {work}; }} </dev/null; {steps}; done"
    return Program(shell, form.replace("LOOP", loop.replace("FD", str(file))), "", fails, closes=False)
