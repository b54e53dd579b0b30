#!/usr/bin/env bash
# api_tokens_in_cluster.sh - the cases of api_tokens.sh that are not about the file, with tokens of the cluster.

export IN_CLUSTER=1
# shellcheck source=tests/mount/api/api_tokens.sh
. "$(dirname "$0")/api_tokens.sh"
