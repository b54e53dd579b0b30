version_sources = [
  vcs_tag(input: 'commit.c.in', output: 'commit.c', command: [find_program('commit.sh')]),
  vcs_tag(input: 'version.c.in', output: 'version.c', command: [find_program('version.sh')]),
]
foreach unit : ['coordd.service', 'coordd@.service', 'coordfs-cron@.service']
  configure_file(input: unit + '.in', output: unit,
    configuration: {'bindir': get_option('prefix') / get_option('bindir')},
    install: true, install_dir: get_option('prefix') / 'lib' / 'systemd' / 'system')
endforeach
install_data('kubernetes/chart/alerts.yml', install_dir: get_option('datadir') / 'coordfs')
# mount(8) looks for mount.coordfs in /sbin.
install_data('mount.coordfs.sh', rename: 'mount.coordfs',
  install_dir: get_option('sbindir'), install_mode: 'rwxr-xr-x')
