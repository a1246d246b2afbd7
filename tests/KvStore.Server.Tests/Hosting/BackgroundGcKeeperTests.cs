using System.Runtime;
using System.Text.Json.Nodes;
using KvStore.Server.Memory;

namespace KvStore.Server.Tests.Hosting;

public sealed class BackgroundGcKeeperTests
{
    [Fact]
    public void The_server_is_built_with_background_garbage_collection()
    {
        var path = Path.Combine(AppContext.BaseDirectory, "KvStore.Server.runtimeconfig.json");
        var properties = JsonNode.Parse(File.ReadAllText(path))!["runtimeOptions"]!["configProperties"]!;
        Assert.True((bool)properties["System.GC.Concurrent"]!);
        Assert.Equal(99, (int?)properties["System.GC.HighMemoryPercent"]);
    }

    /// <summary>
    /// The latency mode is Batch when background garbage collection is off. The keeper must request no collections in
    /// that mode, because each of them would block the process.
    /// </summary>
    [Theory]
    [InlineData(GCLatencyMode.SustainedLowLatency, BackgroundGcKeeper.LargeHeapBytes, true)]
    [InlineData(GCLatencyMode.SustainedLowLatency, BackgroundGcKeeper.LargeHeapBytes - 1, false)]
    [InlineData(GCLatencyMode.Batch, BackgroundGcKeeper.LargeHeapBytes, false)]
    public void Only_a_large_heap_is_collected_regularly_and_only_in_the_background(GCLatencyMode mode, long bytes,
        bool isCollected) => Assert.Equal(isCollected, BackgroundGcKeeper.IsNeeded(mode, bytes));
}
