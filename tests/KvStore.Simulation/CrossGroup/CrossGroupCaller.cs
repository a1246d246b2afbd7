using System.Text;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.SnapshotReads;
using KvStore.Node.Transactions.Turns;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.Simulation.World;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;
using KeysAndValues = System.Collections.Generic.SortedDictionary<string, string>;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// Sends the calls of one client in a cross-group workload, and records each write and read for the run's checks. A
/// method returns null if its call was refused or not answered in time.
/// </summary>
internal sealed class CrossGroupCaller(SimulatedClient client)
{
    public const string Commits = "cross-group commits";

    private const int RowsMax = 1000, BytesMax = 1 << 20;
    private static readonly TimeSpan CallTime = TimeSpan.FromSeconds(2);

    public SimulatedClient Client => client;

    public VirtualRandom Random => client.Random;

    private SimulationRun Run => client.Run;

    private CrossGroupScene Scene => Run.CrossGroup;

    public async Task<TransactionResponse?> TransactAsync(Transaction transaction, Fence? fence = null) =>
        (await SendAsync(transaction, fence)).Response;

    /// <summary>
    /// Sends a transaction and returns its response. If there is no response, the second result says whether the
    /// transaction is known to have had no effect.
    /// </summary>
    public async Task<(TransactionResponse? Response, WriteKnowledge Knowledge)> SendAsync(Transaction transaction,
        Fence? fence = null)
    {
        transaction.AcrossRanges = true;
        var write = Scene.Writes.Begin(transaction);
        var keys = KeysOf(transaction);
        var outcome = await WriteAsync(keys.First(), new Command { Transaction = transaction, Fence = fence }, write);
        if (!outcome.IsDone) return (null, outcome.Knowledge);
        var response = TransactionResponse.Parser.ParseFrom(outcome.Result.Response);
        AtomicWritesCheck.Acknowledged(write, transaction, response, client.Time);
        if (response.Results.Any(result => result.Put is not null || result.Delete is { Deleted: > 0 })
            && keys.DistinctBy(key => Scene.RangeOf(key).Group).Skip(1).Any())
            Run.Count(Commits);
        return (response, WriteKnowledge.Done);
    }

    public async Task<bool> PutAsync(string key, string payload)
    {
        var put = new Put { Key = Steps.Bytes(key), Value = Steps.Bytes(payload) };
        var write = Scene.Writes.Begin(put);
        if (!(await WriteAsync(key, new Command { Put = put }, write)).IsDone) return false;
        AtomicWritesCheck.Acknowledged(write, put, client.Time);
        return true;
    }

    public async Task<bool> DeleteAsync(string key) =>
        (await WriteAsync(key, new Command { Delete = new Delete { Key = Steps.Bytes(key) } }, null)).IsDone;

    public async Task<ReadAnswer?> GetAsync(string key)
    {
        var called = client.Time;
        if (await client.ReadAsync(key, PickConsistency()) is not { } read) return null;
        Scene.Freshness.Observed("get", Scene.RangeOf(key).Id, KeyInterval.Of(key), called, read.Revision.Value);
        return read;
    }

    /// <summary>Scans a key interval, which must lie within one range.</summary>
    public async Task<(KeysAndValues Rows, Revision Revision)?> ScanAsync(KeyInterval keys, Revision? at = null)
    {
        var (called, consistency) = (client.Time, PickConsistency());
        var query = new ScanQuery(default, Utf8(keys.Start), Utf8(keys.End), RowsMax,
            BytesMax, ScanContent.KeysAndValues, ScanOrder.Ascending, ScanResultKind.Records, consistency, default, at);
        var reply = await client.CallRoutedAsync(
            () => consistency == ReadConsistency.Follower ? null : client.Map.RangeOf(keys.Start)!.Group,
            node => node.Node.Scans.ScanAsync(query with { Route = RouteOf(keys.Start) },
                CancellationToken.None).AsTask());
        if (reply is not { IsAnswered: true, Answer: { } page }) return null;
        if (at is null)
            Scene.Freshness.Observed("scan", Scene.RangeOf(keys.Start).Id, keys, called, page.Revision.Value);
        var rows = new KeysAndValues(StringComparer.Ordinal);
        foreach (var row in page.Values) rows.Add(Text(row.Key), Text(row.Value));
        return (rows, page.Revision);
    }

    /// <summary>Reads all intervals in one transaction.</summary>
    public async Task<KeysAndValues?> ReadAtomicallyAsync(IReadOnlyList<KeyInterval> intervals)
    {
        if (await TransactAsync(new Transaction { Success = { intervals.Select(Steps.Get) } }) is not { } response)
            return null;
        var rows = new KeysAndValues(StringComparer.Ordinal);
        foreach (var row in response.Results.SelectMany(result => result.Get.Kvs))
            rows.Add(row.Key.ToStringUtf8(), row.Value.ToStringUtf8());
        return rows;
    }

