using KvStore.Client;

namespace KvStore.Orleans.Internal.Membership;

/// <summary>The stored form of a silo's membership entry. The property names are part of the format.</summary>
internal sealed record SiloRow(string Address, SiloStatus Status, int ProxyPort, string HostName, string SiloName,
    string? RoleName, int UpdateZone, int FaultZone, DateTime StartTime, DateTime AliveTime, SiloRow.Vote[] Votes)
{
    public static KvBytes Write(MembershipEntry silo) => StoredJson.Write(new SiloRow(
        silo.SiloAddress.ToParsableString(), silo.Status, silo.ProxyPort, silo.HostName, silo.SiloName, silo.RoleName,
        silo.UpdateZone, silo.FaultZone, silo.StartTime, silo.IAmAliveTime,
        [.. (silo.SuspectTimes ?? []).Select(vote => new Vote(vote.Item1.ToParsableString(), vote.Item2))]));

    /// <param name="entry">The row.</param>
    /// <param name="heartbeat">The silo's latest heartbeat, which may be later than the one in the row.</param>
    public static MembershipEntry Read(KvEntry entry, KvEntry? heartbeat)
    {
        var row = StoredJson.Read<SiloRow>(entry);
        var alive = heartbeat is { } beat ? StoredJson.Read<DateTime>(beat) : row.AliveTime;
        return new MembershipEntry
        {
            SiloAddress = SiloAddress.FromParsableString(row.Address),
            Status = row.Status,
            ProxyPort = row.ProxyPort,
            HostName = row.HostName,
            SiloName = row.SiloName,
            RoleName = row.RoleName,
            UpdateZone = row.UpdateZone,
            FaultZone = row.FaultZone,
            StartTime = row.StartTime,
            IAmAliveTime = alive > row.AliveTime ? alive : row.AliveTime,
            SuspectTimes =
                [.. row.Votes.Select(vote => Tuple.Create(SiloAddress.FromParsableString(vote.By), vote.At))],
        };
    }

    /// <summary>Another silo's vote to declare this silo dead.</summary>
    internal sealed record Vote(string By, DateTime At);
}
