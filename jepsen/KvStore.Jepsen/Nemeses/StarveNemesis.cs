using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Nemeses;

/// <summary>Stops and continues a node with signals, as a CPU quota would.</summary>
internal sealed class StarveNemesis : SickNodeNemesis
{
    private static readonly TimeSpan Stopped = TimeSpan.FromMilliseconds(300), Running = TimeSpan.FromMilliseconds(30);

    public override string Name => "starve";

    public override string Summary => "let the leader run for only 30 ms in every 330 ms";

    protected override (string Description, Task Impairment) Impair(NodeProcess node, Random random,
        CancellationToken end) => ($"node {node.Id} runs for 30 ms in every 330 ms", StarveAsync(node, end));

    private static async Task StarveAsync(NodeProcess node, CancellationToken end)
    {
        while (!end.IsCancellationRequested)
        {
            node.Pause();
            await Task.Delay(Stopped, CancellationToken.None);
            node.Resume();
            await Task.Delay(Running, CancellationToken.None);
        }
    }
}
