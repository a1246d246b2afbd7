using KvStore.Jepsen.Apis;
using KvStore.Protocol.V1;
using static KvStore.Jepsen.Limits.LimitClients;
using static KvStore.Jepsen.Limits.Refusals;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Tests a transaction's limits on request size, response size, nesting depth and the number of keys examined.
/// </summary>
internal sealed class TransactionSizes : ILimit
{
    private const int Quarter = Mebibyte - 512, Keys = 10_000;

    public async Task FillAsync(LimitClients clients)
    {
        await clients.Apis.EachAsync<ITransactionApi>(NodeApis.DefaultKeyspace, async api =>
        {
            await CommitAsync(api, Puts(Quarter));
            // The gRPC server refuses the request before the node sees it, unless a large ValueBytesMax has raised the
            // message size limit for etcd keyspaces.
            var (code, text) = api is not GrpcAdapter || clients.Sizes.ValueBytes > 3 * Mebibyte / 2
                ? (Invalid, $"{4 * Mebibyte}") : (Exhausted, "maximum configured message size");
            await ExpectAsync(code, text, () => CommitAsync(api, Puts(Mebibyte)));
            await CommitAsync(api, Gets(4));
            await ExpectAsync(Invalid, $"{4 * Mebibyte - 1024}", () => CommitAsync(api, Gets(5)));
        });
        foreach (var (keyspace, depth, keys) in new[] { ("default", 8, 1_000_000), (EtcdKeyspace, 48, 10_000_000) })
        {
            await clients.Apis.EachAsync<ITransactionApi>(keyspace, async api =>
            {
                await CommitAsync(api, [Nested(depth)]);
                await ExpectAsync(Invalid, $"{depth}", () => CommitAsync(api, [Nested(depth + 1)]));
            });
            // An etcd transaction may examine ten million keys, which keeps all replicas busy for seconds. That limit
            // is therefore tested only with --size full.
            if (keyspace == EtcdKeyspace && clients.Sizes != LimitSizes.Full) continue;
            // Load one key fewer than the target count, because the key that the transaction writes also counts as
            // examined.
            await clients.LoadAsync("examined", 1, Keys - 1, keyspace);
            await clients.Apis.EachAsync<ITransactionApi>(keyspace, async api =>
            {
                await CommitAsync(api, Counts(keys / Keys));
                await ExpectAsync(Invalid, $"{keys} keys", () => CommitAsync(api, Counts(keys / Keys + 1)));
            });
        }
    }

    /// <summary>Runs the operations together with a write, so that every replica executes them.</summary>
    private static Task CommitAsync(ITransactionApi api, IEnumerable<TransactionOperation> operations) =>
        api.CommitAsync([.. operations, new() { Put = new() { Key = Key("committed") } }]);

    private static IEnumerable<TransactionOperation> Puts(int bytes) => Enumerable.Range(0, 4)
        .Select(i => new TransactionOperation { Put = new() { Key = Key($"quarter/{i}"), Value = Bytes(bytes) } });

    private static IEnumerable<TransactionOperation> Gets(int count) =>
        Enumerable.Repeat(new TransactionOperation { Get = new() { Key = Key("quarter/0") } }, count);

    private static IEnumerable<TransactionOperation> Counts(int count) => Enumerable.Repeat(
        new TransactionOperation { Get = new() { Key = Key("examined/"), End = Key("examined0"), CountOnly = true } },
        count);

    private static TransactionOperation Nested(int depth) => depth == 1
        ? new() { Get = new() { Key = Key("nested") } }
        : new() { Transaction = new() { Success = { Nested(depth - 1) } } };
}
