using KvStore.Storage.Engine;
using KeyValue = KvStore.StateMachine.Protos.Commands.KeyValue;

namespace KvStore.Node.SnapshotReads;

/// <summary>The first keys of an interval.</summary>
/// <param name="Values">The keys with their values, in the order of the scan.</param>
/// <param name="Covered">The part of the interval that has no other keys than these.</param>
/// <param name="Rest">The other part of the interval, or null if there is none.</param>
internal sealed record ScannedKeys(IReadOnlyList<KeyValue> Values, KeyBounds Covered, KeyBounds? Rest);
