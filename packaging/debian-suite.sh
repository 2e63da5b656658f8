# shellcheck shell=bash
# Sourced by scripts that download packages of another Debian suite without changing the machine's apt configuration.

# configure_apt STATE MIRROR SUITE [OVERLAY]: gives apt private lists, sources and package records in the directory STATE.
# OVERLAY is a partial suite such as experimental. apt takes PostgreSQL from it, and everything else from SUITE.
# The machine's settings for proxies, certificates and passwords still apply.
configure_apt() {
  local state=$1 mirror=$2 suite=$3 overlay=${4:-} keyring=/usr/share/keyrings/debian-archive-keyring.gpg
  mkdir -p "$state/lists/partial" "$state/archives/partial"
  : >"$state/status"
  { apt-config dump | grep -E '^(Acquire::|APT::Architecture)' | grep -v '^Acquire::IndexTargets'
    cat <<CONFIGURATION
Dir::Etc::parts "/dev/null";
Dir::Etc::main "/dev/null";
Dir::Etc::sourceparts "/dev/null";
Dir::Etc::preferences "$state/preferences";
Dir::Etc::preferencesparts "/dev/null";
Dir::Etc::sourcelist "$state/sources.list";
Dir::State "$state";
Dir::State::lists "$state/lists";
Dir::State::status "$state/status";
Dir::Cache "$state";
Dir::Cache::archives "$state/archives";
Acquire::Languages "none";
Acquire::GzipIndexes "true";
Acquire::Retries "3";
APT::Update::Error-Mode "any";
Acquire::AllowInsecureRepositories "false";
Acquire::AllowDowngradeToInsecureRepositories "false";
APT::Get::AllowUnauthenticated "false";
CONFIGURATION
  } >"$state/apt.conf"
  [ -r $keyring ] && keyring="signed-by=$keyring " || keyring=''
  for suite in "$suite" ${overlay:+"$overlay"}; do
    printf 'deb [%sarch=%s] %s %s main\n' "$keyring" "$(dpkg --print-architecture)" "$mirror" "$suite"
  done >"$state/sources.list"
  : >"$state/preferences"
  [ -z "$overlay" ] || printf 'Package: postgresql-* libpq5\nPin: release a=%s\nPin-Priority: 500\n' "$overlay" >"$state/preferences"
  export APT_CONFIG=$state/apt.conf
}

# Prints the mirrors to try: DEBIAN_MIRROR, or those that the machine's apt uses.
mirrors() {
  if [ -n "${DEBIAN_MIRROR:-}" ]; then printf '%s\n' "$DEBIAN_MIRROR"; return; fi
  # shellcheck disable=SC2016 # apt expands this variable.
  apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 2>/dev/null | grep -v -- -security | awk '!seen[$0]++'
}
