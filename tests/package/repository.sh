# shellcheck shell=bash disable=SC2154,SC2317,SC2329
# Sourced by run: hosts with Debian 13 get the latest release from a signed repository, and later this version.
# manual/repository.py has the steps.

prepare_repository_hosts() {
  rm -rf --one-file-system "$dir"/{host,backups,key,key.pub}
  debian repository "$host_packages,dnf,rpm" && prepare_hosts "$base/repository.tar" || return
  # The hosts cannot reach Debian's mirror.
  rm "$dir/host/etc/apt/sources.list"
}

# ./test may run a copy of the work tree, and then names the clone that has the git history.
build_released_package() {
  released=$("${PACKAGE_CLONE:-$root}/tests/releases/build" --package "$(<"$root/tests/releases/latest")" "$base")
}

# stop_hosts ends the agent of gpg, which runs in the client's namespace.
follow_repository() {
  mkdir -m 700 "$dir/gnupg" && boot_production_hosts &&
    as_client env GNUPGHOME="$dir/gnupg" python3 -B "$root/tests/package/manual/repository.py" "$dir" "$released" "$new" "$rpm"
}

# shellcheck disable=SC2034 # The called functions read these variables.
test_repository() {
  local suite=trixie postgres=17 before=$failed
  local -x SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1
  require_repository_tools
  [ -n "$released" ] || held 'the latest release is built from the git history' build_released_package
  held 'the following hosts have Debian 13 with its dnf' prepare_repository_hosts
  [ "$failed" = "$before" ] || return
  if [ "$(dpkg-deb --field "$released" Version)" = "$(dpkg-deb --field "$new" Version)" ]; then
    echo 'not run: the repository: this version is the latest release, so apt has nothing to upgrade'
    return
  fi
  stage 'a cluster of the latest release is upgraded from the signed repository, and loses no row' follow_repository
  stop_production_hosts
}
