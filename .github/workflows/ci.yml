name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          # The linters and the rolling upgrade read earlier commits.
          fetch-depth: 0
      - uses: ./.github/prepare
      # The package tests need root.
      - run: sudo -E env "PATH=$PATH" .ci/run
