"""Exercises Debian's python3-etcd3gw, a client of the JSON gateway. Usage: python_etcd3gw.py HOST:PORT"""
import sys

from etcd3gw.client import Etcd3Client

host, port = sys.argv[1].split(':')
client = Etcd3Client(host, int(port), api_path='/v3/')
client.session.trust_env = False


def keys():
    client.put('/gw/a', '1')
    client.put('/gw/b', '2')
    assert client.get('/gw/a') == [b'1']
    assert [value for value, _ in client.get_prefix('/gw/', sort_order='descend', sort_target='key')] == [b'2', b'1']
    assert client.delete_prefix('/gw/')
    assert client.get('/gw/a') == []


def transactions():
    assert client.create('/gw/t', 'old')
    assert not client.create('/gw/t', 'other')
    assert client.replace('/gw/t', 'old', 'new')
    assert not client.replace('/gw/t', 'old', 'newer')
    assert client.get('/gw/t') == [b'new']


def watches():
    events, cancel = client.watch_prefix('/gw/w/')
    try:
        # This client parses each HTTP chunk as one message, so a large event must arrive in one chunk.
        client.put('/gw/w/a', 'x' * 200_000)
        assert next(events)['kv']['value'] == b'x' * 200_000
        client.delete('/gw/w/a')
        assert next(events)['type'] == 'DELETE'
    finally:
        cancel()


def leases():
    lease = client.lease(600)
    client.put('/gw/leased', '1', lease=lease)
    assert lease.refresh() == 600
    assert 0 < lease.ttl() <= 600
    assert lease.keys() == [b'/gw/leased']
    lease.revoke()
    assert client.get('/gw/leased') == []


def locks():
    first, second = client.lock('gw'), client.lock('gw')
    assert first.acquire()
    assert not second.acquire()
    assert first.release()
    assert second.acquire()


def cluster():
    assert client.status()['leader'] in [member['ID'] for member in client.members()]


checks = [keys, transactions, watches, leases, locks, cluster]
for check in checks:
    check()
print(', '.join(check.__name__ for check in checks))
