using KvStore.Simulation.World;
using KvStore.Storage.Encryption;

namespace KvStore.Simulation.Running;

/// <summary>
/// Re-encrypts a node's files after its encryption key has changed. The rewrite runs in small steps, so that the node's
/// normal work and faults can occur in between.
/// </summary>
internal sealed class KeyRewrites(SimulationRun run, VirtualNode node)
{
    private const int PieceBytes = 16 << 10;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(15);

    public async Task RunAsync()
    {
        while (await run.Operator.PauseAsync(TimeSpan.FromSeconds(2)))
        {
            if (!node.MayRun || node.Keys!.Opened?.Files is not { State.NeedsRewrite: true } files) continue;
            var life = node.Life;
            try
            {
                await RewriteAsync(files, life);
            }
            catch (Exception failure) when (failure is IOException or LifeEndedException)
            {
                run.Count("rewrites interrupted");
                if (life.HasEnded || !(failure is ReplacementFailedException || node.Disk.IsStopped)) continue;
                if (node.Disk.IsStopped) run.Machines.CutPower(node);
                else node.Kill();
                run.Machines.Start(node);
            }
        }
    }

    private async Task RewriteAsync(EncryptedFileSystem files, NodeLife life)
    {
        foreach (var _ in files.RewriteOutdated(reserveBytes: 1 << 20, PieceBytes))
        {
            do await run.Cluster.DelayAsync(Pause);
            while (!life.HasEnded && !node.MayRun);
            if (life.HasEnded) throw new LifeEndedException();
        }

        run.Count("rewrites completed");
    }
}
