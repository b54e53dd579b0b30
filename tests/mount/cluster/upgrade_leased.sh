#!/usr/bin/env bash
# upgrade_leased.sh - the upgrade under load of upgrade.sh, with leases, token files, cron jobs and a history, loses nothing.
#
# The second round has Redis, and its crontab has a name.

set -euo pipefail

for store in "" redis; do
	COORDFS_LEASED=1 COORDFS_STORE=$store "$(dirname "$0")/upgrade.sh" cluster/restart_mounted
done
