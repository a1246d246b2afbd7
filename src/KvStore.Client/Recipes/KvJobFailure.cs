namespace KvStore.Client.Recipes;

/// <summary>An occurrence of a scheduled job that has used all its attempts.</summary>
/// <param name="Job">The job's name.</param>
/// <param name="ScheduledFor">The time of the occurrence.</param>
/// <param name="Attempts">The number of attempts.</param>
/// <param name="Reason">Why the last attempt failed.</param>
/// <param name="Payload">The job's payload, with which the job can be scheduled again.</param>
public sealed record KvJobFailure(string Job, DateTimeOffset ScheduledFor, int Attempts, string Reason,
    ReadOnlyMemory<byte> Payload);
