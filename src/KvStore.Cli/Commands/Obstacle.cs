namespace KvStore.Cli.Commands;

/// <summary>Something that stops the work that a command waits for, until an operator removes it.</summary>
/// <param name="Message">What is wrong and what to do.</param>
/// <param name="Patience">How long it may last before the command gives up, since a restart looks the same.</param>
internal sealed record Obstacle(string Message, TimeSpan Patience);
