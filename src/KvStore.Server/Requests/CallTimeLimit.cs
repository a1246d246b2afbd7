using KvStore.Node.Time;
using KvStore.Raft;

namespace KvStore.Server.Requests;

/// <summary>Computes the time limit of a call from its deadline. The default is 10 seconds.</summary>
internal static class CallTimeLimit
{
    public static readonly TimeSpan Default = TimeSpan.FromSeconds(10);

    /// <summary>The longest time that a timer of .NET accepts, which is about 49 days.</summary>
    public static readonly TimeSpan Max = TimeSpan.FromMilliseconds(uint.MaxValue - 1);

    /// <summary>Returns the time limit of a session batch, which carries its own timeout.</summary>
    /// <param name="milliseconds">The batch's timeout, or 0 for the default.</param>
    public static TimeSpan Of(ulong milliseconds) =>
        milliseconds == 0 ? Default : TimeSpan.FromMilliseconds(Math.Min(milliseconds, Max.TotalMilliseconds));

    public static TimeSpan Left(RequestContext context)
    {
        if (context.Deadline == DateTime.MaxValue) return context.DefaultLimit;
        var left = context.Deadline - Ambient.UtcNow;
        return left < TimeSpan.Zero ? TimeSpan.Zero : left < Max ? left : Max;
    }

    public static MonotonicTime Deadline(RequestContext context, ITimeSource time) => time.Now + Left(context);
}
