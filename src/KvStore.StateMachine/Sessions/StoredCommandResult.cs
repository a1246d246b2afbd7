using Google.Protobuf;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Sessions;

/// <summary>A <see cref="CommandResult"/> that is stored in a client session.</summary>
/// <param name="sequence">The command's sequence number, or 0 for an empty slot.</param>
/// <param name="range">The range to which the command was applied. The result moves with that range.</param>
internal readonly struct StoredCommandResult(ulong sequence, RangeId range, in CommandResult result)
{
    public ulong Sequence { get; } = sequence;
    public RangeId Range { get; } = range;
    public CommandResult Result { get; } = result;

    public StoredResult ToRecord()
    {
        var record = new StoredResult
        {
            Sequence = Sequence, RangeId = Range.Value, Status = (uint)Result.Status, Revision = Result.Revision.Value,
            Number = Result.Number, Flag = Result.Flag,
        };
        if (Result.Response is { } response) record.Response = UnsafeByteOperations.UnsafeWrap(response);
        if (Result.Current is not { } value) return record;
        record.CurrentKey = UnsafeByteOperations.UnsafeWrap(value.Key);
        record.CurrentValue = UnsafeByteOperations.UnsafeWrap(value.Value);
        record.CurrentModRevision = value.Modified.Value;
        record.CurrentCreateRevision = value.Create.Value;
        record.CurrentVersion = value.Version;
        record.CurrentLease = value.Lease;
        return record;
    }

    public static StoredCommandResult FromRecord(StoredResult record)
    {
        var result =
            new CommandResult((CommandStatus)record.Status, new Revision(record.Revision), record.Flag, record.Number);
        if (record.HasResponse) result = result with { Response = record.Response.ToByteArray() };
        // A live key's mod revision is never 0, so a non-zero value means that the result has a current value.
        if (record.CurrentModRevision != 0)
        {
            var current =
                new KeyValue(record.CurrentKey.Memory, record.CurrentValue.Memory,
                    new Revision(record.CurrentCreateRevision),
                new Revision(record.CurrentModRevision), record.CurrentVersion, record.CurrentLease, Deleted: false);
            result = result with { Current = current };
        }
        return new StoredCommandResult(record.Sequence, new RangeId(record.RangeId), result);
    }
}
