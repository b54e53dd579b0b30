saved_pb = custom_target('saved.pb-c',
  input: 'saved.proto',
  output: ['saved.pb-c.c', 'saved.pb-c.h'],
  command: [protoc_c, '--proto_path=@CURRENT_SOURCE_DIR@', '--c_out=@OUTDIR@', '@INPUT@'])
# Generated code is compiled apart, without our warnings.
lib_saved = static_library('saved', saved_pb, dependencies: dep_protobuf, c_args: ['-w'],
  include_directories: inc)
