io_sources = files('backup.c', 'commits.c', 'credentials.c', 'due.c', 'http_json.c', 'mapped.c', 'listen.c', 'locks_http.c', 'log.c',
  'members_http.c', 'options.c', 'ready.c', 'resources.c', 'secret.c', 'server.c', 'server_disk.c', 'server_env.c', 'space.c', 'start.c', 'changes.c')
io_sources += files('backup_dir.c', 'cli.c', 'options_file.c', 'roles.c', 'textfile.c')
io_sources += files('client_token_load.c', 'mount_record.c')
io_sources += files('channel/channel.c', 'channel/resolver.c', 'channel/session.c')
io_sources += files('clients/clients.c', 'clients/dial.c', 'clients/servers.c', 'clients/uplink.c', 'server_clients.c')
io_sources += files('httpd/certs.c', 'httpd/door.c', 'httpd/httpd.c', 'httpd/receive.c', 'httpd/request.c', 'httpd/takeover.c')
io_sources += files('peers/ask.c', 'peers/forward.c', 'peers/guest.c', 'peers/invite.c', 'peers/peer.c', 'peers/peers.c',
  'peers/port.c', 'peers/renewal.c', 'peers/tls.c')
io_sources += files('redis/link.c', 'redis/map.c', 'redis/redis.c', 'redis/sentinel.c', 'redis/tls.c')
io_sources += files('peers/rivals.c', 'server_rotate.c')
io_sources += files('snapshots/file.c', 'snapshots/own.c', 'snapshots/peer.c', 'snapshots/snapshots.c')
io_sources += files('backup_backlog.c', 'snapshots/chunk_files.c', 'snapshots/chunk_jobs.c', 'snapshots/export.c')
io_sources += files('snapshots/reserve.c', 'snapshots/verify.c')
io_sources += files('wal/file.c', 'wal/format.c', 'wal/keeper.c', 'wal/recover.c', 'wal/wal.c', 'wal/writer.c')
# Pure, and also part of the simulator.
io_lanes = files('channel/frames.c', 'channel/lanes.c')
# What reads the words of others, for the fuzzer.
io_readers = io_lanes + files('client_token.c', 'clients/greeting.c', 'identity.c', 'redis/text.c')
io_reader_deps = [dep_cjson, dep_hiredis, dep_nettle, dep_curves]
hello_pb = custom_target('hello.pb-c',
  input: 'channel/hello.proto',
  output: ['hello.pb-c.c', 'hello.pb-c.h'],
  command: [protoc_c, '--proto_path=@CURRENT_SOURCE_DIR@/channel', '--c_out=@OUTDIR@', '@INPUT@'])
dep_hello = declare_dependency(sources: hello_pb[1])
io_reader_deps += dep_hello
# Generated code is compiled apart, without our warnings.
lib_hello = static_library('hello', hello_pb, dependencies: dep_protobuf, c_args: ['-w'])
lib_io = static_library('io', io_sources, io_readers, hello_pb[1], link_whole: lib_hello,
  include_directories: inc, dependencies: [dep_uv, dep_curl, dep_mhd, dep_gnutls, dep_nettle, dep_curves, dep_wire, dep_xxhash, dep_hiredis],
  c_args: strict_args)
