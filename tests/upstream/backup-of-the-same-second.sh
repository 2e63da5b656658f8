#!/usr/bin/env bash
# A backup of pgBackRest has ended; afterwards the server's clock is read, and that time is asked for with restore --type=time. A good engineer guesses: the backup ended before that
# time, so pgBackRest chooses it, as it does when it is named with --set.
# What happens with pgBackRest 2.45 and PostgreSQL 15: it compares whole seconds, and wants the end of the backup in an earlier one. For the rest of the second in which the backup
# ended it says "unable to find backup set with stop time less than", although that backup, named with --set, recovers to that very time and has what was written after it.
# Exits with 0 as long as it behaves so, with 1 when it does not any more. Needs Debian 12's packages; works as root (it drops to the user postgres or nobody) or as an ordinary user.
set -euo pipefail
umask 022
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd -P)
work=$(mktemp -d /tmp/second.XXXXXX)
chmod 755 "$work"
base=$work/w drop=() bin=''
mkdir "$base" "$work/tool"
if [ "$(id -u)" = 0 ]; then
  user=$(id -un postgres 2>/dev/null || echo nobody)
  chown "$user" "$base"
  drop=(setpriv --reuid="$user" --regid="$(id -gn "$user")" --clear-groups)
fi
as() { (cd "$base" && ${drop[@]+"${drop[@]}"} env LC_ALL=C TZ=UTC PGBACKREST_CONFIG="$base/backup.conf" "$@"); }
end() {
  for data in live restored; do [ -z "$bin" ] || as "$bin/pg_ctl" -D $data -m immediate stop >/dev/null 2>&1 || true; done
  rm -rf "$work"
}
trap end EXIT
sql() { as "$bin/psql" -h "$base" -p "$1" -U postgres -qAtc "$2"; }

# Debian's packages, unpacked; nothing is installed.
bin=$("$here/../../packaging/test-postgres" 15 "$work/pg15")
(cd "$work/tool" && apt-get -q download 'pgbackrest=2.45-1*' >/dev/null 2>&1 && dpkg-deb -x pgbackrest_*.deb .) || { echo 'pgBackRest 2.45 cannot be had here' >&2; exit 2; }
tool=$work/tool/usr/bin/pgbackrest
"$tool" version
as tee backup.conf >/dev/null <<END
[global]
repo1-path=$base/repository
repo1-retention-full=9
lock-path=$base/lock
log-level-file=off
start-fast=y
[one]
pg1-path=$base/live
pg1-socket-path=$base
pg1-user=postgres
END
as "$bin/initdb" -D live -U postgres -A trust -N >/dev/null
as "$bin/pg_ctl" -D live -l live.log -w -t 300 -o "-p 5432 -k $base -h '' -c archive_mode=on -c archive_command='$tool --stanza=one archive-push %p'" start >/dev/null
as "$tool" --stanza=one stanza-create

# Whether the rest of that second suffices for one statement is chance. Only the last backup is kept, or the one before would be chosen.
for attempt in $(seq 20); do
  as "$tool" --stanza=one --type=full --repo1-retention-full=1 backup
  sql 5432 "CREATE TABLE after_$attempt ()"
  target=$(sql 5432 'SELECT clock_timestamp()')
  info=$(as "$tool" --stanza=one --output=json info)
  stop=$(sed 's/.*"timestamp":{"start":[0-9]*,"stop":\([0-9]*\).*/\1/' <<<"$info") label=$(sed 's/.*"label":"\([^"]*\)".*/\1/' <<<"$info")
  [ "$(date -d "$target" +%s)" != "$stop" ] || break
done
[ "$(date -d "$target" +%s)" = "$stop" ] || { echo 'this machine is too slow: no statement came within the second in which a backup ended' >&2; exit 2; }
sql 5432 "DROP TABLE after_$attempt"
as "$tool" --stanza=one check
echo "  the backup ended within $(date -ud "@$stop" '+%F %T'); read from the clock afterwards: $target"

restore() { as "$tool" --stanza=one --pg1-path="$base/restored" --type=time "--target=$target" --target-action=promote "$@" restore; }
chosen=$(restore 2>&1 || true)
echo "  chosen by that time: ${chosen:-restored}"
[[ $chosen == *'unable to find backup set with stop time less than'* ]] || { echo 'pgBackRest behaves otherwise now'; exit 1; }
restore --set="$label"
as "$bin/pg_ctl" -D restored -l restored.log -w -t 300 -o "-p 5433 -k $base -h '' -c archive_mode=off" start >/dev/null
for _ in $(seq 600); do [ "$(sql 5433 'SELECT pg_is_in_recovery()')" = f ] && break; sleep 0.1; done
found=$(sql 5433 "SELECT count(*) FROM pg_class WHERE relname = 'after_$attempt'")
echo "  named with --set: recovered to that time, tables made after the backup: $found"
[ "$found" = 1 ] && { echo 'as described'; exit 0; }
echo 'pgBackRest or PostgreSQL behaves otherwise now'; exit 1
