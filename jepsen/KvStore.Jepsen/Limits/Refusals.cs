using Grpc.Core;
using KvStore.Client;
using KvStore.Protocol.V1;

namespace KvStore.Jepsen.Limits;

/// <summary>Checks that a refusal has the documented code and names its limit.</summary>
internal static class Refusals
{
    public const string Invalid = "InvalidArgument", Exhausted = "ResourceExhausted";
    public const string Precondition = "Precondition";
    private const string Trailer = "kvstore-error-bin";

    /// <summary>etcd's clients recognize this refusal by its exact text, so it cannot name its limit.</summary>
    private const string EtcdTooLarge = "etcdserver: request is too large";

    public static async Task ExpectAsync(string code, string text, Func<Task> call)
    {
        if (await IsAcceptedAsync(code, text, call))
            throw new InvalidOperationException($"A call beyond the limit succeeded; expected {code} with '{text}'.");
    }

    /// <summary>
    /// Runs the call and returns true if it succeeds. Returns false if it is refused with the given code and text, and
    /// rethrows any other error.
    /// </summary>
    public static async Task<bool> IsAcceptedAsync(string code, string text, Func<Task> call)
    {
        try
        {
            await call();
            return true;
        }
        catch (Exception e) when (Has(e, code) && (Has(e, text) || Has(e, EtcdTooLarge)))
        {
            return false;
        }
    }

    /// <summary>
    /// Repeats a call until it is refused, which must happen within <paramref name="callsMax"/> calls.
    /// </summary>
    public static Task ExhaustAsync(string text, int callsMax, int callers, Func<int, Task> call) =>
        ExpectAsync(Exhausted, text, () => LimitClients.RepeatAsync(callsMax, callers, call));

    public static bool IsForMemory(Exception error) => Has(error, "memory");

    /// <summary>Throws an error from a stream as if a unary call had returned it.</summary>
    public static void ThrowIfAny(Error? error)
    {
        if (error is not null) throw new RpcException(new Status(StatusCode.Unknown, $"{error.Code}: {error.Message}"));
    }

    private static bool Has(Exception error, string text) => (error switch
    {
        RpcException call when call.Trailers.GetValueBytes(Trailer) is { } details =>
            $"{Error.Parser.ParseFrom(details).Code} {call.Message}",
        RpcException or KvException => $"{error.GetType().Name} {error.Message}",
        _ => "",
    }).Contains(text, StringComparison.Ordinal);
}
