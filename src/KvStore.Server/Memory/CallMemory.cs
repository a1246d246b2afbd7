using KvStore.Server.Requests;

namespace KvStore.Server.Memory;

/// <summary>Connects one call of the client port to the <see cref="MemoryBudget"/>. Thread-safe.</summary>
internal sealed class CallMemory
{
    /// <summary>
    /// The number of copies of a message that are in memory at once. A request exists as received bytes, as a parsed
    /// message and as a command. A response exists as a message and in the web server's buffer. The JSON gateway needs
    /// more, because it also encodes the response with base64, into a buffer that grows by doubling.
    /// </summary>
    public const int RequestCopies = 3, GrpcResponseCopies = 2, JsonResponseCopies = 5;
    private const int Used = 1, Completed = 2;

    private readonly IncomingRequest? _request;
    private int _state;

    public CallMemory(MemoryBudget? budget, IncomingRequest? request, bool isGrpc = true)
    {
        (Budget, _request, ConnectionId) = (budget, request, request?.ConnectionId);
        Response = new Reservation(this, isGrpc ? GrpcResponseCopies : JsonResponseCopies);
    }

    /// <summary>The instance for calls from within the process, whose memory is not counted.</summary>
    public static CallMemory None { get; } = new(budget: null, request: null);

    public MemoryBudget? Budget { get; }

    public string? ConnectionId { get; }

    /// <summary>
    /// The reservation for the response, or for the next message of a stream. All handlers that serve the call share
    /// it.
    /// </summary>
    public Reservation Response { get; }

    /// <summary>The reservation for the body of a request that has one message.</summary>
    public Reservation Request => field ??= NewRequest();

    /// <summary>The reservations that hold memory. Guarded by the budget's lock.</summary>
    public List<Reservation> Held => field ??= [];

    /// <summary>The permit of a joined response that has yet to be formatted as JSON, or null.</summary>
    public ReadLimiter.Permit? ListPermit { get; set; }

    /// <summary>Lets smaller calls run before a large message is parsed or serialized.</summary>
    public ValueTask WaitForTurnAsync(long messageBytes, CancellationToken cancellationToken) =>
        messageBytes > LargeReads.SmallBytesMax && Budget is not null
            ? Budget.Reads.Messages.WaitForTurnAsync(messageBytes, cancellationToken) : default;

    public Reservation NewRequest() => new(this, RequestCopies) { IsRequest = true };

    /// <summary>Returns a further reservation, for a stream that builds several responses at the same time.</summary>
    public Reservation NewResponse() => new(this, Response.Copies);

    /// <summary>
    /// Completes when earlier responses no longer exceed the budget. A handler awaits this before it starts work whose
    /// result may be large and cannot wait for memory once it exists.
    /// </summary>
    public Task RepaidAsync(CancellationToken cancellationToken) =>
        Budget is { IsOverdrawn: true } ? Budget.RepaidAsync(cancellationToken) : Task.CompletedTask;

    /// <summary>
    /// Records that the call uses the budget. Returns false if the call has already completed, because a new
    /// reservation would then never be released.
    /// </summary>
    public bool TryUseBudget() => (Interlocked.Or(ref _state, Used) & Completed) == 0;

    /// <summary>
    /// Aborts the request, unless the call has completed. The caller must hold the budget's lock, which keeps the
    /// web server from reusing the HTTP context in the meantime.
    /// </summary>
    public void Abort()
    {
        if (TryUseBudget()) _request!.Abort();
    }

    public void Complete()
    {
        ListPermit?.Dispose();
        if (Interlocked.Or(ref _state, Completed) == Used) Budget!.Release(this);
    }
}
