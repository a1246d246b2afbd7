using KvStore.Jepsen.Disks;

namespace KvStore.Jepsen.Tests.Disks;

public sealed class ImageDiskTests
{
    [RootFact]
    public Task A_disk_that_died_while_it_was_full_has_room_again() => HasRoomAgainAsync(async disk =>
    {
        await disk.DieAsync();
        await disk.ReviveAsync();
    });

    [RootFact]
    public Task A_disk_that_loses_its_power_right_after_it_was_full_has_room_again() => HasRoomAgainAsync(async disk =>
    {
        await disk.CutPowerAsync();
        await disk.DrainAsync();
        await disk.RestoreAfterCutAsync();
    });

    private static async Task HasRoomAgainAsync(Func<ImageDisk, Task> loseAsync)
    {
        var home = Directory.CreateTempSubdirectory("kvstore-disk-").FullName;
        try
        {
            await using var disk = new ImageDisk(home, DiskKind.ImageInMemory);
            await disk.CreateAsync(CancellationToken.None);
            var place = new DriveInfo(Path.GetDirectoryName(disk.DataDirectory)!);
            var before = place.AvailableFreeSpace;
            await disk.FillAsync();
            Assert.True(place.AvailableFreeSpace < before / 4);
            await loseAsync(disk);
            Assert.True(place.AvailableFreeSpace > before / 4 * 3,
                $"{place.AvailableFreeSpace} of {before} bytes are free");
        }
        finally
        {
            Directory.Delete(home, recursive: true);
        }
    }
}

/// <summary>A test that mounts file systems. It is skipped, with the reason, if it lacks the permission.</summary>
internal sealed class RootFactAttribute : FactAttribute
{
    public RootFactAttribute()
    {
        if (!OperatingSystem.IsLinux() || !Environment.IsPrivilegedProcess) Skip = "needs root (loop devices)";
    }
}
