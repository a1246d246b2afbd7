namespace KvStore.Client.Internal.Operations;

internal static class WaitingList
{
    /// <summary>
    /// Moves to another list the operations that have expired, and those whose result is already being set, for example
    /// by a cancellation. The remaining operations keep their order.
    /// </summary>
    public static void TakeExpired(List<Operation> waiting, long now, List<Operation> expired)
    {
        var kept = 0;
        for (var i = 0; i < waiting.Count; i++)
        {
            var operation = waiting[i];
            if (operation.Deadline <= now || operation.IsClaimed) expired.Add(operation);
            else waiting[kept++] = operation;
        }
        waiting.RemoveRange(kept, waiting.Count - kept);
    }
}
