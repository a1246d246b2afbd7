using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Indexes;

/// <summary>The conditions and changes of one transaction on the entries of one index in one group.</summary>
/// <param name="attempt">The attempt.</param>
/// <param name="index">The index.</param>
/// <param name="group">The group.</param>
internal sealed class IndexPart(AttemptId attempt, IndexDescriptor index, GroupId group)
{
    /// <summary>A part with more changes is applied where it delays no other group.</summary>
    private const int QuickChangesMax = 1000;

    private readonly SortedDictionary<RangeId, (RangeDescriptor Range, List<(int Position, Compare Compare)> Checks)>
        _shares = [];

    private readonly IndexChanges _changes = new() { IndexId = index.Id.Value, Unique = index.Definition.Unique };

    public IndexDescriptor Index => index;

    public GroupId Group => group;

    public AttemptId Id { get; } = attempt with { Index = index.Id };

    public bool Writes => _changes.Entries.Count > 0;

    public bool IsLong => _changes.Entries.Count > QuickChangesMax;

    /// <summary>The group's answer, or null until it has prepared the part.</summary>
    public PartResult? Result { get; set; }

    /// <summary>The position among the transaction's conditions of one that the group has found false.</summary>
    public int? FalseCondition => Result?.EntryCheck is { HasFalseCondition: true } check
        ? _shares.Values.SelectMany(share => share.Checks).ElementAt((int)check.FalseCondition).Position : null;

    /// <summary>Adds the condition at a position of the transaction.</summary>
    public void Add(RangeDescriptor range, int position, KeyBounds keys, ulong revision) =>
        ChecksOf(range).Add((position, new Compare
        {
            Key = UnsafeByteOperations.UnsafeWrap(keys.Start), End = UnsafeByteOperations.UnsafeWrap(keys.End),
            UnchangedSince = revision,
        }));

    /// <summary>Adds a change. The changes must be added in key order.</summary>
    public void Add(RangeDescriptor range, EntryChange change)
    {
        ChecksOf(range);
        _changes.Entries.Add(change);
    }

    public PreparePart ToCommand(ulong unixSecond) => new()
    {
        Attempt = Id.ToRecord(), KeyspaceId = index.Id.Value, UnixSecond = unixSecond, IndexChanges = _changes,
        IsLong = IsLong,
        Shares =
        {
            _shares.Values.Select(share => new PartShare
            {
                Route = new Route { RangeId = share.Range.Id.Value, Epoch = share.Range.Epoch },
                Transaction = new Transaction { Compares = { share.Checks.Select(check => check.Compare) } }
                    .ToByteString(),
            }),
        },
    };

    private List<(int Position, Compare Compare)> ChecksOf(RangeDescriptor range)
    {
        if (!_shares.TryGetValue(range.Id, out var share)) _shares.Add(range.Id, share = (range, []));
        return share.Checks;
    }
}
