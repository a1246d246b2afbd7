using System.Globalization;
using KvStore.Node;
using KvStore.Node.Indexes;
using KvStore.Server.Configuration;
using KvStore.Server.Http;
using KvStore.Server.Http.Batching;
using KvStore.Server.Http.Json;
using KvStore.Server.Requests;
using KvStore.Server.Watches;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Sessions;
using KvStore.StateMachine.Transactions;

namespace KvStore.Server.Tests.Configuration;

/// <summary>The manual's table of limits matches the code. KVSTORE_REWRITE=1 regenerates the table.</summary>
public sealed class LimitsPageTests
{
    private const string Invalid = "The request fails with `INVALID_ARGUMENT`.";
    private const string Precondition = "The request fails with `FAILED_PRECONDITION`.";
    private const string Exhausted = "The request fails with `RESOURCE_EXHAUSTED`.";

    private static readonly string Page = Path.Combine(TestPaths.Root, "docs", "reference", "limits.md");

    [Fact]
    public void The_table_has_the_limits_of_the_code()
    {
        var text = File.ReadAllText(Page);
        var begin = text.IndexOf("| item |", StringComparison.Ordinal);
        var end = text.IndexOf("\n\n", begin, StringComparison.Ordinal) + 1;
        var expected = string.Concat(Rows().Select(row => $"| {row.What} | {row.Limit} | {row.Beyond} |\n")
            .Prepend("| item | limit | when exceeded |\n|---|---|---|\n"));
        if (Environment.GetEnvironmentVariable("KVSTORE_REWRITE") == "1")
            File.WriteAllText(Page, text[..begin] + expected + text[end..]);
        else Assert.Equal(expected, text[begin..end]);
    }

