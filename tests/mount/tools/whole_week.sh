#!/usr/bin/env bash
# whole_week.sh - all days of week.sh.

set -o pipefail
COORDFS_DAYS=all "$(dirname "$0")/week.sh" | sed -u -E 's/^(ok|not ok|skip) week/\1 whole_week/'
