using Google.Protobuf;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Indexes;

/// <summary>A difference between an index and a record, or a record that cannot be indexed.</summary>
/// <param name="Kind">The kind of the problem.</param>
/// <param name="Key">The key of the record.</param>
/// <param name="Message">A description for people.</param>
internal sealed record IndexProblem(IndexProblemKind Kind, ByteString Key, string Message)
{
    /// <summary>For a duplicate, the key of the record that has the entry.</summary>
    public ByteString OtherKey { get; init; } = ByteString.Empty;

    /// <summary>For a stale entry, the entry.</summary>
    public IndexEntry? Entry { get; init; }

    public bool IsRepaired { get; init; }

    public static IndexProblem Of(IndexFailure failure) => new(
        failure.Duplicate ? IndexProblemKind.Duplicate : IndexProblemKind.InvalidRecord, failure.Key, failure.Message)
    {
        OtherKey = failure.OtherKey,
    };
}
