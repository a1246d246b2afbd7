using KvStore.Raft;

namespace KvStore.StateMachine.Sessions;

/// <summary>
/// The encoding of named sessions, which store the results of requests with an idempotency key
/// (docs/internals/decisions/http-api.md). The id of such a session is a hash of the key, so every node computes the
/// same id. The first write to a range opens the session for that range. None of these constants may change.
/// </summary>
/// <remarks>
/// A sequence number consists of three bit fields, from high to low: the number of the request among those with the
/// same idempotency key, a hash of the request, and the position of the write within the request. Each request reports
/// its own position 0 as the lowest sequence number that it still awaits. A request with a higher number therefore
/// acknowledges the results of the previous request.
/// </remarks>
internal static class NamedSessions
{
    public const ulong TimeToLiveMicroseconds = 300_000_000;
    public const ulong WritesPerRequestMax = 1 << PositionBits;
    /// <summary>The bit of <see cref="SessionId.Group"/> that marks a named session. No group id has it.</summary>
    public const ulong Marker = 1UL << 31;

    private const int PositionBits = 8, FingerprintBits = 32;

    public static SessionId IdOf(uint user, ulong firstHash, ulong secondHash) =>
        SessionId.Of(new GroupId(Marker | (firstHash & (Marker - 1))), Math.Max(1, secondHash), user);

    /// <param name="request">The request's number, from 1 to 2^23 - 1.</param>
    /// <param name="fingerprint">A hash of the request.</param>
    public static ulong FirstSequenceOf(uint request, uint fingerprint) =>
        ((ulong)request << FingerprintBits | fingerprint) << PositionBits;

    /// <summary>Whether two first sequence numbers have the same request number, but different fingerprints.</summary>
    public static bool AreInConflict(ulong one, ulong other) =>
        one != other && (one ^ other) >> (FingerprintBits + PositionBits) == 0;
}
