name: Chaos
on:
  schedule:
    - cron: 17 2 * * 0
  workflow_dispatch:
permissions:
  contents: read
env:
  CHAOS_STRICT: 1
jobs:
  chaos:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        options: [--layout both, --mode quorum --fast, --sites, --best-copy, --lasting, --false-alarms, --profile planned, --profile lasting, --profile lasting --fast]
    steps:
      - uses: actions/checkout@v5
        with:
          # The linters and the rolling upgrade read earlier commits.
          fetch-depth: 0
      - uses: ./.github/prepare
      # Only as root do the nodes' disks lose what was not flushed.
      - run: sudo -E env "PATH=$PATH" tests/chaos/run ${{ matrix.options }} --minutes 30 --seed ${{ github.run_number }}
  speed-limits:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          # The linters and the rolling upgrade read earlier commits.
          fetch-depth: 0
      - uses: ./.github/prepare
      - run: |
          classes=$(git grep -l SpeedLimit.Check tests/unit tests/integration | xargs basename -s .cs)
          for class in $classes; do sudo -E env "PATH=$PATH" ./test -p unit -p integration -f ".$class."; done
  # .ci/run takes only a sample of the long sweeps in these suites.
  whole-sweeps:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    env:
      CHAOS_STRICT: ''
    steps:
      - uses: actions/checkout@v5
        with:
          # The rolling upgrade reads an earlier commit.
          fetch-depth: 0
      - uses: ./.github/prepare
      - run: sudo -E env "PATH=$PATH" ./test -p simulation -p integration
