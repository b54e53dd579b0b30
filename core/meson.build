protoc_c = find_program('protoc-c')
wire_proto = custom_target('wire.proto',
  input: ['input/wire_settings.py', '../include/coordfs/queue_settings.h', 'wire.proto'],
  output: 'wire.proto', capture: true, command: [find_program('python3'), '@INPUT@'])
wire_pb = custom_target('wire.pb-c',
  input: wire_proto,
  output: ['wire.pb-c.c', 'wire.pb-c.h'],
  command: [protoc_c, '--proto_path=@OUTDIR@', '--c_out=@OUTDIR@', '@INPUT@'])
# For everything that includes wire.h: the generated header is made first.
dep_wire = declare_dependency(sources: wire_pb[1], dependencies: dep_protobuf)

# Pure: everything that decides. No loop, clock, socket, file or random source.
core_sources = files('json.c',
  'shell_word.c', 'lane.c', 'ring.c', 'status.c', 'trace.c', 'wire.c', 'wire_buf.c')
core_sources += files('base/ages.c', 'base/base.c', 'base/command.c', 'base/submit.c', 'base/uses.c')
core_sources += files('clients/feed.c', 'clients/fetch.c', 'clients/history.c', 'clients/join.c', 'clients/link.c', 'clients/routes.c',
  'clients/health_relay.c', 'clients/uploads.c')
core_sources += files('node/admission.c', 'node/client.c', 'node/compaction.c', 'node/contacts.c', 'node/leader.c',
  'node/lag.c',
  'node/lease.c', 'node/drain.c', 'node/hooks.c', 'node/members.c', 'node/node.c', 'node/shutdown.c',
  'node/takeover.c', 'node/view.c')
core_sources += files('locks/blocked.c', 'locks/delegation.c', 'locks/handoff.c',
  'locks/locks.c', 'locks/lookup.c', 'locks/names.c', 'locks/overdue.c', 'locks/recalls.c', 'locks/inherited_claims.c',
  'locks/leased.c', 'locks/creates.c', 'locks/delayed_grants.c')
core_sources += files('queues/ack.c', 'queues/count.c', 'queues/delivery.c',
  'queues/info.c', 'queues/look.c', 'queues/op.c', 'queues/owner.c', 'queues/page.c', 'queues/pop.c', 'queues/queues.c',
  'queues/inherited_pops.c', 'queues/sync.c')
core_sources += files('queues/batch.c', 'queues/ended.c', 'queues/machines.c', 'queues/purge.c', 'queues/retries.c')
core_sources += files('queues/pop_end.c', 'queues/pop_events.c', 'queues/pop_given.c', 'queues/pop_held.c',
  'queues/pop_last_run.c', 'queues/pop_return.c', 'queues/pop_want.c')
core_sources += files('queues/finish.c', 'queues/lost_runs.c', 'queues/page_ended.c', 'queues/rate.c')
core_sources += files('queues/forward.c', 'queues/leased.c', 'queues/leased_expiry.c', 'queues/timers.c', 'queues/workers.c')
core_sources += files('cache/bytes.c', 'cache/caches.c', 'cache/client_lists.c', 'cache/hold.c', 'cache/home.c', 'cache/image.c',
  'cache/info.c', 'cache/keys.c', 'cache/line.c', 'cache/losses.c', 'cache/op.c', 'cache/inherited_values.c', 'cache/sync.c',
  'cache/op_names.c', 'cache/op_watches.c', 'cache/changes.c', 'cache/checks.c', 'cache/ephemeral.c', 'cache/makers.c', 'cache/idle.c', 'cache/loan.c',
  'cache/holdings.c', 'cache/own_lists.c',
  'cache/periodic.c', 'cache/stalls.c', 'cache/value.c', 'cache/written.c')
core_sources += files('leases/op.c', 'leases/requests.c', 'leases/timers.c')
core_sources += files('node/operator.c')
core_sources += files('base/bearer.c', 'base/rights.c', 'clients/frames.c', 'input/rights.c', 'node/denied.c', 'reports/audit.c')
core_sources += files('input/quantity.c', 'input/queue_settings.c', 'input/time.c')
core_sources += files('base/cluster_clock.c', 'node/timekeeper.c')
core_sources += files(  'base/lease_label.c',
  'base/quota.c', 'node/disk_queues.c')
core_sources += files('base/heap.c', 'base/watch.c', 'cache/recent.c', 'queues/watches.c')
core_sources += files('node/rebuild.c', 'node/repair.c', 'node/scrub.c', 'node/snapshot_fetch.c', 'node/stall.c')
core_sources += files('store/remote.c', 'store/store.c', 'store/sweep.c', 'store/upload.c')
core_sources += files('store/bypassed.c', 'store/route.c')
core_sources += files('reports/events.c', 'reports/keys.c', 'reports/metrics.c', 'reports/news.c',
  'reports/past.c', 'reports/problems.c', 'reports/reach.c', 'reports/report.c', 'reports/took.c')
core_sources += files('queues/queue_waits.c', 'reports/hangs.c')
core_sources += files('base/settings.c', 'node/health.c', 'reports/conditions.c',
  'reports/advice.c', 'reports/cron.c', 'reports/problem_report.c', 'reports/problem_table.c',
  'reports/progress.c')
core_sources += files('reports/listings.c', 'reports/readiness.c', 'reports/turns.c')
core_sources += files('reports/lease_report.c', 'reports/waiters.c')
subdir('raft')
subdir('state')
core_deps = [dep_wire, dep_xxhash, dep_cjson, dep_unistring]
# Generated code is compiled apart, without our warnings.
lib_wire = static_library('wire', wire_pb, dependencies: dep_protobuf,
  c_args: ['-w'], include_directories: inc)
# With sanitizers, the simulator would be too slow on a core without optimisation.
core_speed = get_option('b_sanitize') != 'none' ? ['optimization=1'] : []
lib_core = static_library('core', core_sources,
  include_directories: inc, dependencies: core_deps, c_args: strict_args, override_options: core_speed,
  link_whole: lib_wire)
