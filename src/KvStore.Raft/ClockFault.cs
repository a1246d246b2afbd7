namespace KvStore.Raft;

/// <summary>
/// Evidence that two clocks differ by more than <see cref="RaftOptions.ClockDriftMax"/> allows. Over the same interval,
/// another replica's clock advanced by <paramref name="Theirs"/> and the local clock by at most
/// <paramref name="Ours"/>.
/// </summary>
/// <param name="Other">The replica whose clock advanced further.</param>
/// <param name="Theirs">The elapsed time on that replica's clock.</param>
/// <param name="Ours">An upper bound on the elapsed time on the local clock.</param>
public sealed record ClockFault(ReplicaId Other, TimeSpan Theirs, TimeSpan Ours);
