# A tag gives a draft release. Publishing the draft puts its packages into the repository for apt and dnf.
# The secret SIGNING_KEY is an exported secret key of gpg. Without it, the RPM is not signed, and there is no repository.
name: Release
on:
  push:
    tags: ['v[0-9]*']
  release:
    types: [released]
  workflow_dispatch:
env:
  GH_TOKEN: ${{ github.token }}
jobs:
  release:
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          # The linters and the rolling upgrade read earlier commits.
          fetch-depth: 0
      - uses: ./.github/prepare
      - uses: ./.github/import-key
        with:
          key: ${{ secrets.SIGNING_KEY }}
      - run: packaging/release ${KEY:+--key "$KEY"} artifacts/release
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes 'See CHANGELOG.md.' artifacts/release/*

  repository:
    if: github.event_name != 'push'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    concurrency: repository
    environment: github-pages
    permissions:
      contents: read
      pages: write
      id-token: write
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/import-key
        with:
          key: ${{ secrets.SIGNING_KEY }}
      # A deployment replaces the whole site, so the repository is built from the packages of all releases.
      - if: env.KEY != ''
        shell: bash
        run: |
          gh release list --exclude-drafts --exclude-pre-releases --limit 1000 --json tagName --jq '.[].tagName' |
            xargs -I TAG gh release download TAG --pattern '*.deb' --pattern '*.rpm' --dir artifacts/packages
          packaging/repository "$KEY" artifacts/repository artifacts/packages/*
      - if: env.KEY != ''
        uses: actions/upload-pages-artifact@v4
        with:
          path: artifacts/repository
      - if: env.KEY != ''
        uses: actions/deploy-pages@v4
