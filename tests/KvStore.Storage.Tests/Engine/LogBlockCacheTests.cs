using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.Engine.LogFiles;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Tests.Engine;

public sealed class LogBlockCacheTests
{
    [Fact]
    public void A_sector_that_is_written_again_is_read_again()
    {
        var (cache, read) = (new LogBlockCache(), new byte[3]);
        using var file = new PlainLogFile(new MemoryFileSystem().Open("/log", FileOpen.CreateNew));
        file.Write([1], at: 0, pace: null);
        Assert.True(cache.TryRead(file, read, at: 0, ReadMode.Blocking));
        Assert.Equal([1, 0, 0], read);

        file.Write([1, 2], at: 0, pace: null);

        Assert.True(cache.TryRead(file, read, at: 0, ReadMode.Blocking));
        Assert.Equal([1, 2, 0], read);
    }
}
