namespace KvStore.Bench.Suite;

/// <summary>The rate of a load, and the CPU time of all servers per operation.</summary>
internal sealed record Throughput(double PerSecond, double ServerMicroseconds)
{
    public static Throughput Median(IReadOnlyCollection<Throughput> rounds) => new(
        BenchTable.Median(rounds.Select(round => round.PerSecond)),
        BenchTable.Median(rounds.Select(round => round.ServerMicroseconds)));

    /// <summary>Returns a table row with the median ratio of the rounds.</summary>
    /// <param name="etcd">The same rounds on etcd, or none if etcd did not run.</param>
    public static TargetResult AgainstEtcd(string load, IReadOnlyCollection<Throughput> ours,
        IReadOnlyCollection<Throughput> etcd, double ratioMin)
    {
        var target = $"{ratioMin} times etcd";
        if (etcd.Count == 0) return new(load, $"{Median(ours)}", null, target, null);
        var ratio = BenchTable.Median(ours.Zip(etcd, (first, second) => first.PerSecond / second.PerSecond));
        return new(load, $"{ratio:N2} times etcd: {Median(ours)}", $"{Median(etcd)}", target, ratio >= ratioMin);
    }

    public override string ToString() =>
        $"{PerSecond:N0} per second with {ServerMicroseconds:N1} µs of server CPU time each";
}
