namespace KvStore.Shared.Transfers;

/// <summary>A piece of a bulk transfer that a <see cref="TransferWindow"/> counts as unacknowledged.</summary>
/// <param name="Bytes">The size of the piece.</param>
/// <param name="BytesInFlight">The number of unacknowledged bytes when the piece was sent, including its own.</param>
internal readonly record struct InFlightPiece(long Bytes, long BytesInFlight)
{
    /// <summary>
    /// Whether the piece is a retransmission, in which case an acknowledgement may refer to the earlier copy.
    /// </summary>
    public bool IsRepeated { get; init; }
}
