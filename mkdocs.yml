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

# docs/index.md mirrors this list.
nav:
  - Contents: index.md
  - Start:
      - Tutorial: tutorial.md
      - Installation: install.md
      - Production cluster: production.md
      - Adopt, migrate and leave: migration.md
      - Harden an existing cluster: harden.md
      - Questions and limits: faq.md
  - Understand:
      - Concepts and safety: concepts.md
      - Failover and data loss: failover.md
      - Topologies: topologies.md
  - Applications:
      - Connect applications: connecting.md
      - Proxies and poolers: proxy.md
      - Sandbox: sandbox.md
  - Operate:
      - Settings: settings.md
      - Maintenance: maintenance.md
      - Nodes and addresses: membership.md
      - Upgrades: upgrades.md
      - Access: security.md
      - TLS: tls.md
      - Monitoring: monitoring.md
      - Automation: automation.md
  - Recover:
      - Runbooks: troubleshooting.md
      - Backup: backup.md
      - Restore: restore.md
      - Standby cluster: standby-cluster.md
  - Reference:
      - Configuration and files: configuration.md
      - Command line: cli.md
      - REST API: rest-api.md
      - Problem codes: problems.md
      - Metrics: metrics.md
      - Events: events.md
      - Compatibility: compatibility.md
      - Benchmarks: benchmarks.md
      - Glossary: glossary.md
  - For contributors:
      - Architecture: contributing/architecture.md
      - State diagrams: contributing/lifecycle.md
      - Findings on data: contributing/findings.md
      - Safety arguments: contributing/safety.md
      - Elections and promotions: contributing/failover.md
      - Health checks: contributing/health.md
      - Proxy internals: contributing/proxy.md
      - Backup internals: contributing/backups.md
      - API and access internals: contributing/api.md
      - Rule ids and effects: contributing/rules.md
      - Files of the agent: contributing/files.md
      - Raft log: contributing/raft-log.md
      - Lease and fencing: contributing/lease-and-fencing.md
      - PostgreSQL management: contributing/postgres.md
      - Testing: contributing/testing.md
      - Benchmark methods: contributing/benchmarks.md
      - Cost of each command: contributing/command-costs.md
      - Time limits: contributing/time-limits.md
      - Design decisions:
          - contributing/decisions/README.md
          - contributing/decisions/own-log.md
          - contributing/decisions/guard.md
          - contributing/decisions/no-prose-in-state.md
          - contributing/decisions/one-core.md
          - contributing/decisions/lifecycles.md
          - contributing/decisions/transports.md
          - contributing/decisions/unit.md
          - contributing/decisions/libraries.md
