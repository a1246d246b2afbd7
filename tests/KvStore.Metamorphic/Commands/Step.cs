using Grpc.Core;
using KvStore.Client;
using KvStore.Metamorphic.Clients;
using KvStore.Simulation.World;

namespace KvStore.Metamorphic.Commands;

/// <summary>Performs one client command, and returns its result as text that must be equal in both runs.</summary>
internal delegate Task<string> Command(Step step);

/// <summary>
/// One execution of a command. It draws the command's arguments, which are the same in both runs, and records them for
/// the report.
/// </summary>
internal sealed class Step(int number, TestClient client, VirtualRandom random)
{
    /// <summary>The result of a command whose subject, such as a lease, does not exist yet.</summary>
    public const string Skipped = "skipped";

    private static readonly string[] WeightedKeyspaces = [Keys.Default, Keys.Default, Keys.Anywhere, .. Keys.Keyspaces];

    private readonly List<string> _arguments = [];
    private bool _mayLackHistory;

    public int Number => number;
    public TestClient Client => client;
    public KvClient Sdk => client.Sdk;
    public Observations Seen { get; } = new(client, number);

    /// <summary>The value that this step writes. It is a number, so that increments work on it.</summary>
    public string Value { get; } = $"{1000 + number}";

    public async Task<Outcome> RunAsync(Command command)
    {
        var name = command.Method.Name.Replace("Async", "", StringComparison.Ordinal);
        try
        {
            var result = await command(this);
            return new Outcome(name, string.Join(", ", _arguments), result) { IsError = result == Skipped };
        }
        catch (Exception e) when (Refusal(e) is { } refusal)
        {
            return new Outcome(name, string.Join(", ", _arguments), refusal)
            {
                IsError = true, IsExcused = _mayLackHistory && IsCompacted(e),
            };
        }
    }

    /// <summary>
    /// Returns the name of an error that is a valid result of a command, or null for an error that must fail the run.
    /// </summary>
    public static string? Refusal(Exception error) => error switch
    {
        KvInternalException or KvUnavailableException or KvTimeoutException or KvSessionExpiredException => null,
        KvPreconditionFailedException { Reason: >= KvErrorReason.NotAnInteger } update =>
            $"{update.Reason} {update.CurrentValue}",
        KvException => error.GetType().Name,
        RpcException { StatusCode: not (StatusCode.Unknown or StatusCode.Internal or StatusCode.Unavailable) } rpc =>
            $"{rpc.StatusCode}: {rpc.Status.Detail}",
        _ => null,
    };

    public static bool IsCompacted(Exception error) => error is KvCompactedException
        or RpcException { Status.Detail: "etcdserver: mvcc: required revision has been compacted" };

    public bool Chance(int percent) => random.Chance(percent);

    public int Next(int count) => random.Next(count);

    /// <summary>Draws an argument and records it.</summary>
    public T OneOf<T>(params T[] choices) => Record(random.Pick(choices));

    public IKvKeyspace Keyspace() => Sdk.Keyspace(OneOf(WeightedKeyspaces));

    public string Unit() => OneOf(Keys.Units);

    public string Key(string? unit = null) => Record($"{unit ?? random.Pick(Keys.Units)}{random.Next(3)}");

    /// <summary>
    /// Draws a key interval, which is either one key prefix or a wider interval that may span ranges.
    /// </summary>
    public KvRange Interval() =>
        Chance(30) ? KvRange.Prefix(Unit()) : Bounded(OneOf("", Key("a/")), OneOf("", "l"));

    private static KvRange Bounded(KvBytes start, KvBytes end) =>
        start.Length + end.Length == 0 ? KvRange.All : new KvRange(start, end);

    /// <summary>
    /// Draws the index of one of the three newest items, which are the most likely to be still valid. Returns null if
    /// the list is empty.
    /// </summary>
    public int? Recent<T>(List<T> items) =>
        items.Count == 0 ? null : Record(items.Count - 1 - random.Next(Math.Min(items.Count, 3)));

    public Mark? Mark(string? keyspace = null)
    {
        var marks = client.Marks.FindAll(mark => keyspace is null || mark.Keyspace == keyspace);
        return marks.Count == 0 ? null : Record(marks[^(1 + random.Next(Math.Min(marks.Count, 4)))]);
    }

    /// <summary>
    /// Returns the revision of a key prefix at a recorded point in history. If a merge or a restore has dropped that
    /// history, the step is allowed to fail with COMPACTED in the disturbed run only. A step that calls this method
    /// must therefore not write anything.
    /// </summary>
    public ulong RevisionAt(Mark mark, string unit)
    {
        _mayLackHistory |= client.MayHaveDropped(mark, unit);
        return mark.Revisions[unit];
    }

    /// <summary>Draws the options of a write, which may include a fence and either a lease or a TTL.</summary>
    public KvWriteOptions WriteOptions(IKvKeyspace keyspace)
    {
        var fence = Chance(15) && Recent(client.Fences) is { } index ? client.Fences[index] : (KvFence?)null;
        var leases = keyspace.Name == Keys.Etcd ? client.EtcdLeases : client.Leases;
        var options = new KvWriteOptions { Fence = fence };
        return OneOf("plain", "plain", "lease", "lease", "ttl", "ttl", "keep-ttl") switch
        {
            "lease" when Recent(leases) is { } lease => options with { Lease = leases[lease] },
            "ttl" => options with { TimeToLive = KeyTtl() },
            "keep-ttl" => options with { KeepTimeToLive = true },
            _ => options,
        };
    }

    public TimeSpan KeyTtl() => OneOf(Schedule.ThisRound, Schedule.NextRound, Schedule.AfterTheRun);

    /// <summary>
    /// Draws a TTL that expires in this round or after the run. It never expires in the next round, because a restore
    /// may give a lease its full TTL again.
    /// </summary>
    public TimeSpan LeaseTtl() => OneOf(Schedule.ThisRound, Schedule.AfterTheRun);

    public T Record<T>(T argument)
    {
        _arguments.Add($"{argument}");
        return argument;
    }
}
