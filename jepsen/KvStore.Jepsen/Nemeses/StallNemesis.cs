using KvStore.Jepsen.Disks;

namespace KvStore.Jepsen.Nemeses;

/// <summary>Blocks the writes and syncs of one node. The node keeps responding, but its replicas fall behind.</summary>
internal sealed class StallNemesis : LongFaultNemesis
{
    public const string FaultName = "stall";

    public override string Name => FaultName;

    public override string Summary => "make the disk of one node hang for longer than any deadline (needs root)";

    public override DiskKind Disk => DiskKind.ImageInMemory;

    protected override Task BeginAsync(NemesisContext context, int victim) =>
        context.Cluster.Disks[victim].StallAsync();

    protected override Task EndAsync(NemesisContext context, int victim) => context.Cluster.Disks[victim].ResumeAsync();
}
