namespace KvStore.Jepsen.Disks;

/// <summary>Creates the disk implementation for a <see cref="DiskKind"/>.</summary>
internal static class NodeDisk
{
    /// <summary>Returns the reason why this machine cannot create disks of this kind, or null if it can.</summary>
    public static string? Unavailable(DiskKind kind)
    {
        if (kind == DiskKind.Directory) return null;
        if (!OperatingSystem.IsLinux()) return "needs Linux";
        if (Environment.UserName != "root") return "needs root (loop devices)";
        string[] tools = ["mkfs.ext4", "mount", "umount", "losetup", "cp",
            .. kind == DiskKind.ImageInMemory ? ["fsfreeze", "e2fsck"] : Array.Empty<string>()];
        if (tools.FirstOrDefault(t => !Shell.Has(t)) is { } missing) return $"needs {missing}";
        return File.Exists("/dev/loop-control") ? null : "needs loop devices";
    }

    public static INodeDisk Of(DiskKind kind, string home) =>
        kind == DiskKind.Directory ? new PlainDisk(home) : new ImageDisk(home, kind);
}
