# shellcheck shell=bash disable=SC2034,SC2154 # ./test sources this file, and shares the variables.
# The runs that take their cases from plan.py: --all, --sweep and --cases.

# These variables replace the chosen cases, which the journal would record as passed all the same.
for variable in CHAOS_ONLY CHAOS_TRIALS HOST_LOSS PACKAGE_FENCE SIM_PLOT SIM_SEED; do
  [ -z "$planned" ] || [ -z "${!variable:-}" ] || fail "$variable chooses other cases; unset it, or use -p and -f"
done

plan() { python3 -B "$source_dir/tests/cases/plan.py" "$run_dir/plan" "$@"; }

# is_due SUITE: whether the suite has a case in this batch. Only --all has the suites that list no cases.
is_due() {
  selected "$1" || return
  [ -n "$planned" ] || return 0
  if [ -f "$run_dir/plan/$1.list" ]; then [ -f "$run_dir/plan/$1.runsettings" ]; else [ -n "$all" ]; fi
}

list_cases() {
  local name log=$run_dir/list.log
  mkdir "$run_dir/plan"
  if selected package; then "$source_dir/tests/package/run" --list >"$run_dir/plan/package.list" || fail "no list of package tests"; fi
  for name in simulation chaos integration; do
    selected "$name" || continue
    if ! env "$mark" TMPDIR="$run_dir" PATRONI_RAFT_ROOT="$source_dir" TEST_CASE_LIST="$run_dir/plan/$name.list" \
      dotnet test "$(assembly_of "$name")" --filter CaseListTests </dev/null >"$log" 2>&1; then
      cat "$log"
      fail "the cases of tests/$name cannot be listed"
    fi
  done
}

# The check of the table and the tests of the plan count as one test.
check_plan() {
  local problems
  problems=$(plan check 2>&1; python3 -B "$source_dir/tests/cases/test_plan.py" >"$run_dir/plan.log" 2>&1 || cat "$run_dir/plan.log")
  if [ -z "$problems" ]; then passed=$((passed + 1)); else failed=$((failed + 1)) failures+=("$problems"); fi
}

# record_cases SUITE RESULT: RESULT is a .trx file, or passed, failed or skipped.
record_cases() {
  local missing
  [ -f "$run_dir/plan/$1.runsettings" ] || return 0
  missing=$(plan record "$1" "$2") && [ -z "$missing" ] && return
  failed=$((failed + 1)) failures+=("tests/$1: no result for ${missing//$'\n'/ }")
}

# Runs batches until the time is over, or every case has had its turn.
sweep() {
  local seconds=()
  while [ -z "$minutes" ] || [ "$SECONDS" -lt $((minutes * 60)) ]; do
    [ -z "$minutes" ] || seconds=(--seconds $((minutes * 60 - SECONDS)))
    plan choose --part "$part" "${seconds[@]}" "${patterns[@]}" || exit 1
    [ -s "$TEST_CASES" ] || break
    say "A batch of $(wc -l <"$TEST_CASES") cases, beginning with $(head -n 1 "$TEST_CASES") ..."
    if [ -z "${CHAOS_NEW_BIN_DIR:-}" ] && grep -q '^chaos/cut/upgrade/' "$TEST_CASES"; then
      CHAOS_NEW_BIN_DIR=$("$source_dir/packaging/test-postgres" 17 "$run_dir/postgres-17") || fail "cannot get PostgreSQL 17"
      export CHAOS_NEW_BIN_DIR
    fi
    run_suites
  done
}

run_planned() {
  list_cases
  export TEST_CASES=$run_dir/plan/chosen
  if [ -n "$all" ]; then
    check_plan
    plan choose --ci || exit 1
    run_suites
    # A green CI run must have run its cases.
    if [ -n "${CI:-}" ] && [ -s "$run_dir/plan/skipped" ]; then
      failed=$((failed + 1)) failures+=("CI could not run $(paste -sd ' ' "$run_dir/plan/skipped")")
    fi
  else
    sweep
  fi
  mapfile -t coverage < <(plan report ${all:+--ci})
}
