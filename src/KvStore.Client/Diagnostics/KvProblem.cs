using KvStore.Protocol.Problems;

namespace KvStore.Client.Diagnostics;

/// <summary>A problem of the cluster. Its texts are meant for people, and may change between releases.</summary>
public sealed class KvProblem
{
    private readonly Problem _problem;

    internal KvProblem(Problem problem) => _problem = problem;

    /// <summary>
    /// The stable name of the kind of problem, such as <c>node_down</c>, <c>cut_link</c> or <c>slow_disk</c>. Later
    /// releases may add kinds.
    /// </summary>
    public string Kind => Problem.NameOf(_problem.Kind);

    /// <summary>Whether writes or backups are failing, or soon will.</summary>
    public bool IsCritical => _problem.IsCritical;

    /// <summary>The ids of the nodes that have the problem. It is empty for a problem of the whole cluster.</summary>
    public IReadOnlyList<ulong> Nodes => _problem.Nodes;

    /// <summary>What is wrong. For a hot key, it contains the key, including any control characters.</summary>
    public string Summary => _problem.Summary;

    /// <summary>The observations from which the problem was diagnosed.</summary>
    public string Evidence => _problem.Evidence;

    /// <summary>What the problem means for clients and for the data.</summary>
    public string Effect => _problem.Effect;

    /// <summary>What an operator should do.</summary>
    public string Remedy => _problem.Remedy;

    /// <summary>The next <c>kvctl</c> command to run. A word in capitals is a placeholder.</summary>
    public string Command => _problem.Command;

    /// <summary>The name of the alert whose runbook in the manual applies, or null if there is none.</summary>
    public string? Runbook => _problem.Runbook;
}
