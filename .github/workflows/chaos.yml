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
        options: [--layout both, --mode quorum, --sites, --best-copy, --lasting, --false-alarms, --profile planned, --profile lasting, --profile lasting --fast]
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
          classes=$(git grep -l SpeedLimit.Check tests/unit tests/integration | xargs basename -s .cs | sed s/DriftOracle/DriftPropertyTests/)
          for class in $classes; do sudo -E env "PATH=$PATH" ./test -p unit -p integration -f ".$class."; done
  # Each part continues with its cases that passed longest ago.
  sweep:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3]
    env:
      CHAOS_STRICT: ''
      TEST_JOURNAL: /var/tmp/test-journal
    steps:
      - uses: actions/checkout@v5
        with:
          # The rolling upgrade reads an earlier commit.
          fetch-depth: 0
      - uses: ./.github/prepare
      - uses: actions/cache/restore@v4
        with:
          path: ${{ env.TEST_JOURNAL }}
          key: journal-${{ matrix.part }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: journal-${{ matrix.part }}-
      # Root may not write to another user's file in a directory with the sticky bit.
      - run: if [ -f "$TEST_JOURNAL" ]; then sudo chown root "$TEST_JOURNAL"; fi
      - run: sudo -E env "PATH=$PATH" ./test --sweep 270 --part ${{ matrix.part }}/3
      - uses: actions/cache/save@v4
        if: always()
        with:
          path: ${{ env.TEST_JOURNAL }}
          key: journal-${{ matrix.part }}-${{ github.run_id }}-${{ github.run_attempt }}
