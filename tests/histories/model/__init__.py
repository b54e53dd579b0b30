"""The model of docs/reference/contract.md: rules that every history must obey."""

from model import (bank, batches, bulk, causes, cluster, cron, ephemeral, failures, hangs, jobs, leases, locks, once,
                   past, programs, services, status, values, watcher)

__all__ = ["bank", "batches", "bulk", "causes", "cluster", "cron", "ephemeral", "failures", "hangs", "jobs", "leases",
           "locks", "once", "past", "programs", "services", "status", "values", "watcher"]
