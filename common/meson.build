common_sources = files(
  'base64.c',
  'cli.c',
  'crash_log.c',
  'fds.c',
  'guesses.c',
  'libcurl.c',
  'lookup.c',
  'lossy_stderr.c',
  'proc_stat.c',
  'reserve.c',
  'roles.c',
  'routes.c',
  'spelling.c',
  'textfile.c',
  'transport_url.c',
)
lib_common = static_library('common', common_sources, include_directories: inc, c_args: strict_args,
  dependencies: [dep_nettle, dep_unistring, dep_curl_loaded])
