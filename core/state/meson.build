core_sources += files(
  'check.c', 'data.c', 'deadlock.c', 'delegation.c', 'digest.c', 'listing.c', 'local.c', 'lock.c', 'message.c', 'name.c',
  'outcome.c', 'queue.c', 'queue_restore.c', 'queue_snapshot.c', 'queue_table.c', 'ranges.c', 'record.c', 'restore.c', 'scratch.c',
  'retry.c', 'session.c',
  'snapshot.c', 'state.c', 'table.c', 'token.c', 'value.c', 'value_restore.c', 'value_snapshot.c', 'value_table.c')
core_sources += files('delay.c', 'label.c', 'requeue.c')
