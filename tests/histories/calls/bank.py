"""Commits that move money between accounts, and readers of these accounts.

  transfer  the commit `name` gives each key in `serials` that serial, which is one more than the one that it has read.
            Most also make a new directory with a receipt. With `holds_lock`, the commit has an `if_lock`.
  balance   a read of `key` found the `serial` and the `amount` that the commit `name` has written, or a `torn` value.
            A missing key has the serial 0.
  receipts  a listing has found the directories of the commits with these `names` for the first time.
  audit     a commit that has only conditions asks whether the `amounts` of all accounts belong together.
"""

import errno
import os
import time

from calls.caller import READ_BYTES, Caller

ACCOUNTS = ["bank/a", "bank/b", "bank/c", "bank/d"]
RECEIPTS = "bank/receipts"
RECEIPTS_READ = 3  # after one listing: a reader that has just started finds all
OPENING_AMOUNT = 1000
TOTAL = OPENING_AMOUNT * len(ACCOUNTS)
# The sizes of values, and their weights. The second goes to Redis, and the third is staged by two entries of the log.
SIZES = {100: 16, 12_000: 3, 300_000: 1}
LOCK = "bank"
LEASE_S = 3
COMMIT_S = 0.02  # about so long a commit takes on a busy computer


def text_of(name, serial, amount, size):
    line = f"{name} {serial} {amount} {size}\n"
    return line * (size // len(line))


def account_in(text):
    if text is None:
        return dict(serial=0, amount=0)
    words = text.partition("\n")[0].split()
    if len(words) == 4 and "".join(words[1:]).isdigit() and text == text_of(*words[:3], int(words[3])):
        return dict(name=words[0], serial=int(words[1]), amount=int(words[2]))
    return dict(torn=f"{len(text)} bytes of {sorted(set(text.splitlines()))[:3]}", serial=0, amount=0)


def receipt_of(name):
    return f"{RECEIPTS}/{name}/receipt"


def conditions_of(balances):
    return {"if": [dict(key=balance.key, version=balance.version) for balance in balances]}


def read(caller, key):
    with caller.call("balance", key=key, way="file") as call:
        call.update(account_in(caller.read_file(f"cache/{key}")))
    return call


class Teller(Caller):
    pause_s = 0.15

    def prepare(self):
        os.makedirs(f"cache/{RECEIPTS}")
        with self.call("transfer", name=self.new_name(), serials=dict.fromkeys(ACCOUNTS, 1)) as call:
            self.http("/cache/commit", write=[self.write_of(call, key, OPENING_AMOUNT) for key in ACCOUNTS])

    def step(self):
        getattr(self, self.one_of(transfer=6, transfer_with_lock=1, audit=2, rewrite_file=1, rewrite_http=1))()

    def read_with_version(self, key):
        with self.call("balance", key=key, way=self.one_of(file=1, http=1)) as call:
            call.version, text = self.from_mount(key) if call.way == "file" else self.from_socket(key)
            call.update(account_in(text))
        return call

    def from_socket(self, key):
        answer = self.http("/cache/read", [404], key=key) or {}
        return answer.get("version", "0"), answer.get("value")

    def from_mount(self, key):
        file = self.open(f"cache/{key}", os.O_RDONLY)
        try:
            version = os.getxattr(file, "user.coordfs.version").decode()
        except OSError as error:
            if error.errno != errno.ESTALE:
                raise
            version = "0"  # the value has been replaced, so any condition may fail
        return version, os.read(file, READ_BYTES).decode(errors="replace")

    def write_of(self, transfer, key, amount):
        size, = self.random.choices(list(SIZES), list(SIZES.values()))
        return dict(key=key, value=text_of(transfer.name, transfer.serials[key], amount, size))

    def transfer(self, holds_lock=None, **if_lock):
        balances = [self.read_with_version(key) for key in self.random.sample(ACCOUNTS, self.random.choice([2, 2, 3]))]
        source, *targets = balances
        share = self.random.randint(0, source.amount // len(balances))
        amounts = {source.key: source.amount - share * len(targets), **{t.key: t.amount + share for t in targets}}
        serials = {balance.key: balance.serial + 1 for balance in balances}
        name = self.new_name()
        if self.chance(0.7):
            amounts[receipt_of(name)], serials[receipt_of(name)] = share, 1
        self.linger(0.1, 0.3)
        self.timing.meet_others()
        way = self.one_of(socket=3, parts=1, proxy=bool(self.mix.proxy) and not if_lock)  # the lease is not the token's
        with self.call("transfer", name=name, serials=serials, way=way, remote=way == "proxy",
                       holds_lock=holds_lock) as call:
            writes = [self.write_of(call, key, amount) for key, amount in amounts.items()]
            call.refused = not self.commit(call, writes, **conditions_of(balances), **if_lock)

    def commit(self, call, writes, **body):
        refusals = ["stale", *["not_held"] * ("if_lock" in body)]
        if call.way == "proxy":
            return self.run.cluster.proxy.ask(call, "/cache/commit", refusals, write=writes, **body)
        if call.way == "socket":
            return self.http("/cache/commit", refusals, write=writes, **body)
        first = self.http("/cache/commit", ["no_commit"], write=writes[:1], more=True)
        self.linger(0.1, 0.3)
        return first and self.http("/cache/commit", [*refusals, "no_commit"], commit=first["commit"], write=writes[1:],
                                   **body)

    def transfer_with_lock(self):
        """The lease holds the lock, has not got it, or has released it."""
        lock = dict(lock_id=LOCK, lease_id=self.new_name())
        holds_lock = self.http("/lock/acquire", ttl=LEASE_S, **lock)["granted"]
        if holds_lock and self.chance(0.4):
            self.http("/lock/release", ["not_held"], **lock)
            holds_lock = False
        self.transfer(holds_lock, if_lock=lock)
        if holds_lock:
            self.http("/lock/release", ["not_held"], **lock)

    def rewrite_file(self):
        """A plain write of the same bytes. It gives commits a version and bytes that only this machine has."""
        file = self.open(f"cache/{self.random.choice(ACCOUNTS)}", os.O_RDWR)
        start = os.pread(file, 50, 0)
        self.timing.meet_others()
        os.pwrite(file, start, 0)

    def rewrite_http(self):
        version, text = self.from_socket(key := self.random.choice(ACCOUNTS))
        self.timing.meet_others()
        self.http("/cache/write", ["stale"], key=key, value=text, version=version, sync=False)

    def audit(self, refusals=("stale",)):
        balances = [self.read_with_version(key) for key in ACCOUNTS]
        with self.call("audit", amounts=[balance.amount for balance in balances]) as call:
            call.refused = not self.http("/cache/commit", refusals, **conditions_of(balances))

    def finish(self):
        self.audit(refusals=())


class AccountReader(Caller):
    """Each has one account: a wait for another would last until the machine has caught up, and hide an old value."""

    per_machine = len(ACCOUNTS)

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.last_name = None

    def step(self):
        self.timing.meet_others()
        time.sleep(self.random.uniform(0, COMMIT_S))
        name = read(self, ACCOUNTS[self.index]).name
        if name and name != self.last_name:
            read(self, receipt_of(name))
        self.last_name = name


class ReceiptReader(Caller):
    """Lists the new directories, which a machine can show before the one that has committed them knows the outcome."""

    pause_s = 0.05

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.known = set()

    def step(self):
        with self.call("receipts") as call:
            names = set(os.listdir(f"cache/{RECEIPTS}"))
            call.names = sorted(names - self.known)
        self.known |= names
        for name in call.names[:RECEIPTS_READ]:
            read(self, receipt_of(name))
