# shellcheck shell=bash
# lists.sh - tells tests/run.sh which mount test runs where. A test in no list is one of the long tests, and
# `tests/run.sh release` repeats it under the sanitizers.
# shellcheck disable=SC2034 # for run.sh

# The short tests: for each feature, some that take little time.
SHORT="flock_basic views forced name_locks guarantees
	queue_basic queue_order queue_dead queue_jobs queue_push_wait queue_failover
	as_a_file cache_pages cache_durability cache_writeback watch_programs
	api_tables api_waits api_leases coordctl_values coordctl_once cron readme_tour
	clean_stop all_killed restart_mounted released_data spread no_mount"

# Where nothing can be mounted, as in a container, only these run, on nodes without mounts. Their cases that need a mount begin with
# need_mounts. Before a release, `default_container` runs them in that way.
WITHOUT_MOUNTS="cron no_mount api_leases api_tables api_waits coordctl_once coordctl_values queue_push_wait"

# Not in CI, which has no time for them. The first two lines build a system or boot one. The next two repeat, at length, faults
# and loads that the generated histories have too. Those of the last line repeat others on Redis, or need an idle machine.
RELEASE="archive clean_container containers debian_kernel default_container manual package whole_week
	filesystems link_time newest_libfuse programs_npm publish site
	delegation inotify_kills kill_steps supervisor upgrade_leased
	api_crowd benchmarks cache_coherence many_locks many_waiters slow_link store_bulk
	store_cache store_queues store_more_replicas proxies_faults bad_server_near bad_server_far"

# Neither among the short nor the long tests: it has a word of its own.
APART="kubernetes"

# The long tests run these under the sanitizers: for each part of coordfs, those that reach most of its code, its handling of errors
# included. The generated histories add random calls and faults. One that is not in SHORT runs only there.
SANITIZED="flock_basic queue_basic queue_backlog cache_ephemeral inotify_events
	api_hostile api_locks api_queues api_values rights
	certificates guard kill_mounted membership never_hang store_cluster"

# The long tests repeat these on client mounts. `tests/run.sh release` repeats all of locks/, queues/, cache/ and programs/.
ON_CLIENTS="flock_basic queue_ack queue_basic queue_results cache_durability"

# Never under the sanitizers: they depend on the time that things take, or they install, measure, or start coordfs as users do or
# very often.
UNSANITIZED="api_crowd cache_coherence cache_pages cache_writeback delegation leader_kill many_waiters partition queue_failover queue_readers
	queue_workers queue_idioms programs_languages discovery poor_network store_lag bad_server_near bad_server_far help_examples week whole_week
	archive benchmarks clean_container containers debian_kernel default_container helm_chart inotify_kills kill_steps link_time manual mount_cluster no_mount newest_libfuse package publish readme_tour resumed_release runner site store_bulk supervisor_limits upgrade upgrade_leased"

# They measure time, so they run alone, after the other long tests. Those that are short tests also run among these, and leave the time
# out there: see tests/lib/timing.sh.
TIMED="blocked_programs cache_writeback flock_death partition"

# Those of "quick", which use no program beyond the packages of the build.
QUICK="as_a_file cache_pages flock_basic forced queue_dead queue_order views"

# They take longest, and begin first, so that none of them runs alone at the end.
LONGEST="whole_week week clean_container containers package debian_kernel archive kill_steps supervisor store_cache queue_repair default_container dashboard delegation cache_coherence
	cache_basic store_queues mount_cluster leader_kill record_locks queue_programs queue_whole proxies_quiet clients coordctl options problems
	store_lag cron_outages store_replicas crontabs coordctl_paused cron_edits poor_network queue_last_lines coordctl_workers
	coordctl_mishaps coordctl_addresses coordctl_leases coordctl_watch coordctl_supervisor discovery service health
	partition cron readme_tour no_mount api_leases flock_death name_locks cache_durability queue_jobs programs_flock"

# They build coordfs, which keeps processors busy for minutes, so they get at most half of the processors. blocked_programs takes turns
# with them, because its programs can hang a coordd of an older release.
HEAVY="blocked_programs clean_container link_time package upgrade upgrade_leased"
