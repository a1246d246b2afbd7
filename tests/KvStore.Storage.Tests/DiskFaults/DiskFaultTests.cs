using KvStore.Simulation.FaultyDisks;
using KvStore.Tests;
using Xunit.Abstractions;

namespace KvStore.Storage.Tests.DiskFaults;

/// <summary>
/// Runs the real engine on a faulty disk. <c>KV_DISK_FAULTS=FIRST,COUNT</c> selects other seeds, and
/// <c>dotnet KvStore.Storage.Tests.dll disk-faults FIRST,COUNT</c> prints the story of every case. A seed repeats its
/// steps and faults, except that the timing of FASTER's threads can move a fault during a checkpoint or in a compressed
/// file.
/// </summary>
public sealed class DiskFaultTests(ITestOutputHelper output)
{
    [LinuxFact("files that vanish while they are open")]
    [Trait("Category", "Long")]
    public void No_disk_fault_gives_a_wrong_answer()
    {
        var results = DiskFaultRun.Cases(DiskFaultRun.Selection ?? $"1,{TestSize.Of(150, 2000)}").ToList();
        output.WriteLine(OutcomeTable.Of(results));

        var failures = results.FindAll(result => result.IsFailure);
        Assert.True(failures.Count == 0, string.Join('\n', failures));
        if (DiskFaultRun.Selection is null) AssertCoverage(results);
    }

    private static void AssertCoverage(List<CaseResult> results)
    {
        var faults = results.SelectMany(result => result.Faults).ToList();
        var steps = Enum.GetValues<Step>().Except([Step.Start, Step.Compact, Step.Scrub]);
        var files = results.SelectMany(result => result.FileKinds).Concat(StoreFiles.Known)
            .Where(kind => !StoreFiles.IsCorruptOriginal(kind));
        string[] encrypted = [StoreFiles.PlainLog, StoreFiles.CompressedLog];

        Assert.Empty(Enum.GetValues<DiskFaultKind>().Except(faults.Select(fault => fault.Fault.Kind)));
        Assert.Empty(steps.Except(faults.Select(fault => fault.Step)));
        Assert.Empty(files.Except(faults.Select(fault => fault.FileKind)));
        Assert.Empty(encrypted.Except(faults.Where(fault => fault.IsEncrypted).Select(fault => fault.FileKind)));
    }
}
