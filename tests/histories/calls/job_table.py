"""The kinds of workers, the settings of a queue, and the ways in which a run ends.

tests/mount/queues/queue_table.py tries all their combinations, and the histories draw from them.
"""

WORKERS = ("file", "socket", "url", "http", "lease")

# A value for each setting. None of them may change the fate of a job that is running.
SETTINGS = dict(max_deliveries=1, timeout=3600, max_depth=100000, keep_taken=False, backoff=0.3, max_backoff=1,
                paused=True, free_key=True, whole_lines=True, keep_results=3600, rate="1000/s", protect=True)

# What becomes of a job with one delivery, for each of WORKERS. A job that is waiting has no failure.
FATES = dict(
    success=("done", "done", "done", "done", "done"),
    failure=("dead", "dead", "dead", "dead", "dead"),
    sigkill=("dead", "dead", "dead", "dead", "dead"),
    sigterm=("dead", "waiting", "waiting", "waiting", "waiting"),
    stop=("dead", "dead", "done", "dead", "done"),
    shutdown=("dead", "dead", "done", "dead", "done"),  # of the whole cluster
    outage=("dead", "dead", "done", "dead", "done"),
    restore=("waiting", "waiting", "waiting", "waiting", "waiting"),
    removal=("waiting", "waiting", "waiting", "waiting", "waiting"),  # the same push, to a new queue of that name
)
