using System.Security.Cryptography;

#pragma warning disable RS0030 // This class is the replacement that the banned symbols name.

namespace KvStore.Shared.Clocks;

/// <summary>
/// The clock and the source of randomness of the layers above the node (docs/internals/decisions/time.md). They are
/// the system's, unless a simulator has stored its own in <see cref="AppContext"/> before their first use. Several
/// assemblies compile a copy of this class, and all copies read the same entries.
/// </summary>
internal static class Ambient
{
    public static readonly TimeProvider Time =
        AppContext.GetData("KvStore.Ambient.Time") as TimeProvider ?? TimeProvider.System;

    /// <summary>Predictable, so secrets must use <see cref="RandomNumberGenerator"/> instead.</summary>
    public static readonly Random Random = AppContext.GetData("KvStore.Ambient.Random") as Random ?? Random.Shared;

    private static readonly Action<string>? Reached = AppContext.GetData("KvStore.Ambient.Sometimes") as Action<string>;

    /// <summary>The wall clock as a <see cref="DateTime"/>, which is the type of gRPC deadlines.</summary>
    public static DateTime UtcNow => Time.GetUtcNow().UtcDateTime;

    public static Task Delay(TimeSpan delay, CancellationToken cancellationToken = default) =>
        Task.Delay(delay, Time, cancellationToken);

    /// <summary>
    /// Marks a branch of retry or recovery that the stack simulation must reach (tests/scripts/stack.sh). Outside a
    /// simulation, it does nothing. The name must be a literal, because that script searches the sources for it.
    /// </summary>
    public static void Sometimes(string name) => Reached?.Invoke(name);

    /// <summary>Returns 64 random bits, which are cryptographically secure outside a simulation.</summary>
    public static ulong NewId()
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        if (Random == Random.Shared) RandomNumberGenerator.Fill(bytes);
        else Random.NextBytes(bytes);
        return BitConverter.ToUInt64(bytes);
    }

    public static Guid NewGuid()
    {
        if (Random == Random.Shared) return Guid.NewGuid();
        Span<byte> bytes = stackalloc byte[16];
        Random.NextBytes(bytes);
        return new Guid(bytes);
    }

    /// <summary>
    /// Cancels the source after a delay. A linked source cannot be given a time provider, so it needs this method.
    /// Call it at most once per source, because a second call does not replace a simulated timer.
    /// </summary>
    public static void ExpireAfter(this CancellationTokenSource source, TimeSpan delay)
    {
        if (Time == TimeProvider.System) source.CancelAfter(delay);
        else _ = Time.CreateTimer(CancelUnlessDisposed, source, delay, Timeout.InfiniteTimeSpan);
    }

    private static void CancelUnlessDisposed(object? source)
    {
        try
        {
            ((CancellationTokenSource)source!).Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The work finished within its time limit.
        }
    }
}
