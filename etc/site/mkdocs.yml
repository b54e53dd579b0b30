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
  - Start:
      - Tour: docs/tour.md
      - Guarantees: docs/guarantees.md
      - docs/limits.md
      - Other systems: docs/comparison.md
      - docs/benchmarks.md
  - Use:
      - docs/recipes.md
      - Cron: docs/cron.md
      - Languages: docs/languages.md
      - Existing programs: docs/programs.md
  - Operate:
      - docs/operations/README.md
      - docs/operations/install.md
      - docs/operations/clients.md
      - As a service: docs/operations/service.md
      - docs/operations/containers.md
      - docs/operations/kubernetes.md
      - docs/operations/kubernetes-maintenance.md
      - docs/operations/access.md
      - Proxies: docs/operations/proxies.md
      - docs/operations/members.md
      - docs/operations/backup.md
      - docs/operations/upgrade.md
      - Redis: docs/operations/redis.md
      - docs/operations/monitoring.md
  - When something goes wrong:
      - docs/operations/troubleshooting.md
      - Index by message: docs/operations/problems.md
  - Reference:
      - docs/reference.md
      - docs/coordfs.5.md
      - docs/coordctl.1.md
      - docs/coordd.8.md
      - docs/mount.coordfs.8.md
      - docs/http-api.md
      - docs/status.md
      - docs/glossary.md
  - Design:
      - docs/architecture.md
      - docs/takeover.md
      - docs/guesses.md
      - The protocol: core/PROTOCOL.md
      - docs/decisions/README.md
  - Develop:
      - CONTRIBUTING.md
      - docs/style.md
      - docs/code-glossary.md
      - The map of the code: core/README.md
      - Tests: tests/README.md
      - Generated histories: tests/histories/README.md
      - docs/measuring.md
      - docs/dependencies.md
  - CHANGELOG.md
  - SECURITY.md
