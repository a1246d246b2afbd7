using System.Diagnostics.CodeAnalysis;

namespace KvStore.Raft;

/// <summary>
/// The members of a group (Raft dissertation §4): voters, learners and, in a joint configuration, outgoing voters.
/// Instances are immutable. The sets are sorted and have no duplicates, and no replica is both a learner and a voter in
/// the same half of a joint configuration.
/// </summary>
public sealed class Configuration(
    IReadOnlyList<ReplicaId> voters,
    IReadOnlyList<ReplicaId>? outgoing = null,
    IReadOnlyList<ReplicaId>? learners = null,
    IReadOnlyList<ReplicaId>? learnersNext = null,
    bool autoLeave = false) : IEquatable<Configuration>
{
    /// <summary>
    /// The configuration of a replica that is joining a group and will learn the members from the leader.
    /// </summary>
    public static readonly Configuration Empty = new([]);

    public IReadOnlyList<ReplicaId> Voters { get; } = Sorted(voters);
    /// <summary>The old voters while the configuration is joint; empty otherwise.</summary>
    public IReadOnlyList<ReplicaId> Outgoing { get; } = Sorted(outgoing);
    public IReadOnlyList<ReplicaId> Learners { get; } = Sorted(learners);
    /// <summary>Outgoing voters that become learners when the joint configuration is left.</summary>
    public IReadOnlyList<ReplicaId> LearnersNext { get; } = Sorted(learnersNext);
    /// <summary>Whether the leader leaves the joint configuration automatically once it is committed.</summary>
    public bool AutoLeave { get; } = autoLeave;
    public bool IsJoint => Outgoing.Count > 0;

    /// <summary>Whether the replica is a voter in the new or the outgoing set, so that its vote counts.</summary>
    public bool IsVoter(ReplicaId replica) => Contains(Voters, replica) || Contains(Outgoing, replica);

    public bool IsLearner(ReplicaId replica) => Contains(Learners, replica);

    /// <summary>Whether the replica is a member of any kind.</summary>
    public bool Contains(ReplicaId replica) => IsVoter(replica) || IsLearner(replica);

    /// <summary>Whether the replica is the only voter and therefore a quorum by itself.</summary>
    public bool IsSoleVoter(ReplicaId replica) => !IsJoint && Voters.Count == 1 && Voters[0] == replica;

    /// <summary>Returns all members, sorted by id and without duplicates.</summary>
    public IReadOnlyList<ReplicaId> Members() => Sorted([.. Voters, .. Outgoing, .. Learners]);

    /// <summary>
    /// Computes the configuration that results from <paramref name="change"/>, or the reason why the change is invalid.
    /// This is a pure function, so every replica gets the same result.
    /// </summary>
    public bool TryApply(ConfigurationChange change, [NotNullWhen(true)] out Configuration? next,
        [NotNullWhen(false)] out string? reason) =>
        ConfigurationChanger.TryApply(this, change, out next, out reason);

    public bool Equals(Configuration? other) =>
        other is not null && AutoLeave == other.AutoLeave && Voters.SequenceEqual(other.Voters)
            && Outgoing.SequenceEqual(other.Outgoing)
        && Learners.SequenceEqual(other.Learners) && LearnersNext.SequenceEqual(other.LearnersNext);

    public override bool Equals(object? obj) => Equals(obj as Configuration);

    public override int GetHashCode()
    {
        var hash = new HashCode();
        foreach (var id in Voters) hash.Add(id);
        foreach (var id in Outgoing) hash.Add(id);
        foreach (var id in Learners) hash.Add(id);
        return hash.ToHashCode();
    }

    /// <summary>
    /// Uses etcd's format: <c>voters=(1 2)&amp;&amp;(2 3) learners=(4) learners_next=(3) autoleave</c>.
    /// </summary>
    public override string ToString() =>
        $"voters=({List(Voters)})" + (IsJoint ? $"&&({List(Outgoing)})" : "")
            + (Learners.Count > 0 ? $" learners=({List(Learners)})" : "")
        + (LearnersNext.Count > 0 ? $" learners_next=({List(LearnersNext)})" : "") + (AutoLeave ? " autoleave" : "");

    /// <summary>
    /// Returns the payload of a <see cref="EntryKind.ConfigurationChange"/> entry. <see cref="ConfigurationEncoding"/>
    /// describes the format.
    /// </summary>
    public byte[] Encode() => ConfigurationEncoding.Encode(this);

    /// <exception cref="FormatException">The bytes are malformed or have an unsupported format version.</exception>
    public static Configuration Decode(ReadOnlySpan<byte> bytes) => ConfigurationEncoding.Decode(bytes);

    private static string List(IReadOnlyList<ReplicaId> ids) => string.Join(' ', ids);

    private static bool Contains(IReadOnlyList<ReplicaId> ids, ReplicaId id)
    {
        for (var i = 0; i < ids.Count; i++)
            if (ids[i] == id) return true;
        return false;
    }

    private static ReplicaId[] Sorted(IReadOnlyList<ReplicaId>? ids) =>
        ids is null || ids.Count == 0 ? [] : [.. new SortedSet<ReplicaId>(ids)];
}
