using KvStore.Linearizability.Indexes;
using KvStore.Node;
using KvStore.Shared.Updates;
using KvStore.Simulation.Clients;
using KvStore.Simulation.CrossGroup;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.Indexes;

/// <summary>The writes of one client to one table, with every kind of command that can change a record.</summary>
internal sealed class TableWriter(SimulatedClient client, IndexedTable table)
{
    public const int Records = 6;

    /// <summary>The prefix, within the table, of the keys that are always written with a lease or a TTL.</summary>
    public const string Expiring = "t";

    private static readonly TimeSpan LeaseTime = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The indexes whose fields may be written. The unique index on names is included only once it is ready, because
    /// duplicate names would make its build fail.
    /// </summary>
    private IEnumerable<ModelIndex> Indexes =>
        table.Indexes.Where(index => table.HasNames || index != ModelIndex.Names);

    public async Task WriteAsync()
    {
        var (random, stamp) = (client.Random, table.NewStamp());
        var (key, other) = (PickKey("r"), PickKey("r"));
        var put = new Put { Key = Steps.Bytes(key), Value = Steps.Bytes(Document()) };
        await (random.Next(16) switch
        {
            0 => DeleteAsync(key),
            1 => CommitAsync(null, new TransactionOperation
            {
                Delete = new() { Key = put.Key, End = Steps.Bytes(key[..^1] + (char)(key[^1] + 2)) },
            }),
            2 or 3 => CommitAsync(stamp, new TransactionOperation
            {
                Put = new()
                {
                    Key = put.Key,
                    Update = new() { JsonMergePatch = Steps.Bytes(Patch()) },
                },
            }),
            4 => SendAsync(key, stamp, new() { CompareAndSwap = new() { Key = put.Key, NewValue = put.Value } }),
            5 when key != other => CommitAsync(stamp, Steps.Put(key, Document()), Steps.Put(other, Document())),
            6 when key != other => CommitAsync(stamp, Steps.Delete(other), Steps.Put(key, Document())),
            7 or 8 => PutExpiringAsync(stamp, put.Value.ToStringUtf8()),
            9 or 10 or 11 when table.HasNames => SwapPairAsync(stamp),
            12 when random.Chance(30) => PutMalformedAsync(key),
            _ => SendAsync(key, stamp, new() { Put = put }),
        });

        string Document() => ModelDocuments.Draw(random.Next, stamp, Indexes);

        string Patch() => ModelDocuments.DrawPatch(random.Next, stamp, Indexes);
    }

    public Task DeleteAsync(string key) => SendAsync(key, null, new() { Delete = new() { Key = Steps.Bytes(key) } });

    /// <returns>
    /// True if the put was applied, false if an index refused it, and null if the outcome is unknown or the put failed
    /// for another reason.
    /// </returns>
    public Task<bool?> PutNameAsync(string key, string name)
    {
        var stamp = table.NewStamp();
        return SendAsync(key, stamp,
            new() { Put = new() { Key = Steps.Bytes(key), Value = Steps.Bytes(ModelDocuments.Named(name, stamp)) } });
    }

    /// <summary>Puts or deletes a record of a table whose indexes are all ready.</summary>
    public async Task PutOrDeleteAsync()
    {
        var key = PickKey("r");
        if (client.Random.Chance(20))
        {
            await DeleteAsync(key);
            return;
        }
        var stamp = table.NewStamp();
        var document = ModelDocuments.Draw(client.Random.Next, stamp, Indexes);
        var put = new Put { Key = Steps.Bytes(key), Value = Steps.Bytes(document) };
        if (await SendAsync(key, stamp, new() { Put = put }) is not { } isApplied) return;
        if (!isApplied) client.Run.Count(IsInvalid(put) ? "incomplete records refused" : "duplicates refused");
        else if (IsInvalid(put)) table.Report($"{document} was accepted without a required field");
    }

    private bool IsInvalid(Put? put) => put?.Value.ToStringUtf8() is { } value
        && (value == ModelDocuments.Malformed || Indexes.Any(index => index.Refuses(value)));

    private string PickKey(string kind) => $"{table.Prefix}{kind}{client.Random.Next(Records)}";

    private async Task PutExpiringAsync(long stamp, string document)
    {
        var put = new Put { Key = Steps.Bytes(PickKey(Expiring)), Value = Steps.Bytes(document) };
        if (client.Random.Chance(40) && await new LockCaller(client).GrantAsync(table.Prefix, LeaseTime)
            is { IsNone: false } lease)
            put.Lease = lease.Value;
        else put.TtlMs = (ulong)client.Random.Between(100, 1500);
        await SendAsync(put.Key.ToStringUtf8(), stamp, new() { Put = put });
    }

    private async Task PutMalformedAsync(string key)
    {
        var isIndexed = table.HasNames;
        var put = new Put { Key = Steps.Bytes(key), Value = Steps.Bytes(ModelDocuments.Malformed) };
        if (await SendAsync(key, null, new() { Put = put }) is true && isIndexed)
            table.Report($"the malformed value of {key} was accepted");
    }

    /// <summary>
    /// Swaps the unique names of two records. These records have the first and the last key of the table, so every
    /// split of the table puts them in different ranges.
    /// </summary>
    private async Task SwapPairAsync(long stamp)
    {
        var (first, second) = client.Random.Chance(50) ? ("a", "z") : ("z", "a");
        var isApplied = await CommitAsync(stamp,
            Steps.Put(table.Prefix + first, ModelDocuments.Named(ModelDocuments.FirstOfPair, stamp)),
            Steps.Put(table.Prefix + second, ModelDocuments.Named(ModelDocuments.SecondOfPair, stamp)));
        if (isApplied is false) table.Report($"write {stamp}, which swaps two unique names, was refused");
        if (isApplied is true) table.HasPair = true;
    }

    private Task<bool?> CommitAsync(long? stamp, params TransactionOperation[] operations) =>
        SendAsync((operations[0].Put?.Key ?? operations[0].Delete.Key).ToStringUtf8(), stamp,
            new() { Transaction = new() { AcrossRanges = true, Success = { operations } } });

    /// <returns>True if the write was applied, false if an index has refused it, and otherwise null.</returns>
    private async Task<bool?> SendAsync(string key, long? stamp, Command command)
    {
        var (knowledge, result) = await client.WriteAsync(key, command);
        client.Run.Cluster.Trace.Line(() => $"client {client.Number}: write {stamp} to {key}: {knowledge} {result}");
        // After ResourceExhausted, the outcome is unknown, because an earlier attempt may have been applied.
        if (knowledge == WriteKnowledge.Unknown || result.Status == CommandStatus.ResourceExhausted) return null;
        var isApplied = knowledge == WriteKnowledge.Done && result.Status == CommandStatus.Ok;
        if (stamp is { } known) table.Record(known, isApplied);
        if (isApplied) client.Run.Count("writes under indexed prefixes");
        if (isApplied) return true;
        if (knowledge == WriteKnowledge.Failed || result.Status is CommandStatus.Mismatch or CommandStatus.LeaseNotFound
            || result.ReadRefusal()?.Update?.Failure == UpdateFailure.NotJson)
            return null;
        var expected = IsInvalid(command.Put) ? NodeErrorReason.NotIndexable : NodeErrorReason.UniqueViolation;
        if (stamp is null && command.Put is null
            || NodeError.OfRefusal(NodeErrorCode.FailedPrecondition, result, "").Reason != expected)
            table.Report($"{command} was refused with {result.Status}: {result.DescribeRefusal()}");
        return false;
    }
}
