namespace KvStore.StateMachine.Ranges;

/// <summary>
/// The range to which a request is addressed. <see cref="Epoch"/> is checked against the same state that the request
/// reads or writes.
/// </summary>
public readonly record struct RangeRoute(RangeId Range, ulong Epoch);
