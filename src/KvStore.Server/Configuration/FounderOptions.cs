using KvStore.StateMachine.Placement;

namespace KvStore.Server.Configuration;

/// <summary>One initial member of a cluster, as listed in the configuration of every initial member.</summary>
public sealed record FounderOptions
{
    /// <summary>The member's node id, which must be at least 1 and unique in the list.</summary>
    [Setting("The node id of an initial member. N is the index in the list, starting at 0. All initial members need "
        + "the same list. Without a list, this node bootstraps a single-node cluster.", DefaultText = "")]
    public ulong NodeId { get; init; }

    /// <summary>The member's <see cref="KvStoreServerOptions.ClientAddress"/>.</summary>
    [Setting("The `ClientAddress` of the initial member.")]
    public string ClientAddress { get; init; } = "";

    /// <summary>The member's <see cref="KvStoreServerOptions.PeerAddress"/>.</summary>
    [Setting("The `PeerAddress` of the initial member.")]
    public string PeerAddress { get; init; } = "";

    /// <summary>The member's failure zone, or an empty string for none.</summary>
    [Setting("The failure zone of the initial member. The replicas of each group are spread across zones.")]
    public string Zone { get; init; } = "";

    /// <summary>The member's region, or an empty string for none.</summary>
    [Setting("The region of the initial member.", AllowedText = RegionNames.Allowed)]
    public string Region { get; init; } = "";
}
