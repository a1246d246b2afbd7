namespace KvStore.Node.Replicas;

/// <summary>The deletion budget that an admitted batch reserves until it is applied or fails.</summary>
internal sealed record DeletionReservation(DeletionAdmission Owner, long Keys);
