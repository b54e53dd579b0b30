dep_bench = declare_dependency(include_directories: inc,
  link_with: static_library('bench', 'clients.c', 'samples.c', include_directories: inc),
  dependencies: [dependency('threads'), cc.find_library('m')])

# Parts of a node, without a mount.
bench_core = [dep_bench, dep_wire, dep_xxhash]
bench_io = bench_core + [dep_uv, dep_curl, dep_mhd, dep_cjson]
executable('bench-consensus', 'consensus.c', 'delay.c', link_with: [lib_io, lib_core], dependencies: bench_io)
executable('bench-locktable', 'locktable.c', '../tests/lib/journal_model.c',
  link_with: [lib_io, lib_core], dependencies: bench_io)
executable('bench-crowd', 'crowd.c', 'crowd_filter.c', '../tests/lib/journal_model.c', version_sources,
  link_args: ['-Wl,--wrap=node_flush,--wrap=heap_tick,--wrap=thin_apply',
    '-Wl,--wrap=state_restore_new_thin,--wrap=state_restore_feed'],
  link_with: [lib_io, lib_core], dependencies: bench_io)
executable('bench-state', 'state.c', link_with: lib_core, dependencies: bench_core)
executable('bench-messages', 'messages.c', link_with: [lib_invariants, lib_core], dependencies: bench_core)
executable('bench-ranges', 'ranges.c', link_with: lib_core, dependencies: bench_core)

# Measures the turns of a coordd, for scale.py.
shared_module('bench-turns', 'turns.c', name_prefix: '', override_options: ['b_sanitize=none'],
  dependencies: [dep_uv.partial_dependency(compile_args: true), dependency('dl')])

# The machine alone.
executable('bench-floor', 'floor.c', dependencies: dep_bench)
executable('bench-fuse-floor', 'fuse_floor.c', dependencies: [dep_bench, dep_fuse, dep_xxhash])

# Clients of mounted trees.
executable('bench-mount', 'mount.c', dependencies: dep_bench)
executable('bench-queue', 'queue.c', 'queue_files.c', dependencies: dep_bench)
executable('bench-values', 'values.c', 'values_files.c', dependencies: dep_bench)

# Clients of the HTTP API.
executable('bench-commits', 'commits.c', 'commits_http.c', dependencies: [dep_bench, dep_curl])

# The same clients for other systems: see backend.h.
foreach name, load : {'locks': 'peers/locks.c', 'queue': 'queue.c', 'values': 'values.c'}
  executable('bench-@0@-redis'.format(name), load, 'peers/redis.c', dependencies: [dep_bench, dep_hiredis])
endforeach

dep_nats = cc.find_library('nats', has_headers: 'nats/nats.h', required: false)
if dep_nats.found()
  executable('bench-queue-nats', 'queue.c', 'peers/nats.c', dependencies: [dep_bench, dep_nats])
endif

etcd_pb = custom_target('etcd.pb-c',
  input: 'peers/etcd.proto',
  output: ['etcd.pb-c.c', 'etcd.pb-c.h'],
  command: [protoc_c, '--proto_path=@CURRENT_SOURCE_DIR@/peers', '--c_out=@OUTDIR@', '@INPUT@'])
# Generated code is compiled apart, without our warnings.
lib_etcd = static_library('etcd', etcd_pb, dependencies: dep_protobuf, c_args: ['-w'])
foreach name, load : {'commits': 'commits.c', 'locks': 'peers/locks.c', 'values': 'values.c'}
  executable('bench-@0@-etcd'.format(name), load, 'peers/etcd.c', etcd_pb[1],
    link_with: lib_etcd, dependencies: [dep_bench, dep_curl, dep_protobuf])
endforeach

if get_option('tests')
  test('charts', files('charts/charts_test.sh'), suite: 'unit', timeout: 120)
endif
