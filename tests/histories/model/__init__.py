"""The model of docs/guarantees.md: rules that every history must obey."""

from model import (causes, cluster, cron, ephemeral, failures, jobs, leases, locks, once, programs, status, values,
                   watcher)

__all__ = ["causes", "cluster", "cron", "ephemeral", "failures", "jobs", "leases", "locks", "once", "programs",
           "status", "values", "watcher"]
