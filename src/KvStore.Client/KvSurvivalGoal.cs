namespace KvStore.Client;

/// <summary>The failure after which a keyspace must remain available.</summary>
public enum KvSurvivalGoal
{
    /// <summary>The voters are spread over regions and zones as far as the nodes allow, without a guarantee.</summary>
    None,
    /// <summary>The loss of any zone leaves a quorum. All voters are in the leader region, if there is one.</summary>
    Zone,
    /// <summary>The loss of any region leaves a quorum, so every write waits for a second region.</summary>
    Region,
}
