using System.Buffers;
using KvStore.Raft;
using KvStore.Shared.Wire;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Transactions;

/// <summary>The commands of a batch by position, for proposing some of them again.</summary>
internal sealed class BatchCommands
{
    private const uint CommandTag = RangeCommands.CommandsFieldNumber << 3 | WireReader.LengthDelimited;

    private readonly ValidatedCommands _batch;

    /// <summary>The batch's fields other than its commands.</summary>
    private readonly List<byte> _head = [];

    private readonly List<Range> _commands = [];

    public BatchCommands(ValidatedCommands batch)
    {
        _batch = batch;
        var reader = new WireReader(batch.Bytes.Span);
        for (var start = 0; reader.TryReadTag(out var tag); start = reader.Position)
        {
            reader.Skip(tag);
            if (tag == CommandTag) _commands.Add(start..reader.Position);
            else _head.AddRange(batch.Bytes.Span[start..reader.Position]);
        }
    }

    public CommandView this[int position]
    {
        get
        {
            var field = new WireReader(_batch.Bytes.Span[_commands[position]]);
            field.TryReadTag(out _);
            return CommandView.Read(field.ReadBytes());
        }
    }

    /// <summary>Returns a batch with the commands at these positions, which must be in ascending order.</summary>
    public ValidatedCommands Select(IReadOnlyList<int> positions)
    {
        if (positions.Count == _commands.Count) return _batch;
        var bytes = new ArrayBufferWriter<byte>();
        bytes.Write<byte>([.. _head]);
        foreach (var position in positions) bytes.Write(_batch.Bytes.Span[_commands[position]]);
        Invariant.That(CommandValidator.Check(bytes.WrittenMemory, CommandLimits.Highest, out var selected) is null,
            "a part of a valid batch is valid");
        return selected;
    }
}
