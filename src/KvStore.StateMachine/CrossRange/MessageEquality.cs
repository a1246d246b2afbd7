using Google.Protobuf;
using KvStore.Shared.Versions;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// Compares messages that have optional fields. The generated <c>Equals</c> cannot do that, because it treats an unset
/// field like one that is set to zero or to empty bytes.
/// </summary>
internal static class MessageEquality
{
    public static IEqualityComparer<IMessage> Exact { get; } = EqualityComparer<IMessage>.Create(HaveSameBytes);

    /// <summary>Returns the comparison for a log entry. Older entries must replay as they were applied.</summary>
    public static IEqualityComparer<IMessage> DuringApply(uint clusterVersion) =>
        ClusterFeature.ExactPreviews.IsEnabledAt(clusterVersion) ? Exact : EqualityComparer<IMessage>.Default;

    private static bool HaveSameBytes(IMessage? one, IMessage? other) => one is null || other is null
        ? ReferenceEquals(one, other)
        : one.ToByteArray().AsSpan().SequenceEqual(other.ToByteArray());
}
