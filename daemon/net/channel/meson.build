hello_pb = custom_target('hello.pb-c',
  input: 'hello.proto',
  output: ['hello.pb-c.c', 'hello.pb-c.h'],
  command: [protoc_c, '--proto_path=@CURRENT_SOURCE_DIR@', '--c_out=@OUTDIR@', '@INPUT@'])
