"""Installs the latest release from a signed repository, and upgrades it as the manual says, while a client writes.

repository.py DIRECTORY RELEASED.deb NEW.deb NEW.rpm
"""
import functools
import http.server
import re
import sys
import threading
from pathlib import Path

import markdown
from cluster import HOSTS, Cluster, Writer, output_of, until
from stories import APPLICATION, ExistingCluster, token_in

URL = 'http://10.34.0.254:8080'
INSTALL = markdown.sections('install.md')


class Repository:
    def __init__(self, directory):
        self.directory = directory
        for key in ('maintainer', 'stranger'):
            output_of(['gpg', '--batch', '--passphrase', '', '--quick-generate-key', key, 'rsa4096', 'sign', 'never'])
        handler = functools.partial(Uncached, directory=directory)
        server = http.server.ThreadingHTTPServer(('10.34.0.254', 8080), handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def publish(self, key, *packages):
        output_of([markdown.DOCS.parent / 'packaging/repository', key, self.directory, *packages])


class Uncached(http.server.SimpleHTTPRequestHandler):
    """The files change faster than the seconds of HTTP dates can tell."""

    def send_head(self):
        del self.headers['If-Modified-Since']
        return super().send_head()

    def log_message(self, *_):
        pass


def version_of(package):
    return output_of(['dpkg-deb', '--field', package, 'Version']).strip()


def installed(hosts, host):
    return hosts.root("dpkg-query --show --showformat='${Version}' patroni-raft", host)


def refusal(hosts, command, host):
    return hosts.root(f'! {command}', host)


def create_cluster(hosts, cluster):
    token = token_in(hosts.root('patroni-raft init main --production --vip 10.34.0.10/24')).strip()
    for host in HOSTS[1:]:
        hosts.root(f'patroni-raft join {token}', host)
    hosts.root('patroni-raft backup setup --repo /mnt/backups')
    hosts.root(APPLICATION)
    cluster.give_ca_to_client()
    until(cluster.require_quorum_standbys)


def server_starts(cluster):
    return [cluster.run("psql -XAtc 'SELECT pg_postmaster_start_time()'", host, 'postgres') for host in HOSTS]


def require_lines(beginning, output):
    missing = markdown.missing_lines(markdown.captured(markdown.DOCS / 'upgrades.md', beginning), output)
    assert not missing, f'{output}\nThe output lacks: {missing}'


def upgrade(hosts, cluster):
    ((packages, _),), ((members, _),), ((restart, _),) = markdown.sections('upgrades.md')['Upgrade the agent']
    for host in HOSTS[:2]:
        hosts.root(packages, host)
    require_lines('Agents that are older', cluster.run(members, user='postgres'))

    stopped = refusal(hosts, restart, 'node1')
    assert 'agent of node3' in stopped.splitlines()[-1], stopped
    hosts.root(packages, 'node3')
    require_lines('Upgrading these agents', cluster.run(restart, user='postgres'))
    assert 'older' not in cluster.run(members, user='postgres')


def require_old_guards_to_be_ignored(hosts, version):
    """The next release must not take the guards, which still run the former release, for agents."""
    hosts.root('readlink /proc/$(pgrep -f "^[^ ]*patroni-raft guard")/exe | grep deleted')
    hosts.root(f"sed 's/^previous=.*/previous={version}/' /var/lib/dpkg/info/patroni-raft.preinst | sh -s upgrade")


def provide_dependencies_to_dnf(hosts, rpm):
    """Debian's libraries and programs are not in the database of rpm."""
    required = output_of(['rpm', '--query', '--nosignature', '--requires', '--package', rpm]).splitlines()
    lines = ['Name: debian', 'Version: 1', 'Release: 1', 'Summary: Debian', 'License: MIT', 'BuildArch: noarch',
             *(f'Provides: {name}' for name in required if not name.startswith('rpmlib(')), '%description', '%files']
    hosts.root('cat >debian.spec', 'node3', answers='\n'.join(lines) + '\n')
    hosts.root('rpmbuild -bb debian.spec && mkdir -p /etc/yum.repos.d && '
               'dnf install -y /root/rpmbuild/RPMS/noarch/debian-1-1.noarch.rpm', 'node3')


def install_with_dnf(hosts, repository, rpm):
    """Leaves node3 as it was."""
    provide_dependencies_to_dnf(hosts, rpm)
    repository.publish('maintainer', rpm)
    hosts.follow(INSTALL['Install with dnf'][0], 'node3', {'URL': URL})
    hosts.root('patroni-raft --version && dnf remove -y patroni-raft && dnf clean all', 'node3')

    repository.publish('stranger')
    printed = refusal(hosts, 'dnf install -y patroni-raft', 'node3')
    assert 'repomd.xml GPG signature' in printed, printed
    printed = refusal(hosts, 'dnf install -y --setopt=patroni-raft.repo_gpgcheck=0 patroni-raft', 'node3')
    assert 'GPG check FAILED' in printed, printed


def follow(directory, released, new, rpm):
    hosts, cluster, repository = ExistingCluster(directory), Cluster(directory), Repository(directory / 'repository')
    install_with_dnf(hosts, repository, rpm)

    repository.publish('maintainer', released)
    for host in HOSTS:
        hosts.follow(INSTALL['Install with apt'][0], host, {'URL': URL})
        assert installed(hosts, host) == version_of(released)
    create_cluster(hosts, cluster)
    writer, starts = Writer(cluster), server_starts(cluster)

    repository.publish('stranger', new)
    printed = refusal(hosts, 'apt update --error-on=any', 'node1')
    assert re.search('signature', printed, re.IGNORECASE), printed
    hosts.root('apt upgrade -y')
    assert installed(hosts, 'node1') == version_of(released)

    repository.publish('maintainer')
    upgrade(hosts, cluster)
    assert all(installed(hosts, host) == version_of(new) for host in HOSTS)
    hosts.root(f'apt-get download patroni-raft={version_of(released)}')
    require_old_guards_to_be_ignored(hosts, version_of(new).replace('~', '-'))
    until(cluster.require_health)
    assert server_starts(cluster) == starts
    assert writer.acknowledged and not writer.errors, writer.errors

    cluster.lead_on('node2')
    writer.finish()


if __name__ == '__main__':
    follow(Path(sys.argv[1]), *sys.argv[2:])
