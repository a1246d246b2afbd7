namespace KvStore.Shared.Transfers;

/// <summary>A piece of a bulk transfer that a <see cref="FlightWindow"/> counts as unacknowledged.</summary>
/// <param name="Bytes">The size of the piece.</param>
/// <param name="BytesInFlight">The unacknowledged bytes when it was sent, including its own.</param>
internal readonly record struct Flight(long Bytes, long BytesInFlight)
{
    /// <summary>The piece was sent before, so its acknowledgement may answer the earlier copy.</summary>
    public bool IsRepeated { get; init; }
}
