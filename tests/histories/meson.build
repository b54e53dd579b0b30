# The disks of main.py, which tests/run.sh runs.
executable('histories_disk', 'rig/disk.c', c_args: strict_args, dependencies: dep_fuse,
  override_options: ['b_sanitize=none'])
