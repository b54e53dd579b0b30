# shellcheck shell=bash
# lists.sh - tells tests/run.sh which mount test runs where. A test in no list is one of the short tests, and
# `tests/run.sh release` repeats it under the sanitizers.
# shellcheck disable=SC2034 # for run.sh

# Only among the long tests: they take minutes, or need a browser, an emulator or other large packages.
LONG="archive benchmarks containers debian_kernel helm_chart package upgrade
	certificates cron_times dashboard discovery filesystems newest_libfuse programs_npm
	store_cluster
	api_crowd cache_coherence coordctl_leases delegation guard inotify_kills kill_steps many_waiters mount_cluster never_hang queue_repair slow_link supervisor
	api_typescript proxies_quiet slow_start wrong_clocks"

# Only before a release: they repeat others on Redis. In CI, the other tests of store/ and the generated histories use Redis.
# proxies_faults needs an idle machine. In CI, the histories have proxies and faults.
RELEASE="store_cache store_queues proxies_faults"

# Neither among the short nor the long tests: it has a word of its own.
APART=kubernetes

# The long tests run these under the sanitizers: for each part of coordfs, those that reach most of its code, its handling of errors
# included. The generated histories add random calls and faults. One that is also in LONG runs only there.
SANITIZED="flock_basic record_locks queue_basic queue_backlog cache_basic cache_ephemeral inotify_events
	api_hostile api_locks api_queues api_values coordctl rights
	certificates guard kill_mounted membership never_hang programs_npm store_cluster"

# The long tests repeat these on client mounts. `tests/run.sh release` repeats all of locks/, queues/, cache/ and programs/.
ON_CLIENTS="flock_basic name_locks queue_basic queue_results cache_durability cache_ephemeral"

# Never under the sanitizers: they depend on the time that things take, or they install, measure, or start coordfs as users do or
# very often.
UNSANITIZED="api_crowd cache_coherence cache_pages cache_writeback delegation leader_kill many_waiters partition queue_failover queue_readers
	queue_workers queue_idioms programs_languages discovery
	archive benchmarks containers debian_kernel helm_chart inotify_kills kill_steps mount_cluster newest_libfuse readme_tour supervisor_limits upgrade"

# Those of "quick", which use no program beyond the packages of the build.
QUICK="as_a_file cache_pages flock_basic forced queue_dead queue_order views"

# They take longest, and begin first, so that none of them runs alone at the end.
LONGEST="containers package debian_kernel archive kill_steps supervisor store_cache queue_repair dashboard delegation cache_coherence
	cache_basic store_queues mount_cluster leader_kill record_locks queue_programs queue_whole proxies_quiet clients coordctl options problems"

# They build coordfs, which keeps processors busy for minutes, so they get at most half of the processors.
HEAVY="package upgrade"
