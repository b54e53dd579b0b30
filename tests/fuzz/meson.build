# Each decoder has a target: NAME_fuzz.c, with its seeds in corpus/NAME/.
# In the test suite, replay.c runs the corpus and mutations of it. To search for new failures:
#   CC=clang meson setup build-fuzz -Dfuzz=true && ninja -C build-fuzz
#   mkdir found && build-fuzz/tests/fuzz/fuzz_wire_frame found tests/fuzz/corpus/wire_frame
fuzz_targets = ['wire_frame', 'command', 'request_body', 'redis_text', 'client_token', 'channel', 'feed', 'backlog', 'quantity']
fuzz_targets += ['response', 'crontab', 'history', 'restore_part']
fuzz_deps = core_deps + api_reader_deps + io_reader_deps + dep_cmocka
# These targets run a node, in the world of the unit tests.
fuzz_worlds = {'restore_part': unit_worlds[1][1]}

if get_option('fuzz')
  if cc.get_id() != 'clang'
    error('-Dfuzz=true needs clang (CC=clang): libFuzzer is part of it')
  endif
  fuzz_flags = ['-fsanitize=address,undefined', '-fno-sanitize-recover=undefined']
  # Build the code under test again, with coverage for libFuzzer.
  lib_fuzzed = static_library('fuzzed', core_sources, invariants_sources, common_sources, api_readers, io_readers, ctl_readers, wire_pb, hello_pb,
    include_directories: inc, dependencies: fuzz_deps,
    c_args: fuzz_flags + ['-fsanitize=fuzzer-no-link', '-w'])
  foreach t : fuzz_targets
    executable('fuzz_' + t, t + '_fuzz.c', 'known.c',
      include_directories: inc, link_with: [fuzz_worlds.get(t, []), lib_fuzzed], dependencies: fuzz_deps,
      c_args: fuzz_flags + ['-fsanitize=fuzzer'],
      link_args: fuzz_flags + ['-fsanitize=fuzzer'])
  endforeach
else
  foreach t : fuzz_targets
    exe = executable('fuzz_' + t, t + '_fuzz.c', 'known.c', 'replay.c',
      include_directories: inc, link_with: [fuzz_worlds.get(t, []), lib_invariants, lib_ctl, lib_api, lib_io, lib_core], dependencies: fuzz_deps)
    test('fuzz_' + t, exe, suite: 'fuzz', timeout: 120,
      args: [meson.current_source_dir() / 'corpus' / t, '5000', '1'])
  endforeach
endif
