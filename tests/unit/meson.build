# System calls that a test makes fail.
snapshots_wrap = ['-Wl,--wrap=fsync,--wrap=sync_file_range,--wrap=pwrite,--wrap=pwrite64',
  '-Wl,--wrap=nanosleep']

# What the tests of consensus run in.
raft_world = ['raft/raft_fixture.c', 'raft/raft_fixture_disk.c', 'raft/raft_history.c']
# And those of a node.
node_world = ['node/node_fixture.c', 'node/node_disk.c', 'random_message.c'] + journal_model
# Each world is compiled once, for all tests in it.
unit_worlds = []
foreach world : [raft_world, node_world]
  unit_worlds += [[world, static_library('unit_' + world[0].split('/')[0], world,
    include_directories: inc, dependencies: [dep_cmocka, dep_wire, dep_xxhash])]]
endforeach

# One program for each file NAME_test.c: its name, what it links besides cmocka, link arguments and further sources if
# any. 'core' is pure and links no libuv, so a stray uv_ call in the core is a link error.
unit_tests = [
  ['raft/raft_check', 'core', [], raft_world],
  ['raft/raft_election', 'core', [], raft_world],
  ['raft/raft_forgot', 'core', [], raft_world],
  ['raft/raft_membership', 'core', [], raft_world],
  ['raft/raft_random', 'core', [], raft_world],
  ['raft/raft_read', 'core', [], raft_world],
  ['raft/raft_replication', 'core', [], raft_world],
  ['raft/raft_snapshot', 'core', [], raft_world],
  ['state/access', 'core'],
  ['state/shares', 'core'],
  ['state/own_quota', 'core'],
  ['state/tally', 'core'],
  ['state/backlog', 'core'],
  ['state/damage', 'core'],
  ['state/data', 'core'],
  ['state/deadlock', 'core'],
  ['state/delegation', 'core'],
  ['state/lock', 'core'],
  ['state/lock_model', 'core'],
  ['state/name_lock', 'core'],
  ['state/queue', 'core'],
  ['state/queue_snapshot', 'core'],
  ['state/finished', 'core'],
  ['state/removals', 'core'],
  ['state/push_keys', 'core'],
  ['state/requeue', 'core'],
  ['state/record_lock', 'core'],
  ['state/record_model', 'core'],
  ['state/session', 'core'],
  ['state/snapshot_fields', 'core', [], ['random_message.c']],
  ['state/snapshot_refused', 'core'],
  ['state/snapshot_state', 'core'],
  ['state/stored', 'core'],
  ['state/token', 'core'],
  ['state/value', 'core'],
  ['state/value_history', 'core', [], ['../mount/cache/value_history.c']],
  ['state/value_index', 'core'],
  ['state/value_links', 'core'],
  ['state/value_snapshot', 'core'],
  ['state/value_stored', 'core'],
  ['node/ages', 'core'],
  ['node/cache_ephemeral', 'core', [], node_world],
  ['node/cache_growth', 'core', [], node_world],
  ['node/cache_hold', 'core', [], node_world],
  ['node/cache_loan', 'core', [], node_world],
  ['node/cache_losses', 'core', [], node_world],
  ['node/cache_room', 'core', [], node_world],
  ['node/store_route', 'core'],
  ['node/cache_stored', 'core', [], node_world],
  ['node/cache_links', 'core', [], node_world],
  ['node/cache_node', 'core', [], node_world],
  ['node/cache_watch', 'core', [], node_world],
  ['node/cluster_lease', 'core', [], node_world],
  ['node/cluster_clock', 'core', [], node_world],
  ['node/deadlock_node', 'core', [], node_world],
  ['node/delegation_limit', 'core', [], node_world],
  ['node/delegation_node', 'core', [], node_world],
  ['node/events', 'core'],
  ['node/handoff_node', 'core', [], node_world],
  ['node/hangs', 'core', [], node_world],
  ['node/alarms', 'core', [], node_world],
  ['node/health', 'core', ['-Wl,--wrap=json_open'], node_world],
  ['node/killed', 'core', [], node_world],
  ['node/delayed_grants', 'core', [], node_world],
  ['node/name_node', 'core', [], node_world],
  ['node/notice', 'core', [], node_world],
  ['node/turns', 'core'],
  ['node/node', 'core', [], node_world],
  ['node/node_events', 'core', [], node_world],
  ['node/node_members', 'core', [], node_world],
  ['node/node_snapshot', 'core', [], node_world],
  ['node/problem_table', 'core'],
  ['node/queue_ahead', 'core', [], node_world],
  ['node/queue_check', 'core', [], node_world],
  ['node/queue_finished', 'core', [], node_world],
  ['node/queue_full', 'core', [], node_world],
  ['node/queue_jobs', 'core', [], node_world],
  ['node/queue_retries', 'core', [], node_world],
  ['node/queue_lost', 'core', [], node_world],
  ['node/queue_node', 'core', [], node_world],
  ['node/queue_purge', 'core', [], node_world],
  ['node/queue_rate', 'core', [], node_world],
  ['node/queue_restored', 'core', [], node_world],
  ['node/queue_inputs', 'core', [], node_world],
  ['node/queue_results', 'core', [], node_world],
  ['node/queue_stored', 'core', [], node_world],
  ['node/client_rules', 'core', [], node_world],
  ['node/client_isolation', 'core', [], node_world],
  ['node/client_fetch', 'core', [], node_world],
  ['node/client_uploads', 'core', [], node_world],
  ['node/client_gone', 'core', [], node_world],
  ['node/client_overload', 'core', [], node_world],
  ['node/client_rights', 'core', [], node_world],
  ['node/client_values', 'core', [], node_world],
  ['node/queue_view', 'core', [], node_world],
  ['node/queue_wire', 'core'],
  ['node/quota', 'core', [], node_world],
  ['node/teams', 'core', [], node_world],
  ['node/caller_fields', 'core', [], node_world],
  ['node/passed_fields', 'core', [], node_world],
  ['node/periodic', 'core', [], node_world],
  ['node/record_node', 'core', [], node_world],
  ['node/repair', 'core', [], node_world],
  ['node/restart', 'core', [], node_world],
  ['node/report', 'core', [], node_world],
  ['node/ring', 'core'],
  ['node/submit', 'core', [], node_world],
  ['node/took', 'io'],
  ['node/trace', 'core'],
  ['node/wire', 'core', ['-Wl,--wrap=malloc']],
  ['input/cron_orders', 'ctl', [], ['input/cron_world.c']],
  ['input/cron_plan', 'ctl', [], ['input/cron_world.c']],
  ['input/cron_settings', 'ctl', [], ['input/cron_world.c']],
  ['input/cron_state', 'ctl'],
  ['input/descendants', 'ctl'],
  ['input/hedge', 'ctl', ['-Wl,--wrap=clock_gettime,--wrap=poll,--wrap=__poll_chk']],
  ['input/hold', 'ctl'],
  ['input/retry', 'ctl'],
  ['input/endpoints', 'ctl', ['-Wl,--wrap=getaddrinfo,--wrap=freeaddrinfo,--wrap=clock_gettime']],
  ['input/crontab', 'ctl'],
  ['input/period', 'core', [], ['../../ctl/locks/period.c']],
  ['input/quantity', 'core'],
  ['input/redact', 'ctl'],
  ['input/ending', 'ctl'],
  ['input/rights', 'core'],
  ['input/stderr', 'ctl'],
  ['input/time', 'core'],
  ['io/chunk_files', 'io', snapshots_wrap + ['-Wl,--wrap=fdatasync']],
  ['io/client_token', 'io'],
  ['io/crash_log', 'io'],
  ['io/due', 'io'],
  ['io/fields', 'api'],
  ['io/handshakes', 'io'],
  ['io/heap', 'io'],
  ['io/httpd_turn', 'io'],
  ['io/identity', 'io'],
  ['io/identity_power', 'io', [], ['io/power.c']],
  ['io/journal_file', 'daemon', [], ['../../daemon/supervision/journal_file.c']],
  ['io/lanes', 'io'],
  ['io/listen', 'io'],
  ['io/log', 'io'],
  ['io/process_fields', 'all', ['-Wl,--wrap=execv,--wrap=fuse_session_fd'], ['random_message.c']],
  ['io/clients', 'io'],
  ['io/invite', 'io'],
  ['io/pace', 'io', [], ['../../api/values/pace.c']],
  ['io/peers', 'io'],
  ['io/peers_http', 'io'],
  ['io/pushed', 'all'],
  ['io/redis', 'io'],
  ['io/redis_replicas', 'io'],
  ['io/redis_text', 'io'],
  ['io/restore_index', 'io'],
  ['io/snapshots', 'io', snapshots_wrap],
  ['io/snapshots_damage', 'io', snapshots_wrap],
  ['io/standby', 'daemon', [], ['../../daemon/supervision/journal_file.c', '../../daemon/supervision/standby.c']],
  ['io/supervisors', 'all'],
  ['io/textfile', 'io'],
  ['io/wal', 'io'],
  ['io/wal_damage', 'io'],
  ['io/wal_power', 'io', [], ['io/power.c']],
  ['fs/busy_poll', 'fs'],
  ['fs/cached_change', 'core', [], ['../../fs/cache/state/change.c', '../../fs/cache/state/condition.c']],
  ['fs/cached_check', 'fs'],
  ['fs/cached_handle', 'core', [], ['../../fs/cache/state/handle_state.c']],
  ['fs/cached_inode', 'core', [], ['../../fs/cache/state/inode_state.c', '../../fs/cache/state/kernel_size.c']],
  ['fs/cached_op', 'core', [], ['../../fs/cache/state/op_state.c', '../../fs/base/status_errno.c']],
  ['fs/delivery', 'fs'],
  ['fs/exits', 'fs'],
  ['fs/flock_local', 'core'],
  ['fs/guard', 'fs'],
  ['fs/guard_socket', 'fs'],
  ['fs/inode_filter', 'fs'],
  ['fs/ids', 'fs'],
  ['fs/journal', 'fs'],
  ['fs/record_local', 'core'],
  ['fs/saved_fields', 'daemon', [], node_world],
  ['fs/saved_states', 'fs'],
  ['fs/schedule', 'core', [], ['../../fs/schedule/check.c', '../../fs/schedule/merge.c', '../../fs/schedule/queues.c', '../../fs/schedule/repeats.c',
    '../../fs/schedule/schedule.c']],
  ['fs/spans', 'fs'],
  ['fs/tail', 'fs'],
  ['fs/task', 'fs'],
]