    private static IEnumerable<(string What, string Limit, string Beyond)> Rows()
    {
        var settings = new KvStoreServerOptions();
        var node = settings.ToNodeOptions();
        yield return ("Key size", $"1 to {Count(CommandLimits.KeyBytesMax)} bytes", Invalid);
        yield return ("Value size",
            $"{Size(settings.ValueBytesMax)} (`ValueBytesMax`, at most {Size(CommandLimits.OrdinaryValueBytesMax)})",
            Invalid);
        yield return ("Key or value in an etcd keyspace",
            $"`ValueBytesMax`, at most {Size(CommandLimits.EtcdBytesMax)}", Invalid);
        yield return ("Size of a request, batch or transaction", Size(CommandLimits.BatchBytesMax), Invalid);
        var rest = CommandLimits.BatchBytesMax - TransactionLimits.ResponseBytesMax;
        yield return ("Size of a transaction's response",
            $"{Size(CommandLimits.BatchBytesMax)} minus {Size(rest)}. Through the etcd API, "
            + $"{Size(TransactionLimits.EtcdResponseBytesMax)} and at most a sixteenth of the node's memory limit",
            Invalid);
        yield return ("Results of the writes in one log entry", Size(RangeCommandsApplier.AnswerBytesMax),
            "Further transactions, increments and swaps fail with `RESOURCE_EXHAUSTED`, and the SDK retries them.");
        yield return ("Size of an etcd list or read-only `Txn`",
            "An eighth of the node's memory limit, or a twentieth as JSON", Invalid);
        yield return ("Keys examined by a transaction", $"{Count(TransactionLimits.KeysVisitedMax)}, or "
            + $"{Count(TransactionLimits.EtcdKeysVisitedMax)} in an etcd keyspace", Invalid);
        yield return ("Nesting depth of transactions",
            $"{TransactionLimits.DepthMax} levels, or {TransactionLimits.EtcdDepthMax} in an etcd keyspace", Invalid);
        yield return ("JSON document or patch of an update", "1 MiB and 64 levels", Precondition);
        yield return ("Operations of a JSON Patch", "1,000", Invalid);
        yield return ("Bytes that a transaction's updates process",
            "16 MiB, counting numbered keys, and a document once plus once per operation", Precondition);
        yield return ("Indexes", $"{IndexLimits.PerClusterMax} per cluster, and {IndexLimits.PerPrefixMax} on one key",
            Precondition);
        yield return ("Definition of an index",
            $"{IndexLimits.FieldsMax} fields, {IndexLimits.SegmentsMax} segments of a tenant, and "
            + $"{IndexLimits.PrefixBytesMax} bytes per prefix, subprefix or pointer", Invalid);
        yield return ("Indexed record", $"1 MiB of JSON. In each index, {Count(IndexLimits.EntriesPerRecordMax)} "
            + $"entries and {Size(IndexLimits.EntryBytesPerRecordMax)}, and {Count(IndexLimits.EntryBytesMax)} bytes "
            + "per entry, which includes the record's key", Precondition);
        yield return ("Page of an index query",
            $"{Count(IndexQuery.LimitMax)} records, or about {Size(IndexQuery.PageBytesMax)}",
            "The page ends with a cursor.");
        yield return ("Interval deletions before a query in a transaction", "1,000",
            "The query fails with `INVALID_ARGUMENT`.");
        yield return ("Index entries that one write changes",
            $"{Size(IndexLimits.ChangedBytesMax)}, for {Size(IndexLimits.ExaminedBytesMax)} of records",
            "The request fails with `INVALID_ARGUMENT`. Delete a large prefix in steps.");
        yield return ("History retention",
            $"{Count(settings.HistorySecondsKept)} s (`HistorySecondsKept`) and at most "
            + $"{Count(settings.HistoryRevisionsKept)} revisions per range (`HistoryRevisionsKept`), "
            + "within a budget per group",
            "Reads and watches of older revisions fail with `COMPACTED`.");
        yield return ("Time to live (TTL) of a lease or lock",
            $"{Count(LeaseLimits.TimeToLiveMin.TotalSeconds)} s to {Count(LeaseLimits.TimeToLiveMax.TotalSeconds)} s",
            Invalid);
        yield return ("TTL of a key", $"1 ms to {Count(KeyTtl.MillisecondsMax / 1000)} s", Invalid);
        yield return ("Leases per keep-alive request", Count(LeaseLimits.LeasesPerCommandMax), Invalid);
        yield return ("Leases and their keys per group",
            $"{settings.LeaseMebibytesMax} MiB (`LeaseMebibytesMax`, at most "
            + $"{Count(StateSizeLimits.LeaseMebibytesMax)}), "
            + "counting 256 bytes per lease and, per key, 128 bytes plus its length",
            Exhausted);
        yield return ("Name of a lock or election", $"1 to {Count(LockLimits.NameBytesMax)} bytes of UTF-8", Invalid);
        yield return ("Value of a lock claim or election leader",
            $"{Count(LockLimits.ValueBytesMax)} bytes", Invalid);
        yield return ("Waiting claims per lock", Count(LockLimits.WaitingMax), Exhausted);
        yield return ("Wait of a lock request", $"{CallTimeLimit.Max.Days} days", "The wait is shortened.");
        yield return ("Size of all locks per group", Size(LockLimits.TableBytesMax), Exhausted);
        yield return ("Watches per stream",
            $"{Count(WatchStream.WatchesMax)}, or {Count(node.WatchesMax / 2)} through the etcd API", Exhausted);
        var httpStreams = MemoryPlan.For(1L << 30).HttpStreamBytes / MemoryPlan.BytesPerHttpStream / 100 * 100;
        yield return ("Watches per node",
            $"{Count(node.WatchesMax)} (`WatchesMax`). HTTP watches and waiting HTTP workers: about "
            + $"{Count(httpStreams)} per GiB of the memory limit, and one per connection with HTTP/1.1", Exhausted);
        yield return ("Queued watch events per node",
            Size(node.WatchQueueBytesMax), "Slow watches catch up from the history later.");
        yield return ("Queued writes per group",
            $"{settings.QueueMebibytesMax} MiB (`QueueMebibytesMax`)", Exhausted);
        yield return ("Running calls on keys per node",
            "[Adapts to their latency](../internals/decisions/admission.md#overload)",
            "Further calls wait, or fail with `RESOURCE_EXHAUSTED`.");
        yield return ("Client sessions and their results per group",
            $"{settings.SessionMebibytesMax} MiB (`SessionMebibytesMax`, at most "
            + $"{Count(StateSizeLimits.SessionMebibytesMax)})",
            "The least recently used sessions expire (`SESSION_EXPIRED`).");
        yield return ("Idle time of a client session",
            $"{settings.SessionTimeToLiveSeconds} s (`SessionTimeToLiveSeconds`)",
            "The session expires (`SESSION_EXPIRED`).");
        yield return ("A request to the HTTP API",
            $"{HttpApi.BodyBytesMax(settings) >> 20} MiB, or twice `ValueBytesMax` if that is more; "
            + $"{JsonInput.DepthMax} levels of JSON; 32 KiB each of URL and headers",
            "The request is refused with 413, 400, 414 or 431.");
        yield return ("A batch of the HTTP API",
            $"{BatchFormat.ItemsMax} items and {BatchFormat.BytesMax >> 10} KiB; per item, {ItemHead.HeadersMax} "
            + $"headers in {ItemHead.BytesMax >> 10} KiB, and a body of {Count(BatchFormat.BodyBytesMax)} bytes",
            "The batch is refused with 413, or only the item with 431 or 413.");
        yield return ("Size of a gRPC error", "4 KiB of status and trailer", "The error is [shortened](errors.md).");
        yield return ("Idempotency keys and their results per group",
            $"half of `SessionMebibytesMax`, each for {NamedSessions.TimeToLiveMicroseconds / 1_000_000} s", Exhausted);
        yield return ("Results over 1 KiB of idempotency keys per group", "an eighth of `SessionMebibytesMax`",
            "The oldest are [reduced to digests](#idempotency-keys).");
    }

    private static string Count(double number) => number.ToString("N0", CultureInfo.InvariantCulture);

    private static string Size(long bytes) => bytes >> 20 > 0
        ? FormattableString.Invariant($"{bytes / 1048576.0:0.#} MiB") : $"{bytes >> 10} KiB";
}
