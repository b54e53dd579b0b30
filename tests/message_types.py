"""message_types.py - finds protobuf messages that no test fills with random values, and that have no reason here.

A message is filled if a unit test NAME_fields_test.c names its descriptor, or that of a message that contains it.
"""
import re
import sys
from pathlib import Path

PRODUCT = "api", "common", "core", "ctl", "daemon", "fs"

# A reason counts only for the messages that it names, not for those inside them.
REASONS = {
    "only chooses among the frames": "Frame",
    "only older releases write it: released_data.sh": "SnapMessage",
    "a step of a protocol between nodes, which acts on it at once: the simulator checks the outcome": """
        Propose Refused KeepAlive KeepAliveAck ClusterTime WrongClock ClockProbe ClockAnswer Contact
        LockHandoff LockRevoke LeasesRenew LeasesRenewed QueueReturn QueueAsk QueueHeld
        CacheWant CacheLoan CacheStall CacheGrant CacheRecall CacheReturn CacheAsk CacheHeld
        SliceDigest SliceDiffers ProofWant Proof""",
    "names or carries a piece of opaque bytes": """
        Fetch Fetched Upload Uploaded Feed ChunkWant ChunkOffer SnapshotWant SnapshotPart""",
    "a server fills it from what it knows of a client's link": "Routed ClientLinks ClientOverdue ServerView",
    "made from applied commands: the simulator compares a client's state with the servers'": """
        FeedBatch FeedRecord FeedResult FeedQueueEvent""",
    "measured by its sender, with no fact of a caller: health_test.c": "Health Condition Progress Settings Setting",
    "a server fills it from the requests that it has accepted: token_uses_test.c": "TokenUses TokenUse",
    "made from the state of a backup, and compared with the restored queue: queue_restore.sh": "RestorePart",
    "a server answers its own front-ends by them too: history_test.c": "HistoryQuestion HistoryAnswer HistoryItem",
    "a handshake, which its receiver checks and does not pass on": "ClientHello channel.Hello channel.Welcome",
    "a part of a handshake: cluster/moves.sh checks the outcome": "channel.Move",
}


def read_messages():
    """Returns the fields of each message: {"package.Message": {"field": "package.Type"}}."""
    messages = {}
    for path in (path for top in PRODUCT for path in Path(top).rglob("*.proto")):
        text = re.sub(r"//.*", "", path.read_text())
        package = re.search(r"package (\w+);", text)[1]
        for name, body in re.findall(r"^message (\w+)(.*?)(?=^message |\Z)", text, re.M | re.S):
            fields = re.findall(r"(\w+) +(\w+) *= *\d", body)
            messages[f"{package}.{name}"] = {field: f"{package}.{kind}" for kind, field in fields}
    return messages


def filled_by(test, messages):
    left_out = " ".join(re.findall(r'"([^"]*)",\s*\.is_left_out', test)).split()
    roots = re.findall(r"&(\w+?)__(\w+)__descriptor", test)
    todo = [f"{package}.{name.title().replace('_', '')}" for package, name in roots]
    filled = set()
    while todo:
        name = todo.pop()
        if name in messages and name not in filled:
            filled.add(name)
            todo += [kind for field, kind in messages[name].items() if f"{name.split('.')[1]}.{field}" not in left_out]
    return filled


def faults():
    messages = read_messages()
    tests = Path("tests/unit").glob("*/*_fields_test.c")
    unfilled = set(messages).difference(*(filled_by(path.read_text(), messages) for path in tests))
    listed = {name if "." in name else f"wire.{name}" for names in REASONS.values() for name in names.split()}
    for name in sorted(unfilled - listed):
        yield f"no test fills {name}: add it to one (see tests/README.md), or give a reason in {sys.argv[0]}"
    for name in sorted(listed - unfilled):
        yield f"{name} is filled by a test, or is gone: remove it from {sys.argv[0]}"


sys.exit("\n".join(faults()) or None)
