namespace KvStore.Cli.Membership;

/// <summary>
/// A condition that blocks the operation for which a command is waiting, until an operator resolves it.
/// </summary>
/// <param name="Message">A description of the problem and its remedy.</param>
/// <param name="TimeLimit">How long the condition must last before the command fails. The command does not fail at
/// once, because a node that is merely restarting has the same symptoms.</param>
internal sealed record Obstacle(string Message, TimeSpan TimeLimit);
