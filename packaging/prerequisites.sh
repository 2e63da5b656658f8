# Sourced by ./test, ./demo and bench/run: finds or installs what they need, and names clearly what it cannot.
# Nothing here touches a PostgreSQL cluster of the machine (Debian's package starts one named "main" on 5432).

say()  { printf '%b\n' "$*" >&2; }
fail() { printf '%s: %s\n' "${0##*/}" "$*" >&2; exit 1; }

# Runs a command as root: directly, through sudo when it asks no password, else fails without running it.
as_root() {
  if [ "$(id -u)" = 0 ]; then "$@"
  elif command -v sudo >/dev/null && sudo -n true 2>/dev/null; then sudo -n "$@"
  else return 126; fi
}

# Repeats a command that asks a server, which may be busy or out of reach for a moment.
patiently() {
  local pause
  for pause in 5 20 60; do
    "$@" && return
    sleep "$pause"
  done
  "$@"
}

# Left alone, apt-get takes an old list, or none, for one that it could not get.
update_lists() { as_root true && patiently as_root apt-get -q -o APT::Update::Error-Mode=any update; }

install_packages() {
  as_root apt-get -o DPkg::Lock::Timeout=300 update -q &&
    as_root env DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=300 install -y -q --no-install-recommends "$@"
}

# require_package WHAT PACKAGE...: installs Debian/Ubuntu packages, or says exactly what a human has to run.
require_package() {
  local what=$1; shift
  if ! command -v apt-get >/dev/null; then
    fail "$what is missing and this machine has no apt-get; install the equivalent of: $*"
  fi
  if ! as_root true; then
    fail "$what is missing and this user may not install it; run: sudo apt-get update && sudo apt-get install -y $*"
  fi
  say "Installing $what ($*) ..."
  local log; log=$(mktemp)
  if ! patiently install_packages "$@" >"$log" 2>&1 </dev/null; then
    tail -n 20 "$log" >&2; rm -f "$log"
    fail "apt-get could not install $what ($*); see the output above"
  fi
  rm -f "$log"
}

require_dotnet() {
  local wanted
  wanted='.NET SDK 11.0 (11.0.100 or newer) is needed; install it from https://dotnet.microsoft.com/download/dotnet/11.0'
  command -v dotnet >/dev/null || fail "no dotnet command found: $wanted"
  dotnet --list-sdks 2>/dev/null | grep -q '^11\.' ||
    fail "the installed .NET SDK is $(dotnet --list-sdks 2>/dev/null | cut -d' ' -f1 | paste -sd' ' -): $wanted"
  # Settings of every dotnet command run from here: quiet, and no server process left behind.
  export DOTNET_NOLOGO=1 DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_SKIP_FIRST_TIME_EXPERIENCE=1
  export DOTNET_GENERATE_ASPNET_CERTIFICATE=false DOTNET_CLI_USE_MSBUILD_SERVER=0
  export DOTNET_SKIP_WORKLOAD_INTEGRITY_CHECK=1 MSBUILDDISABLENODEREUSE=1 UseSharedCompilation=false
}

# show_progress PID WHAT [LOG]: waits for a background job to end, and prints a line every 20 s. LOG lists the finished tests.
show_progress() {
  local began=$SECONDS shown=$SECONDS
  # Another process can get the ID of a job that ended minutes ago, so only this shell's own list counts.
  while grep -qx "$1" <<<"$(jobs -rp)"; do
    sleep 0.2
    [ $((SECONDS - shown)) -ge 20 ] || continue
    shown=$SECONDS
    say "  $2: $((SECONDS - began)) s${3:+, $(grep -caE '^  (Passed|Failed) |^ok  ' "$3") tests finished}"
  done
}

