core_sources += files(
  'check.c', 'data.c', 'deadlock.c', 'delay.c', 'delegation.c', 'digest.c', 'label.c', 'listing.c', 'local.c', 'lock.c',
  'message.c', 'name.c', 'outcome.c', 'queue.c', 'queue_restore.c', 'queue_snapshot.c', 'queue_table.c', 'ranges.c',
  'record.c', 'requeue.c', 'restore.c', 'retry.c', 'scratch.c', 'session.c', 'snapshot.c', 'state.c', 'table.c', 'thin.c',
  'token.c', 'uses.c', 'value.c', 'value_restore.c', 'value_snapshot.c', 'value_table.c')
core_sources += files('backlog.c', 'backlog_files.c', 'chunk_offer.c', 'chunk_place.c', 'command_needs.c', 'damage.c', 'salvage.c')
core_sources += files('access.c', 'removals.c')
