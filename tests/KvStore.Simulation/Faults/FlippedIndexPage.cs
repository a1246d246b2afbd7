using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.FileSystem;

namespace KvStore.Simulation.Faults;

/// <summary>
/// Flips bits in the index pages of a running node. The node's reads may fail and its replicas may stop, but it must
/// never give a wrong answer. The run treats the node as permanently lost from then on.
/// </summary>
internal sealed class FlippedIndexPage : IFault
{
    private const int BitsPerFile = 8;

    public string Name => "page-flip";
    public int Weight => 3;

    public Action? Begin(FaultScene scene)
    {
        if (scene.RunningNode() is not { Disk.IsStopped: false } node || !scene.Run.Machines.MayCorrupt(node))
            return null;
        var files = PageFiles(node.Disk, scene.Cluster.OptionsOf(node.Id).DataDirectory).ToList();
        if (files.Count == 0) return null;
        scene.Run.Machines.MarkCorrupt(node);
        foreach (var path in files)
        {
            using var file = node.Disk.Open(path, FileOpen.ReadOnly);
            for (var i = 0; i < BitsPerFile && file.Length > 0; i++)
                node.Disk.FlipBit(path, scene.Random.Between(0, file.Length * 8));
        }
        scene.Run.Count("page files corrupted", files.Count);
        return FaultScene.Over;
    }

    public static IEnumerable<string> PageFiles(MemoryFileSystem disk, string directory) =>
        !disk.DirectoryExists(directory) ? [] : disk.List(directory).SelectMany(name =>
            name.StartsWith("pages.", StringComparison.Ordinal)
                ? [$"{directory}/{name}"] : PageFiles(disk, $"{directory}/{name}"));
}
