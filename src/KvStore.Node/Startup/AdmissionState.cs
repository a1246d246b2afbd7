namespace KvStore.Node.Startup;

/// <summary>How a data directory obtained its node identity, or what it still waits for.</summary>
public enum AdmissionState
{
    /// <summary>The directory was created for an initial member, from the list in its configuration.</summary>
    InitialMember,

    /// <summary>
    /// The directory has its own random id (its incarnation), but no cluster has assigned it a node id yet.
    /// </summary>
    Unassigned,

    /// <summary>The directory has the id of a lost node and waits for <c>kvctl node replace</c>.</summary>
    AwaitingReplacement,

    /// <summary>A running cluster admitted the directory, as a new node or as the replacement of a lost one.</summary>
    Admitted,
}
