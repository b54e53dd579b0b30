ctl_sources = files(
  'cgroup.c', 'client.c', 'clients.c', 'commands.c', 'descendants.c', 'failure.c', 'find.c', 'grant.c',
  'holders.c', 'input.c', 'keeper.c', 'lease.c', 'listing.c', 'lock.c', 'main.c',
  'message.c', 'once.c', 'period.c', 'queue.c', 'queues.c', 'record.c', 'report.c', 'run.c', 'runs.c',
  'signals.c', 'slots.c', 'spawn.c', 'stderr.c', 'table.c', 'terminal.c', 'token.c', 'watch.c', 'witness.c', 'worker.c')
ctl_sources += files('arguments.c', 'cluster_time.c', 'jobs.c', 'pool.c', 'progress.c', 'push.c', 'when.c', 'missing.c')
ctl_sources += files('intake.c', 'places.c', 'read_loop.c', 'series.c', 'show.c', 'wait.c')
# Pure, and also built for the fuzzer.
ctl_readers = files('response.c')
lib_ctl = static_library('ctl', ctl_sources, ctl_readers, 'transport_socket.c', 'transport_url.c',
  include_directories: inc,
  dependencies: [dep_cjson, dep_wire, dep_curl.partial_dependency(compile_args: true)])
# The commands that only coordd contains: see coordctl.c.
ctl_in_coordd = files('backup.c', 'join.c', 'leave.c', 'machine.c', 'rotate.c', 'token_check.c')
