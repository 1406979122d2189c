# The site that `make docs` builds. scripts/docs/site.sh adds where the pages are, and the navigation.
site_name: Mesh
site_description: Virtual actors for C and C++
use_directory_urls: false
theme:
  name: material
  font: false
  icon:
    logo: material/hexagon-multiple-outline
  features: [navigation.sections, toc.integrate]
  custom_dir: ../docs/site/theme # paths are relative to build/
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: blue grey
      accent: blue
      toggle: {icon: material/weather-night, name: Dark}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: blue grey
      accent: blue
      toggle: {icon: material/weather-sunny, name: Light}
extra_css: [site.css]
extra:
  generator: false
  redirects: # old page: new page, both in docs/; hooks.py writes them
    architecture.md: internals/architecture.md
    discovery.md: reference/discovery.md
    errors.md: reference/errors.md
    failures.md: lifecycle.md#what-a-failure-leaves
    internals.md: internals/architecture.md
    languages.md: http.md
    log.md: reference/log-messages.md
    loops.md: embedding.md#event-loops
    modules.md: c.md
    operating.md: operate.md
    performance.md: reference/performance.md
    placement.md: internals/protocol.md#placement
    program.md: reference/cli.md
    reliability.md: reference/guarantees.md
    snapshots.md: durability.md
    start.md: install.md
    terms.md: messages.md
    threads.md: internals/threads.md#threads
    tuning.md: operate.md#tuning
    wire.md: internals/protocol.md
hooks: [../docs/site/hooks.py]
plugins:
  - search:
      separator: '[\s\-.,:;()/]+'
markdown_extensions:
  - attr_list
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      toc_depth: 3
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # as GitHub