unit_libs = {'core': [lib_core], 'io': [lib_io, lib_core], 'api': [lib_api, lib_core], 'fs': [lib_fs, lib_core],
  'ctl': [lib_ctl, lib_core], 'daemon': [lib_fs, lib_io, lib_core], 'all': [lib_api, lib_fs, lib_io, lib_core]}
# Most tests share the core as a library: to link it into each of them takes longer than to compile them.
unit_core = shared_library('unit_core', link_whole: [lib_invariants, lib_core], dependencies: core_deps)
# They wait for real timers, and begin first, so that none of them runs alone at the end.
unit_longest = ['clients', 'peers', 'peers_http', 'redis']
foreach t : unit_tests
  sources = t.length() > 3 ? t[3] : []
  link_args = t.length() > 2 ? t[2] : []
  libs = unit_libs[t[1]] + lib_invariants
  if t[1] == 'core' and link_args.length() == 0 # --wrap does not reach into a shared library
    libs = [unit_core]
  endif
  foreach world : unit_worlds
    if sources == world[0]
      sources = []
      libs += world[1]
    endif
  endforeach
  name = t[0].split('/')[1]
  exe = executable('unit_' + name, t[0] + '_test.c', sources, name.startswith('saved_') ? saved_pb[1] : [],
    include_directories: inc,
    override_options: ['optimization=0'], # optimising a test takes far longer than running it
    c_args: name == 'problem_table' ? ['-DSOURCE_DIR="@0@"'.format(meson.project_source_root())] : [],
    link_args: link_args,
    link_with: libs,
    dependencies: [dep_cmocka, dep_wire, dep_xxhash, dep_cjson] +
      (t[1] in ['io', 'all'] ? [dep_uv, dep_curl_loaded, dep_mhd, dep_gnutls, dep_hello] : []) +
      (name in ['cached_check', 'process_fields', 'saved_fields', 'saved_states', 'spans'] ? [dep_fuse, dep_uv] : []))
  # Sanitizers need not repeat all of the seeds.
  test(name, exe, suite: 'unit', protocol: 'exitcode', timeout: 120, priority: name in unit_longest ? 1 : 0,
    env: get_option('b_sanitize') != 'none' ? ['RAFT_SEEDS=100', 'CRON_STORIES=1'] : [])
  if name == 'cron_orders' and get_option('b_sanitize') == 'none' # only a release runs the suite 'planted'
    test('sim_cron_orders', exe, suite: ['sim', 'planted'], env: ['CRON_STORIES=100'], timeout: 1800)
  endif
endforeach
