using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Balancing;

/// <summary>A whole range, or its part on one side of a split key, with the estimated size and load.</summary>
internal readonly record struct RangePart(RangeDescriptor Range, HandOffPart Part, ReadOnlyMemory<byte> SplitKey,
    double Bytes, double Load, bool IsLoadSteady)
{
    public bool IsSplit => Part != HandOffPart.Whole;

    public static RangePart Whole(RangeLoadSnapshot range) =>
        new(range.Descriptor, HandOffPart.Whole, default, range.Bytes, range.Load, IsLoadSteady: true);

    /// <summary>Returns the whole range and the two parts for each candidate split key.</summary>
    public static IEnumerable<RangePart> All(RangeLoadSnapshot range)
    {
        yield return Whole(range);
        foreach (var (key, bytes, load, isSteady) in range.Report.Profile.Cuts)
        {
            yield return new(range.Descriptor, HandOffPart.Lower, key, range.Bytes * bytes, range.Load * load,
                isSteady);
            yield return new(range.Descriptor, HandOffPart.Upper, key, range.Bytes * (1 - bytes),
                range.Load * (1 - load), isSteady);
        }
    }

    public bool Overlaps(RangeDescriptor other)
    {
        var start = Part == HandOffPart.Upper ? SplitKey : Range.Start;
        var end = Part == HandOffPart.Lower ? SplitKey : Range.End;
        return other.Keyspace == Range.Keyspace && other.Keys.Overlaps(new(start, end));
    }
}