# compile DIRECTORY ARGUMENT...: runs dotnet build. One compiler process serves all projects, because each new process must
# first compile its own code. That process is private to the run that owns DIRECTORY, and its socket is DIRECTORY.compiler.
compile() {
  local run=$1 status=0; shift
  PATRONI_RAFT_COMPILER=$run UseSharedCompilation=true SharedCompilationId=${run##*/}.compiler DOTNET_TieredPGO=0 \
    nice -n "${niceness:-0}" dotnet build "$@" -c Release -v quiet --nologo -clp:NoSummary 9<&- || status=$?
  kill_processes_of "PATRONI_RAFT_COMPILER=$run" "$run/none"
  return "$status"
}

# NativeAOT links with the C compiler's driver.
has_linker() { command -v gcc >/dev/null || command -v clang >/dev/null; }
require_linker() { has_linker || require_package "a linker for the native binary" gcc zlib1g-dev; }

# The CPU of this machine, as .NET names it in linux-x64 and linux-arm64.
native_cpu() {
  case $(uname -m) in
    x86_64) echo x64 ;;
    aarch64) echo arm64 ;;
    *) fail "the CPU $(uname -m) is not supported; use x86-64 or arm64" ;;
  esac
}

# require_cross_linker CPU: the compiler that Directory.Build.targets uses for the other CPU.
require_cross_linker() {
  local triplet=aarch64-linux-gnu debian=arm64
  [ "$1" = arm64 ] || triplet=x86_64-linux-gnu debian=amd64
  command -v "$triplet-gcc" >/dev/null || require_package "a linker for $1" "gcc-${triplet/_/-}" "libc6-dev-$debian-cross"
}

require_rpmbuild() { command -v rpmbuild >/dev/null || require_package rpmbuild rpm; }

