namespace KvStore.Node.Memory;

/// <summary>The room that an admitted batch holds until it is applied or fails.</summary>
internal sealed record DeletionReservation(LargeDeletions Owner, long Keys);
