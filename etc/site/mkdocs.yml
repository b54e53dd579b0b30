# The settings of the site. build.py copies this file beside the pages that it has prepared: run build.sh, and not mkdocs.
site_name: coordfs
docs_dir: pages
use_directory_urls: false

theme:
  name: material
  font: false # the theme would load its fonts from another host
  palette:
    primary: blue grey
    accent: blue
extra:
  generator: false
extra_css: [site.css]
extra_javascript: [site.js]

markdown_extensions:
  - attr_list
  - toc: {permalink: true}

plugins:
  - search:
      separator: '[\s\-,;:=/()\[\]"]+' # raft.two_leaders and max_deliveries stay one word

# Paths are from the top of the source tree. A manual page has .md after its name. The decisions are in their own index.
nav:
  - Overview: README.md
  - Guarantees: docs/guarantees.md
  - Guide:
      - docs/guide/README.md
      - Tour: docs/guide/tour.md
      - docs/guide/install.md
      - docs/guide/locks.md
      - docs/guide/jobs.md
      - docs/guide/values.md
      - docs/guide/services.md
      - Cron: docs/guide/cron.md
      - docs/guide/access.md
      - docs/guide/monitor.md
      - docs/guide/maintain.md
      - docs/guide/troubleshoot.md
  - Reference:
      - docs/reference/README.md
      - docs/reference/contract.md
      - docs/reference/limits.md
      - docs/reference/programs.md
      - docs/reference/http-api.md
      - docs/reference/cron.md
      - Access: docs/reference/access.md
      - Machines: docs/reference/machines.md
      - docs/reference/containers.md
      - Redis: docs/reference/redis.md
      - Monitoring: docs/reference/monitoring.md
      - Recovery: docs/reference/recovery.md
      - docs/reference/stability.md
      - Choosing coordfs: docs/reference/choosing.md
      - docs/coordfs.5.md
      - docs/coordctl.1.md
      - docs/coordd.8.md
      - docs/mount.coordfs.8.md
      - docs/reference/problems.md
  - Internals:
      - docs/internals/README.md
      - docs/internals/architecture.md
      - docs/internals/takeover.md
      - docs/internals/guesses.md
      - The protocol: core/PROTOCOL.md
      - docs/internals/decisions/README.md
  - Develop:
      - CONTRIBUTING.md
      - docs/internals/style.md
      - docs/internals/code-glossary.md
      - The map of the code: core/README.md
      - Tests: tests/README.md
      - Generated histories: tests/histories/README.md
      - docs/internals/measuring.md
      - docs/internals/dependencies.md
  - CHANGELOG.md
  - SECURITY.md
