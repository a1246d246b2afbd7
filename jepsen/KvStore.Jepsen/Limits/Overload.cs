using System.Diagnostics;
using Grpc.Core;

namespace KvStore.Jepsen.Limits;

/// <summary>Checks a node that receives expensive requests, which it is free to serve or to refuse.</summary>
internal static class Overload
{
    private static readonly TimeSpan RecoveryTimeMax = TimeSpan.FromSeconds(10), Backoff = TimeSpan.FromSeconds(0.2);

    /// <summary>Runs a call that may be refused, but not with an internal error.</summary>
    public static async Task SendAsync(string what, Func<Task> call)
    {
        try
        {
            await call();
        }
        catch (RpcException e)
        {
            // A status with a DebugException is the client's own. It reports that the node has reset a slow transfer.
            if (e.Status is { StatusCode: StatusCode.Internal or StatusCode.Unknown, DebugException: null })
                throw new InvalidOperationException($"{what} caused an internal error: {e.Status.Detail}", e);
        }
    }

    /// <summary>Checks that the requests have not left the node without memory for a small put.</summary>
    public static async Task CheckRecoveryAsync(LimitClients clients, string what)
    {
        var clock = Stopwatch.StartNew();
        while (!await Refusals.IsAcceptedAsync("", "memory",
            () => clients.PutAsync(LimitClients.Key("recovered"), 0)))
        {
            if (clock.Elapsed > RecoveryTimeMax)
                throw new InvalidOperationException(
                    $"The node still refuses a small put {RecoveryTimeMax.TotalSeconds} s after {what}.");
            await Task.Delay(Backoff);
        }
    }
}
