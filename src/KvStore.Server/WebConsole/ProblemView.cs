using KvStore.Protocol.Problems;

namespace KvStore.Server.WebConsole;

/// <summary>A <see cref="Problem"/> in the console's banner.</summary>
internal sealed record ProblemView(bool IsCritical, string Text, string Evidence, string Effect, string Remedy,
    string Command, string? Runbook, ulong[] Nodes)
{
    public static ProblemView Of(Problem problem) => new(problem.IsCritical, problem.Summary, problem.Evidence,
        problem.Effect, problem.Remedy, problem.Command, problem.Runbook, [.. problem.Nodes]);
}
