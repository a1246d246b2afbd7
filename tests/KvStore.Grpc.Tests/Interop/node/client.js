// Tests a node with @grpc/grpc-js, the JavaScript implementation of gRPC that does not use the C core.
// usage: client.js HOST:PORT PROTO_FOLDER    NODE_PATH must name the node_modules directory.
'use strict';

const assert = require('node:assert');
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');

const [address, protos] = process.argv.slice(2);
const files = ['kv', 'watch', 'lease', 'cluster'].map((name) => `kvstore/v1/${name}.proto`);
const definition = loader.loadSync(files, { includeDirs: [protos], keepCase: true, longs: Number, oneofs: true });
const { Kv, Watch, Lease, Cluster } = grpc.loadPackageDefinition(definition).kvstore.v1;
const clients = [Kv, Watch, Lease, Cluster].map((Client) => new Client(address, grpc.credentials.createInsecure()));
const [kv, watches, leases, cluster] = clients;
const { status } = grpc;
const mebibyte = 1 << 20;
const text = (value) => Buffer.from(value);

const call = (client, method, request, options = {}) => new Promise((resolve, reject) => {
  client[method](request, new grpc.Metadata(), options, (error, response) => (error ? reject(error) : resolve(response)));
});
const read = async (key) => (await call(kv, 'Get', { key: text(key) })).kv?.value;

async function expectStatus(code, promise) {
  try {
    await promise;
  } catch (error) {
    assert.strictEqual(error.code, code, `expected ${status[code]}, got ${error}`);
    return error;
  }
  throw new Error(`expected ${status[code]}, got success`);
}

// Resolves when the stream ends, and rejects with the stream's status if it fails.
const ended = (stream) => new Promise((resolve, reject) => { stream.on('end', resolve); stream.on('error', reject); });

const checks = {
  async putGetAndDelete() {
    await call(kv, 'Put', { key: text('p'), value: text('日本 😀') });
    assert.strictEqual((await read('p')).toString(), '日本 😀');
    assert.ok((await call(kv, 'Delete', { key: text('p') })).existed);
    assert.strictEqual(await read('p'), undefined);
  },

  async largestValueBothWays() {
    await call(kv, 'Put', { key: text('large'), value: Buffer.alloc(mebibyte) });
    assert.strictEqual((await read('large')).length, mebibyte);
  },

  async messageOverTheLimit() {
    await expectStatus(status.RESOURCE_EXHAUSTED, call(kv, 'Put', { key: text('large'), value: Buffer.alloc(4 * mebibyte) }));
    assert.strictEqual((await read('large')).length, mebibyte);
  },

  async refusalNamesItsReason() {
    const error = await expectStatus(status.NOT_FOUND, call(kv, 'Get', { keyspace: '100% naïve 日本', key: text('a') }));
    assert.ok(error.details.includes('100% naïve 日本'), error.details);
    const [reason] = error.metadata.get('kvstore-error-bin');
    assert.ok(reason.includes(text('100% naïve 日本')), 'the trailer holds the serialized Error');
  },

  async unknownMethod() {
    const nope = kv.makeUnaryRequest.bind(kv, '/kvstore.v1.Kv/Nope', (value) => value, (value) => value, Buffer.alloc(0));
    await expectStatus(status.UNIMPLEMENTED, new Promise((resolve, reject) => { nope((error, value) => (error ? reject(error) : resolve(value))); }));
  },

  async gzipRequest() {
    const zipping = new Kv(address, grpc.credentials.createInsecure(), { 'grpc.default_compression_algorithm': grpc.compressionAlgorithms.gzip });
    await call(zipping, 'Put', { key: text('zip'), value: Buffer.alloc(100_000) });
    zipping.close();
    assert.strictEqual((await read('zip')).length, 100_000);
  },

  async deadlineOfAStream() {
    const watch = watches.Watch({ deadline: Date.now() + 200 });
    watch.on('data', () => {});
    watch.write({ create: { watch_id: 1, key: text('quiet') } });
    await expectStatus(status.DEADLINE_EXCEEDED, ended(watch));
  },

  async sessionInTurns() {
    const { ranges } = await call(cluster, 'GetMap', {});
    const first = ranges.find(({ keyspace, start }) => keyspace === 'default' && !start?.length);
    const session = kv.Session();
    const send = (id) => session.write({ batches: [{ route: { range_id: first.range_id, epoch: first.epoch }, operations: [{ id, put: { key: text('a'), value: text(`${id}`) } }] }] });
    const ids = [];
    session.on('data', ({ results }) => {
      for (const { id, result } of results) {
        assert.strictEqual(result, 'put');
        ids.push(id);
        ids.length < 300 ? send(id + 1) : session.end();
      }
    });
    send(1);
    await ended(session);
    assert.deepStrictEqual(ids, Array.from({ length: 300 }, (_, i) => i + 1));
    assert.strictEqual((await read('a')).toString(), '300');
  },

  async watchTellsAWriteAndIsCancelled() {
    const watch = watches.Watch();
    const end = expectStatus(status.CANCELLED, ended(watch));
    const values = [];
    const seen = new Promise((resolve) => {
      watch.on('data', ({ updates }) => {
        for (const { update, events } of updates) {
          if (update === 'created') call(kv, 'Put', { key: text('w'), value: text('1') });
          for (const event of events?.events ?? []) values.push(event.kv.value.toString());
        }
        if (values.length > 0) resolve();
      });
    });
    watch.write({ create: { watch_id: 1, key: text('w') } });
    await seen;
    assert.deepStrictEqual(values, ['1']);
    watch.cancel();
    await end;
  },

  async leaseAndItsKeyEndTogether() {
    const { lease } = await call(leases, 'Grant', { ttl_ms: 60_000, near_key: text('leased') });
    await call(kv, 'Put', { key: text('leased'), value: text('1'), lease });
    await call(leases, 'Revoke', { lease });
    assert.strictEqual(await read('leased'), undefined);
  },

  async aThousandIncrementsAtOnce() {
    await Promise.all(Array.from({ length: 1000 }, () => call(kv, 'Increment', { key: text('counted'), delta: 1 })));
    assert.strictEqual((await read('counted')).toString(), '1000');
  },
};

(async () => {
  let failed = 0;
  for (const [name, check] of Object.entries(checks)) {
    try {
      await check();
      console.log('ok', name);
    } catch (error) {
      failed++;
      console.log('FAILED', name, error);
    }
  }
  clients.forEach((client) => client.close());
  console.log(Object.keys(checks).length - failed, 'checks passed,', failed, 'failed');
  process.exitCode = failed ? 1 : 0;
})();
