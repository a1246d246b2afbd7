using KvStore.Raft;
using KvStore.Simulation.Clients;
using KvStore.Simulation.World;

namespace KvStore.Simulation.Checks;

/// <summary>
/// Checks that a running node answers every write that it receives: with a result, a refusal or an unknown outcome.
/// </summary>
internal sealed class AnswersCheck(VirtualClock clock, Findings findings)
{
    public const string Name = "every write is answered";

    /// <summary>
    /// The time within which a write must be answered. It is generous: a write's deadline is one second, and a deposed
    /// leader waits one more second for the outcome.
    /// </summary>
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(10);

    private readonly SortedDictionary<long, (NodeLife Life, MonotonicTime Asked)> _open = [];
    private long _asked;

    public Action<Reply<T>> Watch<T>(VirtualNode node, Action<Reply<T>> answer)
    {
        var number = _asked++;
        _open.Add(number, (node.Life, clock.Now));
        return reply =>
        {
            _open.Remove(number);
            answer(reply);
        };
    }

    /// <summary>
    /// Reports the writes that are still unanswered. Call this after the cluster has been healed and all clients have
    /// finished.
    /// </summary>
    public void Finish()
    {
        foreach (var (life, asked) in _open.Values)
            if (!life.HasEnded && clock.Now - asked > TimeLimit)
                findings.Report(Name,
                    $"node {life.Node.Id} was asked for a write {clock.Now - asked} ago and has not answered");
    }
}
