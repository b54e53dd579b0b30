project('coordfs', 'c',
  version: '0.9.0',
  license: 'MIT',
  meson_version: '>= 1.0.0',
  default_options: ['c_std=gnu2x', 'warning_level=2', 'buildtype=debugoptimized', 'b_ndebug=false'])

cc = meson.get_compiler('c')
add_project_arguments(cc.get_supported_arguments([
  '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wshadow', '-Wpointer-arith', '-Wvla',
  '-Wwrite-strings', '-Wundef', '-Wno-unused-parameter', '-Wno-missing-field-initializers',
  '-Wswitch-enum', '-fno-strict-aliasing',
]), language: 'c')
add_project_arguments('-D_GNU_SOURCE', language: 'c')
if get_option('paranoid')
  add_project_arguments('-DCOORDFS_PARANOID', language: 'c')
endif

dep_fuse = dependency('fuse3', version: '>= 3.14')
dep_uv = dependency('libuv')
dep_curl = dependency('libcurl')
dep_curl_loaded = [dep_curl.partial_dependency(compile_args: true), dependency('dl')] # see common/libcurl.h
dep_mhd = dependency('libmicrohttpd')
dep_gnutls = dependency('gnutls', version: '>= 3.6.13')
dep_cjson = dependency('libcjson')
dep_hiredis = dependency('hiredis')
dep_protobuf = dependency('libprotobuf-c')
dep_xxhash = dependency('libxxhash')
dep_nettle = dependency('nettle')
dep_curves = [dependency('hogweed'), dependency('gmp')]
dep_unistring = cc.find_library('unistring', has_headers: 'unistr.h')
dep_cmocka = dependency('cmocka', required: get_option('tests'))
if dep_cmocka.found() and dep_cmocka.version().version_compare('>= 2')
  # It deprecates assert_in_range(), and cmocka 1 does not have the replacement.
  dep_cmocka = declare_dependency(dependencies: dep_cmocka, compile_args: '-DCMOCKA_DISABLE_DEPRECATION_WARNINGS')
endif

inc = include_directories('.')
# Where conversions hide bugs: what comes from disk and network, and arithmetic on indexes.
strict_args = ['-Wconversion', '-Wno-sign-conversion']

subdir('core')
subdir('common')
subdir('api/httpd') # also serves the port between nodes
subdir('daemon')
subdir('api')
subdir('fs')
subdir('etc')
subdir('ctl')

coordd = executable('coordd', coordd_sources, saved_pb[1], version_sources,
  include_directories: inc,
  link_with: [lib_ctl, lib_fs, lib_api, lib_io, lib_core],
  dependencies: [dep_fuse, dep_uv, dep_curl_loaded, dep_mhd, dep_cjson, dep_wire, dep_hello, dep_xxhash, dep_hiredis],
  install: true)

# Each shared library adds to the time of every call: tests/mount/tools/coordctl.sh counts them.
coordctl = executable('coordctl', 'ctl/coordctl.c', version_sources,
  include_directories: inc,
  link_with: [lib_ctl, lib_core],
  dependencies: [dep_cjson, dependency('threads'), dependency('dl')],
  link_args: '-Wl,-z,now', # otherwise each forked process looks up the same symbols again
  install: true)
install_man('docs/coordctl.1', 'docs/coordfs.5', 'docs/coordd.8', 'docs/mount.coordfs.8')
foreach program : ['coordctl', 'coordd']
  install_data('etc/completion/bash.sh', rename: program,
    install_dir: get_option('datadir') / 'bash-completion' / 'completions')
  install_data('etc/completion/fish', rename: program + '.fish',
    install_dir: get_option('datadir') / 'fish' / 'vendor_completions.d')
endforeach
install_data('etc/completion/zsh', rename: '_coordfs', install_dir: get_option('datadir') / 'zsh' / 'site-functions')

subdir('tests/invariants')
if get_option('tests')
  subdir('tests')
endif
subdir('bench')
