using KvStore.Simulation.MemoryStorage;
using KvStore.Simulation.World;
using KvStore.Storage.FileSystem;

namespace KvStore.Simulation.Faults;

/// <summary>
/// Kills the process, which keeps its written data, and restarts it after a while. Meanwhile bits flip in some of its
/// stored index files, which the start must repair without any other effect.
/// </summary>
internal sealed class KillProcess : IFault
{
    private const int FlippedFilesPercent = 25;

    public string Name => "kill";
    public int Weight => 6;

    public Action? Begin(FaultScene scene)
    {
        if (!scene.MayTakeDown() || scene.RunningNode() is not { } node) return null;
        node.Kill();
        FlipIndexes(node.Disk, scene.Cluster.OptionsOf(node.Id).DataDirectory, scene.Random);
        return () => scene.Run.Machines.Start(node);
    }

    private static void FlipIndexes(MemoryFileSystem disk, string directory, VirtualRandom random)
    {
        if (!disk.DirectoryExists(directory)) return;
        foreach (var name in disk.List(directory))
        {
            var path = $"{directory}/{name}";
            FlipIndexes(disk, path, random);
            if (!name.StartsWith("index", StringComparison.Ordinal) || !random.Chance(FlippedFilesPercent)) continue;
            using var file = disk.Open(path, FileOpen.ReadOnly);
            if (file.Length > 0) disk.FlipBit(path, random.Between(0, file.Length * 8));
        }
    }
}
