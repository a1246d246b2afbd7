using KvStore.Simulation.MemoryStorage;
using KvStore.Simulation.World;
using KvStore.Storage.FileSystem;

namespace KvStore.Simulation.Faults;

/// <summary>
/// Kills a node's process and restarts it after a while. All written data survives, but bits are flipped in some of the
/// stored index files. The restart must repair those files without any other effect.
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