    /// <summary>
    /// Takes a snapshot, and scans each interval at the snapshot's revision. Each interval must lie within one range.
    /// </summary>
    public async Task<KeysAndValues?> ReadSnapshotAsync(IReadOnlyList<KeyInterval> intervals)
    {
        var called = client.Time;
        var scope = new SnapshotScope([KeyspaceId.Default],
            [.. intervals.Select(keys => new KeyBounds(Utf8(keys.Start), Utf8(keys.End)))]);
        var reply = await client.CallAsync(null,
            node => node.Node.Snapshots.TakeAsync(scope, ClientBatch.DeadlineOf(node, CallTime)));
        if (reply is not { IsAnswered: true, Answer: { } revisions }) return null;
        var rows = new KeysAndValues(StringComparer.Ordinal);
        foreach (var keys in intervals)
        {
            var range = Scene.RangeOf(keys.Start).Id;
            var revision = revisions.Single(each => each.Range.Contains(Utf8(keys.Start))).Revision;
            Scene.Freshness.Observed("snapshot", range, keys, called, revision.Value);
            if (revision.Value == 0) continue;
            if (await ScanAsync(keys, revision) is not var (found, _)) return null;
            foreach (var (key, value) in found) rows.Add(key, value);
        }
        Run.Count("snapshots across groups");
        return rows;
    }

    /// <summary>
    /// Reserves the keys and returns the reservation token, which is empty if they could not be reserved.
    /// </summary>
    public async Task<ByteString> ReserveAsync(IEnumerable<string> keys)
    {
        var spans = keys.Select(key => new KeySpan(Utf8(key))).ToList();
        var reply = await client.CallAsync(null,
            node => node.Node.KeyLocks.ReserveAsync(KeyspaceId.Default, spans, ClientBatch.DeadlineOf(node, CallTime)));
        if (!reply.IsAnswered) return ByteString.Empty;
        Run.Count("reservations");
        return ByteString.CopyFrom(reply.Answer!.Token);
    }

    /// <summary>
    /// Waits in the leader's queue for a hot key, which is the first of <paramref name="keys"/>, until this client is
    /// granted its turn to update that key. The turn expires unless a commit refers to it.
    /// </summary>
    public async Task<HotKeyAccessGrant?> TakeTurnAsync(IReadOnlyList<string> keys)
    {
        List<ByteString> pending = Random.Chance(80) ? [.. keys.Select(Steps.Bytes)] : [];
        var reply = await client.CallRoutedAsync(() => client.Map.RangeOf(keys[0])!.Group, node => node.Node.Turns.Take(
            client.Map.RangeOf(keys[0])!, Steps.Bytes(keys[0]), pending, ClientBatch.DeadlineOf(node, CallTime))
            .Granted);
        return reply.IsAnswered ? reply.Answer : null;
    }

    /// <summary>
    /// Sends a write and returns its outcome. The outcome is Done only if the write was applied, and Failed if it was
    /// definitely refused.
    /// </summary>
    public async Task<WriteOutcome> WriteAsync(string key, Command command, TrackedWrite? write)
    {
        var outcome = await client.WriteAsync(key, command);
        if (outcome is { IsDone: true, Result.Status: not CommandStatus.Ok and var status })
        {
            if (status is not (CommandStatus.Fenced or CommandStatus.LeaseNotFound or CommandStatus.ResourceExhausted))
                Run.Findings.Report("answers",
                    $"{command} was answered with {status}: {outcome.Result.DescribeRefusal()}");
            // ResourceExhausted means that the session table is full. The outcome is then unknown, because an earlier
            // attempt may have been applied.
            outcome = new(status == CommandStatus.ResourceExhausted ? WriteKnowledge.Unknown : WriteKnowledge.Failed,
                outcome.Result);
        }
        if (write is not null && outcome.Knowledge == WriteKnowledge.Failed) AtomicWritesCheck.Refused(write);
        Run.Cluster.Trace.Line(() => $"client {client.Number}: write {write?.Id} to \"{key}\": {outcome.Knowledge}");
        return outcome;
    }

    private RangeRoute RouteOf(string key)
    {
        var range = client.Map.RangeOf(key)!;
        return new RangeRoute(range.Id, range.Epoch);
    }

    private ReadConsistency PickConsistency() => Random.Next(10) switch
    {
        < 8 => ReadConsistency.Linearizable,
        8 => ReadConsistency.Quorum,
        _ => ReadConsistency.Follower,
    };

    /// <summary>Returns the transaction's keys in request order. The first key selects the coordinator group.</summary>
    private static List<string> KeysOf(Transaction transaction) =>
    [
        .. transaction.Compares.Select(compare => compare.Key.ToStringUtf8()),
        .. transaction.Success.Concat(transaction.Failure).SelectMany(operation => operation.Transaction is { } nested
            ? KeysOf(nested) : [(operation.Put?.Key ?? operation.Get?.Key ?? operation.Delete.Key).ToStringUtf8()]),
    ];

    private static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);

    private static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);
}
