using KvStore.Backup.Files;
using KvStore.Backup.Restores;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>
/// Tests how many bytes a restore keeps in flight on a simulated network link. This class also provides the link's
/// virtual clock.
/// </summary>
public sealed class RestoreWindowTests : TimeProvider
{
    private const int Entries = 2000, ValueBytes = 64 << 10;
    private const double LinkRate = 64 << 20;

    private readonly Queue<(TaskCompletionSource Put, TimeSpan Answered)> _puts = new();
    private TimeSpan _now, _linkFreeAt;
    private int _inFlightMax;

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override long GetTimestamp() => _now.Ticks;

    [Theory]
    [InlineData(1, 2)]
    [InlineData(120, 17)]
    public Task A_restore_fills_the_link_with_bounded_bytes_in_flight(int latencyMs, int mebibytesMax) => Task.Run(() =>
    {
        var batcher = new EntryBatcher(
            (batch, _, _) => Task.WhenAll(batch.Select(_ => PutAsync(TimeSpan.FromMilliseconds(latencyMs)))), this);

        var restore = RestoreAsync(batcher);
        while (_puts.TryDequeue(out var next))
        {
            _now = next.Answered;
            next.Put.SetResult();
        }

        BackupScene.Done(restore);
        Assert.Equal(Entries, batcher.Written);
        Assert.InRange(Entries * (double)ValueBytes / _now.TotalSeconds / LinkRate, 0.75, 1);
        Assert.InRange(_inFlightMax * ValueBytes, 0, mebibytesMax << 20);
    });

    /// <summary>
    /// Sends the entries as a restore would, file by file. Each file has only two batches, so the link stays busy only
    /// if the batcher does not wait for responses at the end of a file.
    /// </summary>
    private static async Task RestoreAsync(EntryBatcher batcher)
    {
        var entry = new BackupEntry("default", "key", new byte[ValueBytes], Lease: null, Version: 1);
        foreach (var file in Enumerable.Repeat(entry, Entries).Chunk(16))
            foreach (var batch in EntryBatcher.Split(file)) await batcher.SendAsync(batch, "file", default);
        await batcher.DrainAsync();
    }

    private Task PutAsync(TimeSpan latency)
    {
        var put = new TaskCompletionSource();
        _linkFreeAt = (_linkFreeAt > _now ? _linkFreeAt : _now) + TimeSpan.FromSeconds(ValueBytes / LinkRate);
        _puts.Enqueue((put, _linkFreeAt + latency));
        _inFlightMax = Math.Max(_inFlightMax, _puts.Count);
        return put.Task;
    }
}
