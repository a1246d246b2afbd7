using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Protos.State;

namespace KvStore.StateMachine.Locks;

/// <summary>Converts <see cref="LockRecord"/>s to and from their protobuf form in the group state.</summary>
internal static class LockRecordCodec
{
    public static LockState ToRecord(LockRecord record)
    {
        var state = new LockState
        {
            Name = record.Name, Token = record.Token, Proclaimed = record.Proclaimed,
            Holder = record.Holder is { } holder ? ToRecord(holder) : null,
        };
        state.Groups.AddRange(record.Groups.Select(group => group.Value));
        state.Waiting.AddRange(record.Waiting.Select(ToRecord));
        return state;
    }

    public static LockRecord FromRecord(LockState state)
    {
        var record = new LockRecord(state.Name) { Token = state.Token, Proclaimed = state.Proclaimed };
        if (state.Holder is { } holder) record.RestoreHolder(FromRecord(holder));
        foreach (var group in state.Groups) record.AddGroup(new GroupId(group));
        foreach (var claim in state.Waiting) record.Enqueue(FromRecord(claim));
        return record;
    }

    private static LockClaimState ToRecord(LockClaim claim) =>
        new() { Lease = claim.Lease, Value = UnsafeByteOperations.UnsafeWrap(claim.Value) };

    private static LockClaim FromRecord(LockClaimState state) => new(state.Lease, state.Value.Memory);
}
