# Unit tests, the simulator, fuzz targets and a benchmark use these.
invariants_sources = files('digest.c', 'node.c', 'node_queues.c', 'raft.c', 'ring.c', 'state.c', 'state_history.c',
  'state_queues.c', 'state_values.c')
lib_invariants = static_library('invariants', invariants_sources,
  include_directories: inc, dependencies: core_deps, c_args: strict_args, link_with: lib_core)
