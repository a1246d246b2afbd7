namespace KvStore.Server.Overload;

/// <summary>The estimated work of a request, in multiples of a small unary call.</summary>
/// <param name="Calls">The work without the request's size, which is also its share of the backlog.</param>
/// <param name="Units">The room that the request takes within the <see cref="ConcurrencyLimit"/>.</param>
internal readonly record struct CallCost(int Calls, int Units)
{
    private const int BytesPerUnit = 16 << 10;

    /// <summary>At least two requests can run at a time, so that the stages of the write path overlap.</summary>
    private const int UnitsMax = ConcurrencyLimit.Min / 2;

    public static CallCost Of(int calls, long bytes) =>
        new(calls, (int)Math.Min(calls + (bytes / BytesPerUnit), UnitsMax));
}
