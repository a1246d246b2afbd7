namespace KvStore.Server.Membership;

/// <summary>The cluster's decision about a node that asks to join.</summary>
internal enum AdmissionOutcome
{
    /// <summary>The cluster has admitted the node.</summary>
    Admitted,

    /// <summary>The node has the id of a lost node, and an operator must run <c>kvctl node replace</c>.</summary>
    AwaitingOperator,

    /// <summary>The cluster's current state rules the node out, for example because its id is in use.</summary>
    Refused,

    /// <summary>The request is invalid, so a retry cannot succeed.</summary>
    Invalid,

    /// <summary>The endpoint does not implement joining.</summary>
    Unsupported,

    /// <summary>There was no decision, for example because the endpoint is down or knows no leader.</summary>
    Undecided,
}
