"""Small applications with the framework settings of docs/connecting.md. production.sh installs the frameworks.

Each application inserts numbers into the table requests, and prints a number when its commit has succeeded.
"""
import os
import shutil
import subprocess

import markdown
from cluster import output_of, until

DJANGO = '''
import itertools, time
import django
from django.conf import settings
from django.db import Error, close_old_connections, connection
SETTINGS
settings.configure(DATABASES=DATABASES)
django.setup()
for number in itertools.count():
    try:
        connection.cursor().execute("INSERT INTO requests VALUES ('Django', %s)", [number])
        print(number, flush=True)
    except Error:
        close_old_connections()
    time.sleep(0.2)
'''

RAILS = '''
require 'active_record'
require 'yaml'
ActiveRecord::Base.establish_connection(YAML.safe_load(<<END)['production'])
SETTINGS
END
class Request < ActiveRecord::Base; end
$stdout.sync = true
0.step do |number|
  sleep 0.2
  Request.connection_pool.with_connection { Request.create!(framework: 'Rails', number: number) }
  puts number
rescue ActiveRecord::ActiveRecordError => error
  warn error.message
end
'''

PGX = '''
package main

import ("context"; "fmt"; "log"; "time"; "github.com/jackc/pgx/v5/pgxpool")

func main() {
    ctx := context.Background()
    SETTINGS
    if err != nil { log.Fatal(err) }
    for number := 0; ; number++ {
        limited, cancel := context.WithTimeout(ctx, 15*time.Second)
        if _, err := pool.Exec(limited, "INSERT INTO requests VALUES ('pgx', $1)", number); err == nil {
            fmt.Println(number)
        } else {
            log.Print(err)
        }
        cancel()
        time.Sleep(200 * time.Millisecond)
    }
}
'''

PRISMA = '''
import { readFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { PrismaPg } from '@prisma/adapter-pg';
import { PrismaClient } from './generated/client.ts';
SETTINGS
for (let number = 0; ; number++) {
  await prisma.requests.create({ data: { framework: 'Prisma', number } })
    .then(() => console.log(String(number)), (error) => console.error(error.message));
  await setTimeout(200);
}
'''

PRISMA_SCHEMA = '''
generator client {
  provider            = "prisma-client"
  output              = "generated"
  moduleFormat        = "esm"
  importFileExtension = "ts"
}
datasource db {
  provider = "postgresql"
}
model requests {
  framework String
  number    Int
  @@id([framework, number])
}
'''


def prepare(cluster):
    """Writes and builds the applications. Returns their directory, and the command of each."""
    system = cluster.directory / 'frameworks'
    directory, inside = system / 'app', ['unshare', f'--root={system}', '--wd=/app']
    sources = {'Django': ('app.py', DJANGO), 'Rails': ('app.rb', RAILS), 'pgx': ('app.go', PGX),
               'Prisma': ('app.mjs', PRISMA)}
    for name, (file, source) in sources.items():
        (directory / file).write_text(source.replace('SETTINGS', markdown.example('connecting.md', name)))
    shutil.copy(cluster.directory / 'ca.crt', directory)
    output_of([system / 'usr/bin/go', 'build', '-o', 'pgx', 'app.go'], cwd=directory,
              env={'HOME': directory, 'GO111MODULE': 'off', 'GOPATH': system / 'usr/share/gocode', 'CGO_ENABLED': '0'})
    (directory / 'schema.prisma').write_text(PRISMA_SCHEMA)
    # Only migrations need the schema engine, which Prisma would otherwise download.
    output_of(['node_modules/.bin/prisma', 'generate'], cwd=directory,
              env={**os.environ, 'CHECKPOINT_DISABLE': '1', 'PRISMA_SCHEMA_ENGINE_BINARY': '/bin/false'})
    return directory, {'Django': [*inside, '/usr/bin/python3', 'app.py'], 'Rails': [*inside, '/usr/bin/ruby', 'app.rb'],
                       'pgx': ['./pgx'], 'Prisma': ['node', 'app.mjs']}


def survive(cluster, fault):
    """Each application must commit before and after the fault, in one process, and lose no commit."""
    directory, commands = prepare(cluster)
    cluster.sql('DROP TABLE IF EXISTS requests; CREATE TABLE requests (framework text, number int)')

    def acknowledged(name):
        return (directory / f'{name}.out').read_text().split()

    def await_commits():
        before = {name: len(acknowledged(name)) for name in commands}

        def check():
            for name in commands:
                assert len(acknowledged(name)) > before[name] + 5, (directory / f'{name}.err').read_text()[-2000:]
        until(check)

    processes = []
    try:
        for name, command in commands.items():
            with (directory / f'{name}.out').open('w') as out, (directory / f'{name}.err').open('w') as err:
                processes.append(subprocess.Popen(command, cwd=directory, stdout=out, stderr=err,
                                                  env={**os.environ, 'PGPASSWORD': 'choose-a-password'}))
        await_commits()
        fault()
        await_commits()
    finally:
        for process in processes:
            process.kill()
            process.wait()
    for name in commands:
        stored = cluster.sql(f"SELECT number FROM requests WHERE framework = '{name}'").split()
        assert set(acknowledged(name)) <= set(stored), f'{name} has lost acknowledged rows'
