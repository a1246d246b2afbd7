using KvStore.Node.Measures;
using KvStore.Server.Metrics;
using KvStore.Server.Telemetry;
using KvStore.Server.Time;

namespace KvStore.Server.Tests.WebConsole;

public sealed class LoadHistoryTests
{
    [Fact]
    public void A_sample_is_recorded_although_the_disk_cannot_be_read()
    {
        var operations = new OperationCounts();
        var workers = new NodeWorkerMetrics();
        using var history = new LoadHistory(operations, workers, () => throw new IOException(), new BootTimeSource());
        operations.Of("put").Add(TimeSpan.FromMilliseconds(1), times: 99);
        operations.Of("get").Add(TimeSpan.FromSeconds(1));
        workers.LogSyncs.Add(TimeSpan.FromMilliseconds(250), times: 2);
        history.Record();
        Assert.Contains(history.Read(), sample => sample.SyncSeconds == 0.25);
        Assert.Contains(history.Read(), sample => sample is { P99Seconds: 0.001, DiskFreeBytes: 0 });
        Assert.All(history.Read(), sample => Assert.True(sample is { HasCpuCores: true, ResidentBytes: > 0 }));
    }
}
