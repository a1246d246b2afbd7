"""Exercises Debian's python3-etcd3, a gRPC client. Usage: python_etcd3.py HOST:PORT"""
import os
import queue
import sys

import etcd3

host, port = sys.argv[1].split(':')
client = etcd3.client(host, int(port), timeout=60)


def keys():
    client.put('/py/a', '1')
    assert client.put('/py/a', '2', prev_kv=True).prev_kv.value == b'1'
    client.put('/py/b', '3')
    value, meta = client.get('/py/a')
    assert (value, meta.version) == (b'2', 2)
    assert [value for value, _ in client.get_prefix('/py/', sort_order='descend')] == [b'3', b'2']
    assert client.delete_prefix('/py/').deleted == 2
    assert client.get('/py/a') == (None, None)


def transactions():
    assert client.put_if_not_exists('/py/t', 'old')
    assert not client.put_if_not_exists('/py/t', 'other')
    assert client.replace('/py/t', 'old', 'new')
    ops = client.transactions
    succeeded, responses = client.transaction([ops.value('/py/t') == 'old'], [ops.delete('/py/t')], [ops.get('/py/t')])
    assert not succeeded and responses[0][0][0] == b'new'


def watches():
    responses = queue.Queue()
    watch = client.add_watch_prefix_callback('/py/w/', responses.put, prev_kv=True)
    client.put('/py/w/a', '1')
    assert responses.get(timeout=60).events[0].value == b'1'
    client.delete('/py/w/a')
    deleted = responses.get(timeout=60).events[0]
    assert isinstance(deleted, etcd3.events.DeleteEvent) and deleted.prev_value == b'1'
    client.cancel_watch(watch)


def leases():
    lease = client.lease(600)
    client.put('/py/leased', '1', lease=lease)
    assert lease.refresh()[0].TTL == 600
    assert (lease.granted_ttl, list(lease.keys)) == (600, [b'/py/leased'])
    lease.revoke()
    assert client.get('/py/leased') == (None, None)


def locks():
    with client.lock('py') as lock:
        assert lock.is_acquired()
        assert not client.lock('py').is_acquired()
    assert not lock.is_acquired()


def cluster():
    assert client.status().leader.id in [member.id for member in client.members]
    assert list(client.list_alarms()) == []


checks = [keys, transactions, watches, leases, locks, cluster]
for check in checks:
    check()
print(', '.join(check.__name__ for check in checks), flush=True)
# Skip the interpreter's shutdown, which can abort because the client's watch thread raises an exception when its
# channel is closed.
os._exit(0)