require_repository_tools() {
  local tool missing=()
  for tool in gpg:gnupg gpg-agent:gnupg apt-ftparchive:apt-utils createrepo_c:createrepo-c rpmsign:rpm; do
    command -v "${tool%:*}" >/dev/null || missing+=("${tool#*:}")
  done
  [ ${#missing[@]} = 0 ] || require_package "the tools for signed repositories" "${missing[@]}"
}

# signing_key NAME: prints the fingerprint of the one secret key in gpg's keyring that has this name or fingerprint.
signing_key() {
  local found
  found=$(gpg --list-secret-keys --with-colons -- "$1" 2>/dev/null | awk -F: 'last == "sec" { print $10 } { last = $1 }') || true
  [ "$(wc -w <<<"$found")" = 1 ] ||
    fail "gpg has no secret key '$1', or several; name a fingerprint from 'gpg --list-secret-keys', or import the key"
  printf '%s\n' "$found"
}

# running_agents_check ROOT: prints the script that both packages run before they change a file.
running_agents_check() {
  local previous
  previous=$(sed -n 's/.* PreviousRelease = "\(.*\)";$/\1/p' "$1/src/StateMachine/Values/FeatureLevels.cs")
  [ -n "$previous" ] || fail "FeatureLevels.cs does not name the PreviousRelease"
  sed "s/@PREVIOUS_RELEASE@/$previous/" "$1/packaging/running-agents.sh"
}

# Prints the directory of the PostgreSQL server binaries: $PG_BIN_DIR, version 15, else the newest of 12 and up.
find_postgres_bin() {
  local dir version best=
  if [ -n "${PG_BIN_DIR:-}" ]; then
    [ -x "$PG_BIN_DIR/postgres" ] && printf '%s\n' "$PG_BIN_DIR"
    return
  fi
  for version in 15 19 18 17 16 14 13 12; do
    for dir in "/usr/lib/postgresql/$version/bin" "/usr/pgsql-$version/bin"; do
      [ -z "$best" ] && [ -x "$dir/postgres" ] && [ -x "$dir/initdb" ] && best=$dir
    done
  done
  if [ -z "$best" ] && command -v initdb >/dev/null && command -v postgres >/dev/null; then
    best=$(dirname "$(readlink -f "$(command -v postgres)")")
  fi
  [ -n "$best" ] && printf '%s\n' "$best"
}

# Sets and exports PG_BIN_DIR, installing PostgreSQL when there is none.
require_postgres() {
  local found
  found=$(find_postgres_bin)
  if [ -z "$found" ]; then
    [ -z "${PG_BIN_DIR:-}" ] || fail "PG_BIN_DIR is $PG_BIN_DIR, which has no postgres program"
    local package=postgresql-15
    command -v apt-cache >/dev/null && update_lists >/dev/null 2>&1
    command -v apt-cache >/dev/null && ! apt-cache show postgresql-15 >/dev/null 2>&1 && package=postgresql
    require_package PostgreSQL "$package" postgresql-contrib
    found=$(find_postgres_bin) || true
    [ -n "$found" ] || fail "PostgreSQL was installed but its programs were not found below /usr/lib/postgresql"
  fi
  export PG_BIN_DIR=$found
}

# Programs of the distribution that tests use: clients of the REST API, and shells. Python is Debian's: its modules belong to it.
require_clients() {
  local missing=()
  # Where Debian keeps haproxy; not every user has it in the path.
  export PATH=$PATH:/usr/sbin
  command -v haproxy >/dev/null || missing+=(haproxy)
  command -v curl >/dev/null || missing+=(curl)
  command -v openssl >/dev/null || missing+=(openssl)
  # Shells, for the completion that the product offers them.
  command -v zsh >/dev/null || missing+=(zsh)
  command -v fish >/dev/null || missing+=(fish)
  # Makes the terminals on which the command line is tested.
  command -v script >/dev/null || missing+=(bsdutils)
  /usr/bin/python3 -c 'import prometheus_client.parser' 2>/dev/null || missing+=(python3-prometheus-client)
  [ ${#missing[@]} = 0 ] || require_package "what the tests need" "${missing[@]}"
}

# The lists of this machine may be too old to find what they name.
download_packages() { apt-get -q download "$@" || { as_root apt-get -q update && apt-get -q download "$@"; }; }

# unpack_packages DIR PACKAGE...: unpacks packages of the distribution into DIR, which needs no rights; DIR/log says what went wrong.
unpack_packages() {
  local dir=$1 package
  shift
  mkdir -p "$dir" || fail "cannot create $dir"
  (cd "$dir" && patiently download_packages "$@" && for package in *.deb; do dpkg-deb -x "$package" . || exit; done) >"$dir/log" 2>&1 </dev/null
}

# cannot_unpack WHAT DIR PACKAGE...
cannot_unpack() {
  tail -n 5 "$2/log" >&2
  fail "cannot get $1; install it with: sudo apt-get update && sudo apt-get install -y ${*:3}"
}

# What apt-get would install for packages, with all that is missing below them.
packages_of() { apt-get -s install --no-install-recommends "$@" 2>/dev/null | awk '$1 == "Inst" { print $2 }'; }

# unpack WHAT DIR PROGRAM PACKAGE...: unpacks packages of the distribution, with all that is missing below them, into DIR, because installed they would start a service.
unpack() {
  local what=$1 dir=$2 program=$3 packages
  shift 3
  say "Unpacking $what ..."
  packages=$(packages_of "$@")
  [ -n "$packages" ] || { update_lists >/dev/null 2>&1; packages=$(packages_of "$@"); }
  # Also the named packages that are installed: the caller expects all their programs in DIR.
  unpack_packages "$dir" $(printf '%s\n' $packages "$@" | sort -u) && [ -x "$dir/$program" ] || cannot_unpack "$what" "$dir" "$@"
}

# Patroni and etcd of the distribution in PATH, to measure against and to come from: unpacked into DIR where they are not installed, because both packages would
# start services that stay. Only the libraries of Patroni are installed; whether they are there is asked of Python, which an ordinary user may.
require_patroni() {
  command -v patroni >/dev/null && command -v patronictl >/dev/null && command -v etcd >/dev/null && return
  say "Unpacking Patroni and etcd ..."
  unpack_packages "$1" patroni etcd-server || cannot_unpack "Patroni with etcd" "$1" patroni etcd-server
  export PATH=$1/usr/bin:$PATH PYTHONPATH=$1/usr/lib/python3/dist-packages${PYTHONPATH:+:$PYTHONPATH}
  /usr/bin/python3 -c 'import patroni.ctl, patroni.dcs.etcd3, psycopg2' 2>/dev/null ||
    require_package "the libraries of Patroni" $(dpkg-deb -f "$1"/patroni_*.deb Depends | tr , '\n' | sed 's/|.*//; s/(.*//; s/:any//')
}

# Prometheus of the distribution in PATH: unpacked into DIR where it is not installed, because the package would start a service.
require_prometheus() {
  command -v prometheus >/dev/null && command -v promtool >/dev/null && return
  say "Unpacking Prometheus ..."
  unpack_packages "$1" prometheus || cannot_unpack Prometheus "$1" prometheus
  export PATH=$PATH:$1/usr/bin
}

# A Kerberos server of the distribution below KERBEROS_SERVER: unpacked into DIR where it is not installed.
require_kerberos() {
  export KERBEROS_SERVER=/
  [ -x /usr/sbin/krb5kdc ] && [ -x /usr/sbin/kadmin.local ] && return
  unpack "a Kerberos server" "$1" usr/sbin/krb5kdc krb5-kdc krb5-admin-server
  KERBEROS_SERVER=$1
}

# pgBackRest and Barman of the distribution in PATH: unpacked into DIR with what they need where they are not installed, because their packages make users and jobs. Each gets the
# libraries and modules from there for itself alone.
require_backup_tools() {
  local program missing=''
  for program in pgbackrest barman barman-wal-archive; do command -v $program >/dev/null || missing=$program; done
  [ -n "$missing" ] || return 0
  unpack "pgBackRest with Barman" "$1" "usr/bin/$missing" pgbackrest barman barman-cli
  mkdir -p "$1/bin" || fail "cannot create $1/bin"
  for program in pgbackrest barman barman-wal-archive barman-wal-restore rsync; do
    [ -e "$1/usr/bin/$program" ] || continue
    printf '#!/bin/sh\nexport LD_LIBRARY_PATH=%s PYTHONPATH=%s\nexec %s "$@"\n' \
      "$1/usr/lib/$(uname -m)-linux-gnu" "$1/usr/lib/python3/dist-packages" "$1/usr/bin/$program" >"$1/bin/$program" && chmod 755 "$1/bin/$program"
  done
  export PATH=$PATH:$1/bin
}

# Puts SeaweedFS, an S3 server, into PATH. If it is missing, it is installed into DIR from conda-forge.
require_s3_server() {
  command -v weed >/dev/null && return
  command -v micromamba >/dev/null || { say "The test of S3 backups will fail: install SeaweedFS (weed), or micromamba."; return; }
  patiently install_s3_server "$1" >&2 || fail "micromamba could not install SeaweedFS from conda-forge; its output is above"
  export PATH=$PATH:$1/bin
}

install_s3_server() { rm -rf "$1" && micromamba create -q -y -p "$1" -c conda-forge seaweedfs=4.18; }

# Puts Azurite, Azure's storage emulator, into PATH. If it is missing, it is installed into DIR from npm.
require_azurite() {
  command -v azurite-blob >/dev/null && return
  command -v npm >/dev/null || require_package npm npm
  patiently npm install --silent --no-audit --no-fund --ignore-scripts --prefix "$1" azurite@3.38.0 </dev/null >&2 ||
    fail "npm could not install Azurite"
  # A Node.js below a home directory may be out of reach for the tests' user.
  cp "$(node -p process.execPath)" "$1/node_modules/.bin/node" || fail "cannot copy Node.js to $1"
  export PATH=$PATH:$1/node_modules/.bin
}

# PgBouncer of the distribution below PGBOUNCER_SERVER: unpacked into DIR where it is not installed.
require_pgbouncer() {
  export PGBOUNCER_SERVER=/
  [ -x /usr/sbin/pgbouncer ] && return
  unpack PgBouncer "$1" usr/sbin/pgbouncer pgbouncer
  PGBOUNCER_SERVER=$1
}

# pg_cron and pgaudit for the distribution's PostgreSQL. Call it after require_postgres.
require_extensions() {
  [[ $PG_BIN_DIR =~ ^/usr/lib/postgresql/([0-9]+)/bin$ ]] || return 0
  local major=${BASH_REMATCH[1]}
  [ -e "$PG_BIN_DIR/../lib/pg_cron.so" ] && [ -e "$PG_BIN_DIR/../lib/pgaudit.so" ] ||
    require_package "pg_cron and pgaudit" "postgresql-$major-cron" "postgresql-$major-pgaudit"
}

# A browser that opens the console; the tests look for the same names.
require_browser() {
  local name
  for name in chromium google-chrome-stable google-chrome; do command -v $name >/dev/null && return; done
  # Its sandbox is a program of its own, for machines that give ordinary users no namespaces.
  require_package "a browser for the tests of the console" chromium chromium-sandbox
}

MKDOCS_MISSING='MkDocs 1.6 with the Material theme is missing; install mkdocs and mkdocs-material, or micromamba'

# Anchor validation needs MkDocs 1.6. The help text lists the installed themes.
has_mkdocs() {
  [[ $(mkdocs --version 2>/dev/null) =~ version\ 1\.([6-9]|[1-9][0-9]) && $(mkdocs build --help) == *material* ]]
}

# Puts MkDocs into PATH. If it is missing, it is installed into DIR from conda-forge, because Debian 12 has only version 1.4.
require_mkdocs() {
  has_mkdocs && return
  command -v micromamba >/dev/null || fail "$MKDOCS_MISSING"
  patiently install_mkdocs "$1" >&2 || fail "micromamba could not install MkDocs from conda-forge; its output is above"
  export PATH=$1/bin:$PATH
}

# micromamba refuses a directory that a failed attempt left behind.
install_mkdocs() { rm -rf "$1" && micromamba create -q -y -p "$1" -c conda-forge mkdocs=1.6 mkdocs-material=9; }

# Sets COMPOSE to the command of Docker Compose, which is installed into DIR from conda-forge if it is missing. Fails without micromamba.
find_compose() {
  COMPOSE=(docker compose)
  docker compose version >/dev/null 2>&1 && return
  command -v micromamba >/dev/null || return
  patiently install_compose "$1" >&2 || fail "micromamba could not install Docker Compose from conda-forge; its output is above"
  COMPOSE=("$1/bin/docker-compose")
}

install_compose() { rm -rf "$1" && micromamba create -q -y -p "$1" -c conda-forge docker-compose; }

# What the test hosts need on this machine: the network, SSH, and Ansible.
require_host_tools() {
  local missing=() pair
  export PATH=$PATH:/usr/sbin:/sbin
  for pair in ip:iproute2 ssh:openssh-client curl:curl tcpdump:tcpdump ansible-playbook:ansible-core ansible-lint:ansible-lint; do
    command -v "${pair%:*}" >/dev/null || missing+=("${pair#*:}")
  done
  [ ${#missing[@]} = 0 ] || require_package "the tools for the test hosts" "${missing[@]}"
}

# PostgreSQL refuses to run as root: RUN_AS becomes the command prefix that drops to user postgres (empty for others).
# Supplementary groups are reset to that user's, the environment is kept.
choose_user() {
  RUN_AS=()
  [ "$(id -u)" = 0 ] || return 0
  id postgres >/dev/null 2>&1 || fail "PostgreSQL does not run as root and there is no user named postgres; create it: useradd --system postgres"
  command -v setpriv >/dev/null || require_package setpriv util-linux
  RUN_AS=(setpriv --reuid "$(id -u postgres)" --regid "$(id -g postgres)" --init-groups)
}

# Sets NAMESPACED to the command prefix that runs something as the tests' user in network and mount namespaces of its own, with the right
# to make more of them: by a user namespace where the kernel lets ordinary users have one, else by rights that root leaves to that user.
# Fails when this machine allows neither. Call it after choose_user.
choose_namespaces() {
  local tool rights=+sys_admin,+net_admin,+net_raw probe='mount -t tmpfs tmpfs /run && ip link set lo up'
  local -x PATH=$PATH:/usr/sbin:/sbin
  command -v ip >/dev/null && command -v tc >/dev/null || require_package "ip and tc" iproute2
  command -v nft >/dev/null || require_package nft nftables
  for tool in unshare nsenter setpriv; do command -v $tool >/dev/null || require_package $tool util-linux; done
  NAMESPACED=(${RUN_AS[@]+"${RUN_AS[@]}"} unshare --user --map-current-user --keep-caps --net --mount)
  "${NAMESPACED[@]}" sh -c "$probe" 2>/dev/null && return
  [ ${#RUN_AS[@]} -gt 0 ] || return 1
  NAMESPACED=(unshare --net --mount "${RUN_AS[@]}" --no-new-privs --inh-caps=$rights --ambient-caps=$rights)
  "${NAMESPACED[@]}" sh -c "$probe" 2>/dev/null
}

# Prints the ids of the processes that belong to one run: those whose environment carries MARK=VALUE, and those whose
# working directory lies below DIR (PostgreSQL's children overwrite their environment with their title), and guards of a data
# directory there (they have neither: "patroni-raft guard DATA_DIR").
processes_of() {
  { find /proc -mindepth 2 -maxdepth 2 -name cwd \( -lname "$2" -o -lname "$2/*" \) 2>/dev/null
    grep -lsxzF -- "$1" /proc/[0-9]*/environ
    guards_of "$2"
  } | cut -d/ -f3 | grep -vx "$$" | sort -u
}

guards_of() {
  local file
  for file in $(grep -lsxzF -- guard /proc/[0-9]*/cmdline); do
    case $({ tr '\0' '\n' <"$file"; } 2>/dev/null | tail -n 1)/ in "$1"/*) printf '%s\n' "$file" ;; esac
  done
}

# Killed agents and guards leave their lease and socket in a volatile place; the first line of the file "instance" there names the data directory.
remove_leases_of() {
  local parent instance
  local -a parents
  IFS=: read -r -a parents <<<"${RUNTIME_DIRECTORY:-}"
  for parent in ${parents[@]+"${parents[@]}"} /run/patroni-raft/* /dev/shm /tmp; do
    for instance in "$parent"/patroni-raft-*/instance; do
      case $(head -n 1 "$instance" 2>/dev/null)/ in "$1"/*) rm -rf "${instance%/*}" ;; esac
    done
  done
}

# Kills what processes_of finds, again and again until nothing is left (a parent may still have been forking). The shared memory of a PostgreSQL that
# is killed stays (1 MiB and more) until it is started again, which may never be: it is removed, as the crash of a host does it.
kill_processes_of() {
  local round pid pids memory=''
  for round in 1 2 3 4 5 6 7 8 9 10; do
    pids=$(processes_of "$1" "$2")
    [ -n "$pids" ] || { rm -f $memory; return 0; }
    memory+=" $({ grep -hos '/dev/shm/PostgreSQL\.[0-9]*' $(printf '/proc/%s/maps ' $pids) || :; } | sort -u | tr '\n' ' ')"
    for pid in $pids; do kill -KILL "$pid" 2>/dev/null; done
    sleep 0.1
  done
  say "Processes that could not be killed: $(printf '%s ' $pids)"
  return 1
}
