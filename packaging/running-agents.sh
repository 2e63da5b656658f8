#!/bin/sh
# Refuses to skip a release beside a running agent, which this version could neither replace nor join.
# The Debian package and the RPM run this script before they change a file.
set -e
previous=@PREVIOUS_RELEASE@

# The installed package says nothing about an agent that has not been restarted, so each running program is asked.
running_versions() {
  processes=$(grep -slx patroni-raft /proc/[0-9]*/comm | cut -d/ -f1-3)
  for process in $processes; do
    case $(readlink "$process/exe") in /usr/bin/patroni-raft | '/usr/bin/patroni-raft (deleted)') ;; *) continue ;; esac
    # An agent in a container has its own program, and a guard keeps its version until PostgreSQL restarts.
    [ "$(readlink "$process/ns/pid")" = "$(readlink /proc/self/ns/pid)" ] || continue
    grep -qzxE 'run|witness' "$process/cmdline" || continue
    # The process belongs to another user, so its program does not get the rights of root.
    chroot --userspec=65534:65534 / /proc/self/fd/3 --version 3<"$process/exe" | cut -d' ' -f2
  done 2>/dev/null
}

case $1 in abort-upgrade) exit 0 ;; esac
# With a tilde, a pre-release sorts before its release.
oldest=$({ running_versions; echo "$previous"; } | tr - '~' | sort -V | head -n 1 | tr '~' -)
if [ "$oldest" != "$previous" ]; then
  cat >&2 <<END
patroni-raft: this package is not installed, because an agent of version $oldest runs on this machine, and a rolling
upgrade must start from version $previous. Choose one of these ways:
- Without downtime: install version $previous on every node ('apt install patroni-raft=$previous' or
  'dnf install patroni-raft-$previous'), and follow its manual to restart every agent. Then install this package again.
- With downtime: run "systemctl stop 'patroni-raft@*'" on every node, on the primary last. Install this package on every
  node, and start the agents.
END
  exit 1
fi
