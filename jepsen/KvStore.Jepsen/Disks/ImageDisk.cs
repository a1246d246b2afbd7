using System.Globalization;

namespace KvStore.Jepsen.Disks;

/// <summary>An ext4 file system in an image file on a loop device.</summary>
internal sealed class ImageDisk(string home, DiskKind kind) : INodeDisk
{
    private const long ImageMebibytes = 512;
    // The free space that remains after the disk is filled. It is below the threshold at which a node refuses writes.
    private const long LeftFreeMebibytes = 16;
    private const long MarginBytes = 128 << 10;
    private const int ShrinkAttemptsMax = 10;
    private const int CopyAttemptsMax = 200;
    // Column indexes in /sys/block/*/stat.
    private const int WritesWord = 4, InFlightWord = 8;
    private readonly string _backing = Path.Combine(home, "backing");
    private readonly string _mount = Path.Combine(home, "disk");
    /// <summary>The loop device of the mounted image, such as loop0.</summary>
    private string _device = "";
    private bool _mounted, _backingMounted, _stalled;

    private string Image => Path.Combine(_backing, "image");
    private string Kept => Path.Combine(_backing, "kept");
    private string Ballast => Path.Combine(_mount, "ballast");

    public string DataDirectory => Path.Combine(_mount, "data");

    public async Task CreateAsync(CancellationToken cancellationToken)
    {
        Directory.CreateDirectory(_backing);
        Directory.CreateDirectory(_mount);
        if (kind == DiskKind.ImageInMemory)
        {
            await Shell.RunAsync("mount", "-t", "tmpfs", "-o", RoomFor(3 * (ImageMebibytes << 20)), "tmpfs", _backing);
            _backingMounted = true;
        }

        using (var file = File.Create(Image)) file.SetLength(ImageMebibytes << 20);
        await Shell.RunAsync("mkfs.ext4", "-q", "-E", "nodiscard", Image);
        await MountAsync();
    }

    /// <summary>
    /// Copies the disk image as of a single point in time, by repeating the copy until no write overlaps it. Although
    /// the node is paused, the kernel keeps writing the file system's journal. An overlapping copy could combine a
    /// block from before such a write with the journal from after it, and so lose synced data. A real power loss never
    /// does that.
    /// </summary>
    public async Task CutPowerAsync()
    {
        for (var attempt = 1; attempt <= CopyAttemptsMax; attempt++)
        {
            var before = Written();
            await Shell.RunAsync("cp", "--sparse=always", Image, Kept);
            if (before == Written() && before.InFlight == 0) return;
        }

        throw new InvalidOperationException(
            $"{Image} changed during each of {CopyAttemptsMax} copies, although its node is paused");
    }

    /// <summary>Returns the kernel's counts of completed writes and in-flight requests for the disk.</summary>
    private (long Writes, long InFlight) Written()
    {
        var words = File.ReadAllText($"/sys/block/{_device}/stat").Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return (long.Parse(words[WritesWord], CultureInfo.InvariantCulture),
            long.Parse(words[InFlightWord], CultureInfo.InvariantCulture));
    }

    public async Task RestoreAfterCutAsync()
    {
        await UnmountAsync();
        File.Move(Kept, Image, overwrite: true);
        await MountAsync();
        DropBallast();
    }

    public async Task FillAsync()
    {
        var free = new DriveInfo(_mount).AvailableFreeSpace - (LeftFreeMebibytes << 20);
        if (free > 0)
            await Shell.RunAsync("fallocate", "-l", free.ToString(CultureInfo.InvariantCulture), Ballast);
    }

    public Task DrainAsync()
    {
        DropBallast();
        return Task.CompletedTask;
    }

    /// <summary>
    /// Deletes the file that fills the disk. This is repeated after a power loss or disk failure, which may have lost
    /// an earlier deletion.
    /// </summary>
    private void DropBallast() => File.Delete(Ballast);

    public async Task StallAsync()
    {
        _stalled = true;
        await Shell.RunAsync("fsfreeze", "-f", _mount);
    }

    public async Task ResumeAsync()
    {
        await Shell.RunAsync("fsfreeze", "-u", _mount);
        _stalled = false;
    }

    public async Task DieAsync()
    {
        var backing = new DriveInfo(_backing);
        for (var attempt = 1; ; attempt++)
        {
            // Leave a margin above the used space, because the node keeps writing and a remount rejects a size below
            // the usage.
            var size = RoomFor(backing.TotalSize - backing.AvailableFreeSpace + (attempt * MarginBytes));
            var (code, _, error) =
                await Shell.TryAsync("mount", "-o", $"remount,{size}", _backing);
            if (code == 0) return;
            if (attempt == ShrinkAttemptsMax)
                throw new InvalidOperationException($"{_backing} could not be shrunk: {error.Trim()}");
        }
    }

    public async Task ReviveAsync()
    {
        await Shell.RunAsync("mount", "-o", $"remount,{RoomFor(3 * (ImageMebibytes << 20))}", _backing);
        await UnmountAsync();
        // Exit codes 1 and 2 mean that e2fsck repaired the file system, which is expected after a disk failure.
        var (code, output, error) = await Shell.TryAsync("e2fsck", "-f", "-y", Image);
        if (code is not (0 or 1 or 2))
            throw new InvalidOperationException($"e2fsck {Image}: exit code {code}: {output}{error}");
        await MountAsync();
        DropBallast();
    }

    public async Task ReleaseAsync()
    {
        if (_stalled) await ResumeAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await UnmountAsync();
        if (!_backingMounted) return;
        await Shell.RunAsync("umount", _backing);
        _backingMounted = false;
    }

    private static string RoomFor(long bytes) => string.Create(CultureInfo.InvariantCulture, $"size={bytes}");

    private async Task MountAsync()
    {
        await Shell.RunAsync("mount", "-o", "loop", Image, _mount);
        _mounted = true;
        _device =
            Path.GetFileName(
                (await Shell.RunAsync("findmnt", "-n", "-o", "SOURCE", _mount)).Trim());
    }

    private async Task UnmountAsync()
    {
        if (!_mounted) return;
        await Shell.RunAsync("umount", _mount);
        _mounted = false;
    }
}
