#!/usr/bin/env bash
# psql knows two hosts and looks for target_session_attrs=read-write. The first is a HAProxy that has no server up, the second a primary that works. A good engineer guesses: the first
# leads nowhere, so libpq asks the second, as it does when nothing listens at the first.
# What happens in PostgreSQL 15 with HAProxy 2.6: HAProxy accepts the connection and closes it at once. libpq calls that "server closed the connection unexpectedly" and gives up; it never
# asks the second host, however often one tries. As soon as HAProxy is stopped, the same connection string works.
# Exits with 0 as long as both behave so, with 1 when they do not any more. Needs haproxy; works as root (it drops to the user postgres or nobody) or as an ordinary user.
set -euo pipefail
umask 022
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd -P)
PATH=$PATH:/usr/sbin
command -v haproxy >/dev/null || { echo 'this machine has no haproxy' >&2; exit 2; }
work=$(mktemp -d /tmp/next.XXXXXX)
chmod 755 "$work"
base=$work/w
mkdir "$base"
as() { (cd "$base" && env LC_ALL=C "$@"); }
if [ "$(id -u)" = 0 ]; then
  user=$(id -un postgres 2>/dev/null || echo nobody)
  chown "$user" "$base"
  as() { (cd "$base" && setpriv --reuid="$user" --regid="$(id -gn "$user")" --clear-groups env LC_ALL=C "$@"); }
fi
bin=''
stop_haproxy() { [ ! -s "$base/pid" ] || { kill "$(cat "$base/pid")" 2>/dev/null || true; rm -f "$base/pid"; }; }
end() {
  stop_haproxy
  [ -z "$bin" ] || as "$bin/pg_ctl" -D b -m immediate stop >/dev/null 2>&1 || true
  rm -rf "$work"
}
trap end EXIT
a=127.0.0.2 b=127.0.0.3 port=$((20000 + RANDOM % 10000))
connect() {
  as "$bin/psql" "host=$a,$b port=$port user=postgres dbname=postgres target_session_attrs=read-write" -qAtc "SELECT 'connected to ' || host(inet_server_addr())" >"$work/answer" 2>&1 || true
  head -n 1 "$work/answer"
}
asked() { grep -c 'connection received' "$base/b.log" || true; }

# Debian's packages of that version, unpacked with their own libraries; nothing is installed.
bin=$("$here/../../packaging/test-postgres" 15 "$work/pg15")
as "$bin/psql" --version
haproxy -v | head -n 1
as "$bin/initdb" -D b -U postgres -A trust -N >/dev/null
as "$bin/pg_ctl" -D b -l b.log -w -t 300 -o "-p $port -k $base -h $b -c log_connections=on" start >/dev/null
as tee haproxy.cfg >/dev/null <<END
defaults
    mode tcp
    timeout connect 2s
    timeout client 1m
    timeout server 1m
listen primary
    bind $a:$port
    server b $b:$port disabled
END
as haproxy -f haproxy.cfg -D -p pid

before=$(asked)
for _ in 1 2 3; do with=$(connect); echo "  HAProxy without a server: $with"; done
during=$(($(asked) - before))
echo "  connections that the second host has seen: $during"
stop_haproxy
for _ in $(seq 100); do without=$(connect); [ "$without" = "connected to $b" ] && break; sleep 0.1; done
echo "  HAProxy stopped: $without"
[[ $with == *'server closed the connection unexpectedly' ]] && [ "$during" = 0 ] && [ "$without" = "connected to $b" ] && { echo 'as described'; exit 0; }
echo 'libpq or HAProxy behaves otherwise now'; exit 1
