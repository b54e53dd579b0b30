#!/usr/bin/env bash
# upgrade_leased.sh - the upgrade under load of upgrade.sh, with leases and cron jobs, loses no lock, job or run.

COORDFS_LEASED=1 exec "$(dirname "$0")/upgrade.sh" cluster/restart_mounted
