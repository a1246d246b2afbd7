using KvStore.Bench.Stores;

namespace KvStore.Bench.Suite.Cliffs;

/// <summary>A load on hot keys with its targets.</summary>
/// <param name="SpeedupMin">The target for the rate of all callers, as a multiple of one caller's rate.</param>
internal sealed record HotKeyScenario(string Description, int Callers, int SpeedupMin,
    Func<HotKeySetup, Task<HotKeyLoad>> PrepareAsync)
{
    private const double CommandsPerUpdateMax = 1.1;

    public HotKeyScenario(string description, int callers, int speedupMin, Func<HotKeySetup, HotKeyLoad> create)
        : this(description, callers, speedupMin, setup => Task.FromResult(create(setup)))
    {
    }

    /// <summary>
    /// Whether the load runs its transactions with the SDK's <c>RunAsync</c> method. Such a load is also measured with
    /// <c>KvRunOptions.ShareCommit</c>, which lets concurrent transactions of one client commit together.
    /// </summary>
    public bool CanShareCommits { get; private init; }

    /// <summary>The maximum p99 latency as a multiple of the p50 latency, or null for no such target.</summary>
    public int? TailMax { get; private init; }

    /// <summary>The maximum number of SDK calls per operation, or null for no such target.</summary>
    public int? CallsMax { get; private init; }

    /// <summary>The maximum number of Raft log commands per operation, or null for no such target.</summary>
    public double? CommandsMax { get; private init; }

    /// <summary>Replaces <see cref="SpeedupMin"/> when each caller has its own client.</summary>
    public int? SeparateSpeedupMin { get; private init; }

    /// <summary>
    /// Whether each operation reads the keys into the client before it commits. Without
    /// <c>KvRunOptions.ShareCommit</c>, the callers then have to take turns, so together they are at best as fast as a
    /// single caller.
    /// </summary>
    public bool ReadsInClient { get; private init; }

    /// <summary>
    /// Creates the equivalent load on etcd, given a unique name for its keys. Null if etcd has no equivalent.
    /// </summary>
    public Func<EtcdStore, string, HotKeyLoad>? OnEtcd { get; private init; }

    public static HotKeyScenario[] Counters => [.. CountersIn("one group", "b+"), .. CountersIn("two groups", "j-")];

    public static HotKeyScenario Stream => Update("append to one event stream", 10, HotKeyLoad.Appends) with
    {
        SeparateSpeedupMin = 8,
        OnEtcd = (etcd, name) => new(_ => etcd.IncrementAsync([$"{name}/version"], $"{name}/events/")),
    };

    public static HotKeyScenario Workers(string recipe, int speedupMin, Func<HotKeySetup, Task<HotKeyLoad>> prepare) =>
        new($"workers on one {recipe}", 32, speedupMin, prepare) { CallsMax = 4 };

    public static HotKeyScenario Update(string action, int speedupMin, Func<HotKeySetup, HotKeyLoad> create) =>
        Update(action, speedupMin, setup => Task.FromResult(create(setup)));

    /// <summary>A load in which each operation is one atomic update.</summary>
    public static HotKeyScenario Update(string action, int speedupMin, Func<HotKeySetup, Task<HotKeyLoad>> prepare) =>
        new($"callers {action}", 32, speedupMin, prepare) { CommandsMax = CommandsPerUpdateMax };

    private static HotKeyScenario[] CountersIn(string groups, string secondPrefix) =>
    [
        new($"callers read and increment two keys in {groups}", 64, 5,
            setup => HotKeyLoad.ReadingIncrements(setup with { SecondPrefix = secondPrefix }))
        {
            CanShareCommits = true, ReadsInClient = true, TailMax = 5,
            OnEtcd = (etcd, name) => new(_ => etcd.IncrementAsync([$"b-{name}", $"j-{name}"], eventPrefix: null)),
        },
        new($"callers blindly increment two keys in {groups}", 64, 20,
            setup => HotKeyLoad.BlindIncrements(setup with { SecondPrefix = secondPrefix }))
        {
            CanShareCommits = true, TailMax = 5,
        },
    ];
}
