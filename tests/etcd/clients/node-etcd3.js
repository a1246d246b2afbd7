// Exercises npm's etcd3, a gRPC client. Usage: node node-etcd3.js HOST:PORT...
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Etcd3, EtcdLockFailedError } from 'etcd3';

const client = new Etcd3({ hosts: process.argv.slice(2) });

async function keys() {
  await client.put('/js/a').value('1');
  await client.put('/js/b').value('2');
  assert.equal(await client.get('/js/a').string(), '1');
  assert.deepEqual(await client.getAll().prefix('/js/').sort('Key', 'Descend').keys(), ['/js/b', '/js/a']);
  assert.equal(await client.getAll().prefix('/js/').count(), 2);
  assert.equal((await client.delete().prefix('/js/')).deleted, '2');
}

async function transactions() {
  const create = () => client.if('/js/t', 'Create', '==', 0).then(client.put('/js/t').value('0')).commit();
  assert.equal((await create()).succeeded, true);
  assert.equal((await create()).succeeded, false);
  const increment = () => client.stm({ retries: 10 })
    .transact(async stm => stm.put('/js/t').value(await stm.get('/js/t').number() + 1));
  await Promise.all([increment(), increment(), increment()]);
  assert.equal(await client.get('/js/t').number(), 3);
}

async function watches() {
  const watcher = await client.watch().prefix('/js/w/').withPreviousKV().create();
  const [[put]] = await Promise.all([once(watcher, 'put'), client.put('/js/w/a').value('1').exec()]);
  assert.equal(put.value.toString(), '1');
  const [[, previous]] = await Promise.all([once(watcher, 'delete'), client.delete().key('/js/w/a').exec()]);
  assert.equal(previous.value.toString(), '1');
  await watcher.cancel();
}

async function leases() {
  const lease = client.lease(600);
  await lease.put('/js/leased').value('1');
  assert.equal((await lease.keepaliveOnce()).TTL, '600');
  await lease.revoke();
  assert.equal(await client.get('/js/leased').string(), null);
}

async function locks() {
  const lock = await client.lock('/js/lock').acquire();
  await assert.rejects(client.lock('/js/lock').acquire(), EtcdLockFailedError);
  await lock.release();
  assert.equal(await client.lock('/js/lock').do(() => 'held'), 'held');
}

async function elections() {
  const election = client.election('/js/election');
  const first = election.campaign('first');
  await once(first, 'elected');
  const second = election.campaign('second');
  const elected = once(second, 'elected');
  assert.equal(await election.leader(), 'first');
  await first.resign();
  await elected;
  assert.equal(await election.leader(), 'second');
  await second.resign();
}

const checks = [keys, transactions, watches, leases, locks, elections];
for (const check of checks) await check();
client.close();
// Exit explicitly, because the client leaves handles open that would keep the process alive.
process.stdout.write(`${checks.map(check => check.name).join(', ')}\n`, () => process.exit(0));
