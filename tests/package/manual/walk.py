"""Takes the cluster of docs/production.md through the manual.

walk.py DIRECTORY WALK              runs a walk. DIRECTORY has the ssh_config of the hosts, and the client's ca.crt
walk.py DIRECTORY WALK --proxies    the same with two proxies and their clients, and then a switchover and a lost host
walk.py --list                      prints the walks
walk.py --check                     fails if a page has commands that no walk runs, and that untested.txt does not list
"""
import os
import sys
from pathlib import Path

import effects
import markdown
from cluster import Cluster, Writer, until
from pages import PAGES, WALKS
from proxies import Proxies


class Outline:
    """Records the blocks that a walk would run."""

    def __init__(self, page):
        self.page, self.sections, self.covered = page, markdown.sections(page), set()

    def section(self, heading, block=None, **options):
        """Runs the blocks below a heading, or the one with this index. Returns the output of the last command."""
        output = ''
        for index in range(len(self.sections[heading])) if block is None else [block]:
            self.covered.add((heading, index))
            for command, shown in self.sections[heading][index]:
                output = self.do(command, shown=shown, **options)
        return output

    def text(self, command, **options):
        """Runs a command that the page gives within a sentence."""
        assert markdown.mentions(self.page, command), f'{self.page} does not give the command: {command}'
        return self.do(command, **options)

    def do(self, command, **options):
        """Runs a command for a step that the page describes in words."""
        return ''

    def call(self, step):
        """Calls a function with the running walk."""

    def until(self, command, **options):
        self.call(lambda _: until(lambda: self.do(command, **options)))

    def settle(self):
        self.call(lambda walk: until(walk.cluster.require_health))

    def lead_on(self, host):
        self.call(lambda walk: walk.cluster.lead_on(host))


class Walk(Outline):
    def __init__(self, page, cluster):
        super().__init__(page)
        self.cluster, self.writer, self.proxies = cluster, Writer(cluster), None

    def require_version(self, major):
        """PgBouncer, if there is one, must announce the version to new clients."""
        for session in self.proxies.sessions if self.proxies else ():
            announced = session.announced_version()
            assert announced.startswith(f'{major}.'), announced

    def await_proxies(self):
        """Waits until the proxies, if there are any, have updated themselves."""
        if self.proxies:
            self.proxies.await_updates()

    def do(self, command, shown=(), replace=None, **where):
        for placeholder, value in (replace or {}).items():
            command = command.replace(placeholder, value)
        with effects.checked(self.cluster, command):
            output = self.cluster.run(command, **where).strip()
        with open(os.environ.get('PACKAGE_TRANSCRIPT', os.devnull), 'a') as transcript:
            print(f'{self.page}$ {command}\n{output}', file=transcript)
        missing = markdown.missing_lines(shown, output)
        assert not missing, f'{output}\nThe output of {command} lacks: {missing}'
        return output

    def call(self, step):
        step(self)


def check():
    lines = Path(__file__).with_name('untested.txt').read_text().splitlines()
    listed = dict(line.split(': ', 1) for line in lines if line and not line.startswith('#'))
    untested = set()
    for path in markdown.DOCS.glob('*.md'):
        outline = Outline(path.name)
        for steps in PAGES:
            if PAGES[steps] == path.name:
                steps(outline)
        for heading, blocks in outline.sections.items():
            if any((heading, index) not in outline.covered for index in range(len(blocks))):
                untested.add(f'{path.name}#{heading}' if path.name in PAGES.values() else path.name)
    assert untested <= listed.keys(), f'Add these to pages.py, or to untested.txt: {sorted(untested - listed.keys())}'
    assert untested >= listed.keys(), f'Remove these from untested.txt: {sorted(listed.keys() - untested)}'


def follow(directory, name, option=None):
    steps = WALKS[name]
    walk = Walk(PAGES[steps], Cluster(Path(directory)))
    walk.lead_on('node1')
    proxies = Proxies(walk.cluster) if option == '--proxies' else None
    # The walk through proxy.md sets up and removes a proxy of its own.
    if proxies and name != 'proxy':
        walk.proxies = proxies.set_up()
    steps(walk)
    walk.lead_on('node1')
    if proxies:
        (walk.proxies or proxies.set_up()).survive_leader_changes()
    walk.writer.finish()


if __name__ == '__main__':
    if sys.argv[1] == '--list':
        print(*WALKS, sep='\n')
    elif sys.argv[1] == '--check':
        check()
    else:
        follow(*sys.argv[1:])
