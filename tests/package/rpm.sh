# shellcheck shell=bash disable=SC2154,SC2317,SC2329
# Sourced by inside, after its last step: the RPM replaces the Debian package, and takes over the last node.
# The rpm of Debian does not know the installed libraries, so the dependencies are checked only by name.

# rpmlint also checks the name of the file.
lint_rpm() {
  local file
  file=/tmp/$(rpm --query --package /new.rpm).rpm
  cp /new.rpm "$file" && rpmlint --strict --config /rpmlint.toml "$file"
}

requires_libraries() { rpm --query --requires --package /new.rpm | tee /dev/stderr | grep -cE '^lib(c.so.6|ssl.so.3)\(\)' | grep -qx 2; }

unpack_rpm() {
  mkdir /unpacked && rpm2archive - </new.rpm | tar -C /unpacked -xz &&
    [ -s /unpacked/usr/share/man/man1/patroni-raft.1.gz ] && cmp /usr/bin/patroni-raft /unpacked/usr/bin/patroni-raft
}

install_rpm() {
  rpm --install --nodeps /new.rpm && rpm --verify --nodeps patroni-raft && patronictl --help | grep '^Usage: patronictl' &&
    [ "$(stat -c '%U %G %a' /etc/patroni-raft)" = 'root postgres 750' ]
}

upgrade_keeps_agent() {
  local before
  before=$(agent "$leader")
  rpm --reinstall --nodeps /new.rpm && [ "$(agent "$leader")" = "$before" ] && [ -x /usr/bin/patronictl ]
}

# The script gets the check of a release that follows 99.0.0.
rpm_refuses_to_skip() {
  rpm --query --queryformat '%{PREIN}' --package /new.rpm | sed 's/^previous=.*/previous=99.0.0/' >/tmp/pre &&
    ! sh /tmp/pre 2 2>/tmp/refusal && grep 'from version 99.0.0' /tmp/refusal
}

removal_keeps_data() {
  rpm --erase --nodeps patroni-raft && ! pgrep -x postgres && [ ! -L /usr/bin/patronictl ] &&
    [ -s "/etc/patroni-raft/$leader.yml" ] && [ -s "/var/lib/postgresql/$leader/PG_VERSION" ]
}

creates_user() {
  userdel postgres && rpm --install --nodeps /new.rpm && getent passwd postgres | grep ':26:.*:/var/lib/pgsql:'
}

if [ -f /new.rpm ]; then
  held 'rpmlint finds nothing' lint_rpm
  held 'the RPM requires the C library and OpenSSL' requires_libraries
  held 'the RPM has the binary of the Debian package, and a manual page' unpack_rpm
  held 'the Debian package is removed' dpkg -P patroni-raft
  held 'the binary in the unpacked RPM survives a failover in its sandbox' su - postgres -c '/sandbox /unpacked/usr/bin/patroni-raft'
  held 'the RPM installs' install_rpm
  held 'its unit starts the node' systemctl start "patroni-raft@$leader"
  held 'the node leads' until_holds answers "$leader" primary
  held 'an upgrade of the RPM leaves the agent running' upgrade_keeps_agent
  held 'an RPM that skips a release is refused beside the agent' rpm_refuses_to_skip
  held 'the removal of the RPM stops PostgreSQL, and keeps data and configuration' removal_keeps_data
  held 'the RPM creates the user postgres if it is missing' creates_user
else
  echo 'not run: the RPM: it is not in the directory of the Debian package'
fi
