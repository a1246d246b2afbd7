"""Runs two Patroni members with PostgreSQL on a local KvStore cluster, and kills KvStore nodes and the Patroni leader.

Usage: failover.py ENDPOINTS FIRST_PORT KVCTL quick|full, in the directory of the local cluster.
"""
import base64
import glob
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request

import psycopg2

ENDPOINTS, FIRST_PORT, KVCTL, MODE = sys.argv[1].split(','), int(sys.argv[2]), sys.argv[3], sys.argv[4]
TTL = 60
PATIENCE = 120
# PostgreSQL refuses to run as root.
ACCOUNT = {'user': 'postgres', 'group': 'postgres', 'extra_groups': []} if os.getuid() == 0 else {}
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def call(url, body=None, method=None):
    data = None if body is None else json.dumps(body).encode()
    with HTTP.open(urllib.request.Request(url, data, method=method), timeout=30) as response:
        return json.load(response)


def until(what, probe):
    """Returns the first true result of the probe. A server that does not answer yet counts as false."""
    deadline, failure = time.monotonic() + PATIENCE, None
    while time.monotonic() < deadline:
        try:
            if result := probe():
                return result
        except (OSError, psycopg2.Error) as error:
            failure = error
        time.sleep(0.1)
    raise TimeoutError(f'timed out waiting until {what}; the last error was: {failure}')


def local(command, node):
    subprocess.run([KVCTL, 'local', command, str(node)], check=True)


def read_key(endpoint, name):
    key = base64.b64encode(f'/service/demo/{name}'.encode()).decode()
    return call(f'{endpoint}/v3/kv/range', {'key': key}).get('kvs', [{}])[0]


def lease_of(endpoint, name):
    return call(f'{endpoint}/v3/lease/timetolive', {'ID': read_key(endpoint, name).get('lease', 0)})


class Member:
    def __init__(self, home, name, port):
        self.name, self.port, self.api = name, port, f'http://127.0.0.1:{port + 1}'
        self.data, self.log = f'{home}/{name}', f'{home}/{name}.log'
        settings = {
            'scope': 'demo',
            'name': name,
            'etcd3': {'hosts': [endpoint.removeprefix('http://') for endpoint in ENDPOINTS]},
            'restapi': {'listen': f'127.0.0.1:{port + 1}', 'connect_address': f'127.0.0.1:{port + 1}'},
            'bootstrap': {'dcs': {'ttl': TTL, 'loop_wait': 1, 'retry_timeout': 25}, 'initdb': ['no-sync']},
            'watchdog': {'mode': 'off'},
            'postgresql': {
                'listen': f'127.0.0.1:{port}',
                'connect_address': f'127.0.0.1:{port}',
                'data_dir': self.data,
                'bin_dir': os.path.dirname(max(glob.glob('/usr/lib/postgresql/*/bin/initdb'))),
                'pgpass': f'{home}/{name}.pgpass',
                'authentication': {'superuser': {'username': 'postgres'}, 'replication': {'username': 'replicator'}},
                'parameters': {'unix_socket_directories': home, 'fsync': 'off', 'shared_buffers': '16MB'},
                'pg_hba': ['host all all 127.0.0.1/32 trust', 'host replication all 127.0.0.1/32 trust'],
                'basebackup': ['no-sync', {'checkpoint': 'fast'}],
            },
        }
        with open(f'{home}/{name}.yml', 'w') as file:
            json.dump(settings, file)
        os.chmod(file.name, 0o644)
        with open(self.log, 'w') as log:
            self.process = subprocess.Popen(
                ['/usr/bin/python3', '-m', 'patroni', file.name], cwd=home, stdout=log, stderr=log,
                env={'PATH': '/usr/bin:/bin', 'HOME': home}, start_new_session=True, **ACCOUNT)

    def sql(self, statement):
        connection = psycopg2.connect(host='127.0.0.1', port=self.port, user='postgres', connect_timeout=30)
        try:
            connection.autocommit = True
            cursor = connection.cursor()
            cursor.execute(statement)
            return cursor.fetchone()[0] if cursor.description else None
        finally:
            connection.close()

    def is_primary(self):
        """The endpoint answers 200 only while the member runs as primary and holds the leader key."""
        return call(f'{self.api}/primary')

    def configure(self, **settings):
        until('the configuration is changed', lambda: call(f'{self.api}/config', settings, 'PATCH'))

    def crash(self):
        """Kills Patroni with SIGKILL, so that it cannot release its keys, and then stops PostgreSQL."""
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
        pid_file = f'{self.data}/postmaster.pid'
        try:
            with open(pid_file) as file:
                os.kill(int(file.readline()), signal.SIGQUIT)
        except (FileNotFoundError, ProcessLookupError):
            return  # PostgreSQL is not running.
        until('PostgreSQL has exited', lambda: not os.path.exists(pid_file))


