ctl_sources = files(
  'backup.c', 'cgroup.c', 'client.c', 'clients.c', 'commands.c', 'descendants.c', 'failure.c', 'find.c', 'grant.c',
  'holders.c', 'input.c', 'join.c', 'keeper.c', 'lease.c', 'leave.c', 'listing.c', 'lock.c', 'machine.c', 'main.c',
  'message.c', 'once.c', 'period.c', 'queue.c', 'queues.c', 'record.c', 'report.c', 'rotate.c', 'run.c', 'runs.c',
  'signals.c', 'slots.c', 'spawn.c', 'stderr.c', 'table.c', 'terminal.c', 'token.c', 'watch.c', 'witness.c', 'worker.c')
ctl_sources += files('arguments.c', 'cluster_time.c', 'jobs.c', 'pool.c', 'progress.c', 'push.c', 'when.c', 'missing.c')
ctl_sources += files('intake.c', 'show.c', 'wait.c')
