using Google.Protobuf;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Writes;

/// <summary>The outcome of a step of a build or repair.</summary>
/// <param name="Records">The number of records that the step has read.</param>
/// <param name="NextKey">The key at which the step's interval continues, or null if the interval is complete.</param>
/// <param name="Failure">The record that cannot be indexed, if there is one. The step then changed nothing.</param>
internal sealed record IndexStepResult(int Records, ByteString? NextKey, IndexFailure? Failure);
