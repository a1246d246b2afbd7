using KvStore.Protocol.V1;

namespace KvStore.Protocol;

/// <summary>
/// Decides what a refusal proves about the lost attempts of the same write. The SDK and a node that forwards a write
/// share this rule. The SDKs for Python and TypeScript repeat it, and all are tested with tests/clients/refusals.json.
/// </summary>
internal static class RefusalProof
{
    /// <summary>
    /// Whether no attempt with the same write id was applied. That holds for the refusals that the state machine gives
    /// after it has consulted the client session, where it would have found the result of such an attempt.
    /// </summary>
    public static bool ProvesNotApplied(ErrorCode code, ErrorReason reason) => reason switch
    {
        // These checks can precede the session, and their result can change between two attempts.
        ErrorReason.Standby or ErrorReason.ClusterVersionTooLow or ErrorReason.Migrating => false,
        ErrorReason.ResultDiscarded => false,
        ErrorReason.IdempotencyKeyReused => true,
        // NotColocated and NotFound precede the session too: a prefix can be spread, and a keyspace can be dropped.
        _ => code is ErrorCode.FailedPrecondition or ErrorCode.Fenced or ErrorCode.LockNotFound
            or ErrorCode.LeaseNotFound or ErrorCode.QuotaExceeded,
    };
}
