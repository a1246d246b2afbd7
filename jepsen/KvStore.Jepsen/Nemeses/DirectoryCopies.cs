namespace KvStore.Jepsen.Nemeses;

/// <summary>The steps that the nemeses for cloned and rolled-back data directories share.</summary>
internal static class DirectoryCopies
{
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    /// <summary>Copies the directory of a running node at one instant, like a disk snapshot.</summary>
    public static async Task SnapshotAsync(NemesisContext context, int node, string target)
    {
        await context.Cluster.Nodes[node].HaltAsync();
        try
        {
            Replace(context.Cluster.Disks[node].DataDirectory, target);
        }
        finally
        {
            context.Cluster.Nodes[node].Resume();
        }
    }

    /// <summary>Replaces the contents of a directory, which may be a mount point.</summary>
    public static void Replace(string source, string target)
    {
        foreach (var entry in Directory.CreateDirectory(target).GetFileSystemInfos())
        {
            if (entry is DirectoryInfo directory) directory.Delete(recursive: true);
            else entry.Delete();
        }
        foreach (var file in Directory.EnumerateFiles(source, "*", SearchOption.AllDirectories))
        {
            // The running node holds a lock on this file, and a node recreates it at startup.
            if (Path.GetFileName(file) == "LOCK") continue;
            var copy = Path.Combine(target, Path.GetRelativePath(source, file));
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy);
        }
    }

    /// <summary>Waits until a node has been rebuilt and is ready. Returns false if the run is over.</summary>
    public static async Task<bool> AwaitReadyAsync(NemesisContext context, int node)
    {
        while (!context.IsOver)
        {
            if (await context.Leaders.StatusAsync(node, AskTimeout) is { Ready: true }) return true;
            await Task.Delay(Pause);
        }
        return false;
    }
}
