using Google.Protobuf;
using KvStore.Node.HandOffs;
using KvStore.Node.Measures;
using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Node.Reports;

/// <summary>Converts the statistics of ranges to and from the peer protocol.</summary>
internal static class RangeStatisticsCodec
{
    public static void Add(RangeStatistics range, RangeDistribution profile)
    {
        range.Cuts.Add(profile.Cuts.Select(cut => new CutStatistics
        {
            Key = ByteString.CopyFrom(cut.Key.Span), BytesBelow = (float)cut.BytesBelow,
            LoadBelow = (float)cut.LoadBelow, LoadSteady = cut.IsLoadSteady, Crossing = (float)cut.Crossing,
        }));
        range.Tied = (float)profile.Tied;
        range.LargePrefixes.Add(profile.LargePrefixes.Select(unit =>
            new PrefixStatistics { Prefix = ByteString.CopyFrom(unit.Prefix.Span), Fraction = (float)unit.Fraction }));
        if (profile.Hotspot is { } hotspot)
            (range.Hotspot, range.HotspotPrefix) = ((uint)hotspot.Kind, ByteString.CopyFrom(hotspot.Prefix.Span));
    }

    private static SplitPoint ToCut(CutStatistics cut) =>
        new(cut.Key.Memory, cut.BytesBelow, cut.LoadBelow, cut.LoadSteady, cut.Crossing);

    public static RangeReport ToReport(RangeStatistics range, GroupStatistics group) =>
        new(range.Keys, range.Bytes, range.HasOperationsPerSecond ? range.OperationsPerSecond : null,
            new NodeId(group.LeaderNode),
            range.Copy is { } copy ? new CopyProgress(copy.BytesCopied, copy.BytesTotal, copy.Closed) : null)
        {
            IsFromLeader = group.FromLeader, Revision = range.Revision, HasHistory = range.HasHistory,
            IsSampling = range.Sampling, BlockingBackup = range.BlockingBackup is "" ? null : range.BlockingBackup,
            Utilization = group.Utilization, PartsPerSecond = range.PartsPerSecond,
            IsApplyBound = group.ApplyBound, ReadsPerSecond = range.ReadsPerSecond,
            Profile = new RangeDistribution(
                [.. range.Cuts.Select(ToCut)],
                [.. range.LargePrefixes.Select(unit => (unit.Prefix.Memory, (double)unit.Fraction))])
            {
                Tied = range.Tied,
                Hotspot = range.Hotspot == 0
                    ? null : new RangeAdvice((RangeAdviceKind)range.Hotspot, range.HotspotPrefix.Memory),
            },
        };
}
