"""The workloads. Each is a list of the kinds of caller that it needs."""

from calls.bank import AccountReader, ReceiptReader, Teller
from calls.batches import PacedWorker, Sender
from calls.cron import Cron, NamedCron, RestoredCron
from calls.ephemeral import Instance, Observer
from calls.jobs import Producer
from calls.locks import Locker
from calls.once import PeriodicJob
from calls.past import PastReader, PastWriter
from calls.programs import Programs
from calls.proxied import KeyedProducer, ProxiedWorker
from calls.values import Committer, Values
from calls.waiters import Waiter
from calls.watcher import Changer, Watcher
from calls.workers import Worker
from calls.writes import LockedUpdates, OwnValues

WORKLOADS = {
    "values": [Values, Committer],
    "writes": [LockedUpdates, OwnValues],
    "locks": [Locker, Waiter],
    "jobs": [Producer, Worker, Sender, PacedWorker],
    "programs": [Programs],
    "once": [PeriodicJob],
    "cron": [Cron, NamedCron, RestoredCron],
    "ephemeral": [Instance, Observer],
    "watcher": [Changer, Watcher],
    "past": [PastWriter, PastReader],
    "bank": [Teller, AccountReader, ReceiptReader],
}
BEHIND_A_PROXY = [KeyedProducer, ProxiedWorker]  # in every run that has one