def survive_dead_node(node, primary, standby):
    alive = ENDPOINTS[node % 3]

    def leadership():
        # The start time reveals a demotion, because a demotion restarts PostgreSQL.
        return read_key(alive, 'leader').get('create_revision'), primary.sql('select pg_postmaster_start_time()')

    before = until('the leader key is readable', leadership)
    local('kill', node)
    killed = time.monotonic()
    for key in ('leader', f'members/{standby.name}'):
        # The lease has been renewed once its remaining time exceeds the TTL minus the time since the kill. The extra
        # second allows for rounding.
        until(f'the lease of {key} is renewed',
              lambda: TTL + 1 - (time.monotonic() - killed) < int(lease_of(alive, key).get('TTL', 0)))
    primary.configure(killed_node=node)
    until('the watch of the standby delivers', lambda: call(f'{standby.api}/config').get('killed_node') == node)
    assert until('the leader key is readable', leadership) == before, f'the death of node {node} cost the leadership'
    until('the primary reports that it leads', primary.is_primary)
    local('restart', node)
    until(f'node {node} is healthy', lambda: call(f'{ENDPOINTS[node - 1]}/health'))


def fail_over(primary, standby):
    # A short lease makes the failover quick. The TTL is restored right after the crash, so that the new leader does not
    # lose its lease on a busy machine.
    primary.configure(ttl=5, retry_timeout=2)
    until('the lease is short', lambda: lease_of(ENDPOINTS[0], 'leader').get('grantedTTL') == '5')
    primary.crash()
    standby.configure(ttl=TTL, retry_timeout=25)
    until('the standby is promoted and accepts a write',
          lambda: standby.is_primary() and standby.sql('insert into proof values (2) returning n'))
    assert until('the rows are read', lambda: standby.sql('select sum(distinct n) from proof')) == 3


def main(home, members):
    members.append(primary := Member(home, 'first', FIRST_PORT))
    until('the first member leads', primary.is_primary)
    members.append(standby := Member(home, 'second', FIRST_PORT + 2))
    primary.sql('create table proof as select 1 as n')
    until('the standby has the row', lambda: standby.sql('select sum(n) from proof') == 1)

    leader = int(until('a node leads', lambda: call(f'{ENDPOINTS[0]}/v3/maintenance/status', {}).get('leader')))
    nodes = [leader] if MODE == 'quick' else [leader, leader % 3 + 1, (leader + 1) % 3 + 1]
    for node in nodes:
        survive_dead_node(node, primary, standby)
    print(f'= Patroni kept its leader while these nodes were dead in turn: {", ".join(map(str, nodes))}')
    fail_over(primary, standby)
    print('= Patroni promoted the standby after the primary was killed, and the standby had the data')


signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
# Use /tmp, because the user postgres may have no access to TMPDIR.
directory, started = tempfile.mkdtemp(prefix='patroni-', dir='/tmp'), []
try:
    if ACCOUNT:
        shutil.chown(directory, ACCOUNT['user'], ACCOUNT['group'])
    main(directory, started)
except Exception:
    for member in started:
        with open(member.log) as lines:
            print(f'The log of {member.name} ends with:\n' + ''.join(lines.readlines()[-40:]))
    raise
finally:
    for member in started:
        member.crash()
    shutil.rmtree(directory)
