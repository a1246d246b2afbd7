namespace KvStore.Cli.Commands;

/// <summary>
/// A condition that blocks the operation for which a command is waiting, until an operator resolves it.
/// </summary>
/// <param name="Message">A description of the problem and its remedy.</param>
/// <param name="TimeLimit">How long the command waits before it fails, because a restarting node has the same
/// symptoms.</param>
internal sealed record Obstacle(string Message, TimeSpan TimeLimit);
