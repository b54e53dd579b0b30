httpd_sources = files(
  'certs.c',
  'door.c',
  'httpd.c',
  'receive.c',
  'request.c',
  'takeover.c',
)
lib_httpd = static_library('httpd', httpd_sources, link_with: lib_common,
  include_directories: inc, dependencies: [dep_uv, dep_mhd, dep_gnutls, dep_wire], c_args: strict_args)
