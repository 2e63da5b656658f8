# The manual as a site. Preview: mkdocs serve. Check: ./test -p docs. Needs MkDocs 1.6 and mkdocs-material.
site_name: Patroni.Raft
site_description: PostgreSQL high availability with a built-in Raft group
site_dir: artifacts/site

theme:
  name: material
  font: false
  features: [navigation.sections, navigation.footer, search.highlight, content.code.copy]

plugins:
  - search

markdown_extensions:
  - toc:
      permalink: true
      # GitHub's anchors, so that links also work in the plain Markdown files.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format

# With --strict, each warning fails the build.
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

nav:
  - Overview: index.md
  - Getting started:
      - install.md
      - tutorial.md
      - production.md
      - setup.md
      - manual-setup.md
      - automation.md
      - migration.md
  - Concepts:
      - concepts.md
      - failover.md
      - safety.md
      - synchronous.md
      - topologies.md
      - sites.md
      - stalls.md
      - rehearsals.md
      - data-protection.md
      - glossary.md
  - How-to guides:
      - connecting.md
      - sandbox.md
      - pooler.md
      - proxy.md
      - cloud.md
      - everyday-changes.md
      - tuning.md
      - maintenance.md
      - cluster-operations.md
      - membership.md
      - upgrades.md
      - backup.md
      - barman.md
      - wal-archive.md
      - point-in-time-recovery.md
      - standby-cluster.md
      - slots.md
      - security.md
      - tls.md
      - secrets.md
      - monitoring.md
      - kubernetes.md
      - scripts.md
      - troubleshooting.md
      - plain-postgresql.md
  - Reference:
      - configuration.md
      - cli.md
      - rest-api.md
      - metrics.md
      - events.md
      - problems.md
      - time-limits.md
      - lifecycle.md
      - files.md
      - compatibility.md
      - benchmarks.md
  - Internals:
      - architecture.md
      - lease-and-fencing.md
      - postgres.md
      - raft-log.md
      - testing.md
      - Design decisions:
          - decisions/README.md
          - decisions/own-log.md
          - decisions/guard.md
          - decisions/no-prose-in-state.md
          - decisions/one-core.md
          - decisions/lifecycles.md
          - decisions/transports.md
          - decisions/unit.md
          - decisions/libraries.md
