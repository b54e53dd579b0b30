# Programs that the mount tests drive; tests/run.sh runs the tests, which need /dev/fuse.
foreach tool : ['locks/locker', 'locks/waiters', 'locks/contend', 'queues/readers']
  executable('mount_' + tool.split('/')[1], tool + '.c', c_args: strict_args, dependencies: dependency('threads'))
endforeach
executable('mount_splitfs', 'programs/splitfs.c', c_args: strict_args,
  dependencies: [dep_fuse, dependency('threads')])
executable('mount_random_locks', 'locks/random_locks.c', 'locks/lock_worker.c', lock_model, c_args: strict_args,
  include_directories: inc)
executable('mount_no_exit_statuses', 'queues/no_exit_statuses.c', c_args: strict_args, include_directories: inc)
executable('mount_tables', 'api/tables.c', include_directories: inc, link_with: [lib_api, lib_core],
  dependencies: api_reader_deps + [dep_wire])
executable('mount_witness', 'cluster/witness.c', c_args: strict_args, include_directories: inc)
executable('mount_value_torture', 'cache/value_torture.c', c_args: strict_args, dependencies: dependency('threads'))
executable('mount_value_clients', 'cache/value_clients.c', 'cache/value_history.c', c_args: strict_args,
  include_directories: inc, dependencies: dependency('threads'))
shared_module('mount_kill_at', 'cluster/kill_at.c', c_args: strict_args, name_prefix: '',
  override_options: ['b_sanitize=none'])
shared_module('mount_denials', 'cluster/denials.c', c_args: strict_args, name_prefix: '',
  override_options: ['b_sanitize=none'])
shared_module('mount_wrong_clock', 'cluster/wrong_clock.c', c_args: strict_args, name_prefix: '',
  override_options: ['b_sanitize=none'])
shared_module('mount_slow_load', 'cluster/slow_load.c', c_args: strict_args, name_prefix: '',
  override_options: ['b_sanitize=none'])
shared_module('mount_ticking_clock', 'queues/ticking_clock.c', c_args: strict_args, name_prefix: '',
  override_options: ['b_sanitize=none'])
shared_module('mount_planted_hang', 'cluster/planted_hang.c', c_args: strict_args, name_prefix: '',
  override_options: ['b_sanitize=none'])
