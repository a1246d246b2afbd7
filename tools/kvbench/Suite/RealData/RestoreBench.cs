using System.Diagnostics;
using KvStore.Bench.Data;

namespace KvStore.Bench.Suite.RealData;

/// <summary>
/// Measures the total CPU time that kvctl and three nodes spend on a restore, for this checkout and for another. Each
/// checkout restores its own backup of equivalent data into new clusters, in pairs of runs whose order alternates.
/// </summary>
internal sealed class RestoreBench(Workspace workspace, double gigabytes)
{
    private const double RatioMax = CheckoutComparison.RatioMax;
    private static readonly RecordSet Documents = RecordSet.Json(RecordSet.FourRanges);

    private readonly int _keys = Documents.CountOf(gigabytes);

    /// <param name="Nanoseconds">The CPU time per byte of keys and values until kvctl exits.</param>
    /// <param name="UntilIdle">The CPU time per byte until the nodes have also finished their background work.</param>
    private sealed record Cost(double Nanoseconds, double UntilIdle, double MegabytesPerSecond);

    private double Bytes => (double)_keys * Documents.RecordBytes;

    public async Task<TargetResult> MeasureAsync(Checkout other)
    {
        var (load, target) = ($"CPU time of a restore per byte, {Bytes / 1e6:N0} MB of JSON", $"at most {RatioMax}");
        using var files = workspace.With(workspace.Options);
        var (ourBackup, otherBackup) = (files.PathOf("ours"), files.PathOf("other"));
        await BackUpAsync(workspace.Checkout, ourBackup);
        await BackUpAsync(other, otherBackup);
        var pairs = await Pairs.MeasureAsync(workspace.Options.Rounds, (workspace.Checkout, Backup: ourBackup),
            (Checkout: other, Backup: otherBackup), side => RestoreAsync(side.Checkout, side.Backup));
        var ratio = Median(pair => pair.Ours.Nanoseconds / pair.Other.Nanoseconds);
        return new(load, $"{ratio:N2} times that of {other.Name}: {Median(pair => pair.Ours.Nanoseconds):N1} against "
            + $"{Median(pair => pair.Other.Nanoseconds):N1} ns, at {Median(pair => pair.Ours.MegabytesPerSecond):N0} "
            + $"MB per second; {Median(pair => pair.Ours.UntilIdle / pair.Other.UntilIdle):N2} times with the "
            + "background work that follows", null, target, ratio <= RatioMax);

        double Median(Func<(Cost Ours, Cost Other), double> figure) => BenchTable.Median(pairs.Select(figure));
    }

    private async Task BackUpAsync(Checkout checkout, string backup)
    {
        using var cluster = Start(checkout);
        await using var client = await cluster.ConnectAsync();
        await Documents.LoadAsync(client, Enumerable.Range(0, _keys), workspace.Interrupted);
        cluster.Kvctl("backup", "create", backup).Run();
    }

    private async Task<Cost> RestoreAsync(Checkout checkout, string backup)
    {
        using var cluster = Start(checkout);
        var (before, clock) = (cluster.CpuTime(), Stopwatch.StartNew());
        var (restored, kvctl) = cluster.Kvctl("restore", backup).RunTimed();
        var (nanoseconds, rate) = (PerByte(), Bytes / 1e6 / clock.Elapsed.TotalSeconds);
        if (restored != $"{_keys}") throw new BenchException($"The restore reported {restored} of {_keys} keys.");
        await BackgroundWork.AwaitEndAsync(workspace, cluster);
        Console.Error.WriteLine($"  {checkout.Name}: {nanoseconds:N1} ns per byte, {rate:N0} MB per second");
        return new(nanoseconds, PerByte(), rate);

        double PerByte() => (cluster.CpuTime() - before + kvctl).TotalNanoseconds / Bytes;
    }

    private LocalCluster Start(Checkout checkout) => LocalCluster.Start(workspace, checkout, workspace.Options.BasePort,
        settings: new() { ["BalanceNewCluster"] = false });
}
