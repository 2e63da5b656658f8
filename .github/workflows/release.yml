name: Release
on:
  push:
    tags: ['v[0-9]*']
permissions:
  contents: write
jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          # The linters and the rolling upgrade read earlier commits.
          fetch-depth: 0
      - uses: ./.github/prepare
      - run: packaging/release artifacts/release
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes 'See CHANGELOG.md.' artifacts/release/*
        env:
          GH_TOKEN: ${{ github.token }}
