# packaging/rpm/build defines the archive_* macros and running_agents_check.
# The RPM contains the binary of the archive unchanged.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_payload w7.zstdio
%global _buildhost reproducible
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1
%global documents %{_datadir}/doc/%{name}

Name: patroni-raft
Version: %{archive_version}
Release: 1
Summary: High availability for PostgreSQL in one binary
License: MIT
Group: Applications/Databases
# The runtime loads OpenSSL on demand, so rpmbuild does not find this dependency.
Requires: libssl.so.3()(64bit)
Requires(pre): /usr/sbin/useradd, coreutils, grep
Requires(post): coreutils
Requires(preun): coreutils
# From version 4.19 on, rpmbuild makes the group of /etc/patroni-raft a dependency. The script below creates the group.
Provides: group(postgres)

%description
An agent runs beside each PostgreSQL server. The agents form their own Raft
group, so no etcd, ZooKeeper or Consul is needed. The REST API, the command
line and patroni.yml are compatible with Patroni.

%prep

%build

%install
cd '%{archive_files}'
install -D -m 755 patroni-raft %{buildroot}%{_bindir}/patroni-raft
install -D -m 644 patroni-raft@.service %{buildroot}%{_prefix}/lib/systemd/system/patroni-raft@.service
install -D -m 644 completion/patroni-raft.bash %{buildroot}%{_datadir}/bash-completion/completions/patroni-raft
install -D -m 644 completion/patroni-raft.zsh %{buildroot}%{_datadir}/zsh/site-functions/_patroni-raft
install -D -m 644 completion/patroni-raft.fish %{buildroot}%{_datadir}/fish/vendor_completions.d/patroni-raft.fish
ln -s patroni-raft %{buildroot}%{_datadir}/bash-completion/completions/patronictl
ln -s patroni-raft.fish %{buildroot}%{_datadir}/fish/vendor_completions.d/patronictl.fish
install -D -m 644 LICENSE %{buildroot}%{_datadir}/licenses/%{name}/LICENSE
install -d %{buildroot}%{_sysconfdir}/patroni-raft %{buildroot}%{_mandir}/man1 %{buildroot}%{documents}
gzip -n9 <man/patroni-raft.1 >%{buildroot}%{_mandir}/man1/patroni-raft.1.gz
gzip -n9 <man/patronictl.1 >%{buildroot}%{_mandir}/man1/patroni-raft-patronictl.1.gz
cp -R README.md CHANGELOG.md docs examples %{buildroot}%{documents}

%pre
%include %{running_agents_check}

# PostgreSQL's RPMs give this user the id 26 and this home directory. The package that comes first creates the user.
if ! getent passwd postgres >/dev/null; then
  groupadd --system --force --gid 26 postgres
  getent passwd 26 >/dev/null || id='--uid 26'
  useradd --system ${id:-} --gid postgres --no-create-home --home-dir /var/lib/pgsql --shell /bin/bash postgres
fi

%post
# No agent is started or restarted, because the operator upgrades one node at a time. Patroni's own patronictl stays.
[ -e %{_bindir}/patronictl ] || ln -sf patroni-raft %{_bindir}/patronictl
if [ -d /run/systemd/system ]; then systemctl daemon-reload || :; fi

%preun
# Only a removal stops the agents, and with them PostgreSQL. Data, configuration and Raft directories stay.
if [ "$1" = 0 ]; then
  if [ -d /run/systemd/system ]; then systemctl stop 'patroni-raft@*.service' || :; fi
  if [ "$(readlink %{_bindir}/patronictl)" = patroni-raft ]; then rm -f %{_bindir}/patronictl; fi
fi

%postun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then systemctl daemon-reload || :; fi

%files
%{_bindir}/patroni-raft
%{_prefix}/lib/systemd/system/patroni-raft@.service
%dir %attr(750, root, postgres) %{_sysconfdir}/patroni-raft
%{_datadir}/bash-completion/completions/*
%{_datadir}/zsh/site-functions/_patroni-raft
%{_datadir}/fish/vendor_completions.d/*
%{_mandir}/man1/*
%dir %{_datadir}/licenses/%{name}
%license %{_datadir}/licenses/%{name}/LICENSE
%doc %{documents}

%changelog
* %{archive_date} %{packager} - %{version}-%{release}
- See CHANGELOG.md.
