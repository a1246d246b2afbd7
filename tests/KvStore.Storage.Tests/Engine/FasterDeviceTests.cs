using System.Runtime.Versioning;
using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Pages;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Tests.Engine;

[SupportedOSPlatform("linux")]
public sealed class FasterDeviceTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvstore-device-");

    public void Dispose() => _directory.Delete(recursive: true);

    /// <summary>FASTER removes segments in a task that may start after its store has been closed.</summary>
    [Fact]
    public void A_closed_device_leaves_its_files_to_the_next_store()
    {
        var log = Path.Combine(_directory.FullName, FasterLogFiles.LogName);
        File.WriteAllText($"{log}.0", "");
        File.WriteAllText($"{log}.1", "");
        var device = new FasterDevice(new PosixFileSystem(), log, new StorePages(new PageWrites(), 0));

        device.RemoveSegmentAsync(0, _ => { }, Task.CompletedTask);
        device.Dispose();
        device.RemoveSegmentAsync(1, _ => { }, Task.CompletedTask);

        Assert.Equal($"{log}.1", Assert.Single(_directory.GetFiles()).FullName);
    }
}
