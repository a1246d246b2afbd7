using System.Diagnostics;

namespace KvStore.Bench;

/// <summary>
/// Measures the longest stall of this process or the machine. A thread sleeps for one millisecond at a time and records
/// how late it wakes up. Such delays are not caused by a server.
/// </summary>
internal sealed class Standstill : IDisposable
{
    private readonly Thread _thread;
    private volatile bool _over;
    private long _longest;

    public Standstill()
    {
        _thread = new Thread(Watch) { IsBackground = true, Name = "standstill", Priority = ThreadPriority.Highest };
        _thread.Start();
    }

    /// <summary>Returns the longest stall since the previous call.</summary>
    public double TakeMilliseconds() =>
        Math.Round(Interlocked.Exchange(ref _longest, 0) * 1e3 / Stopwatch.Frequency, 1);

    public void Dispose()
    {
        _over = true;
        _thread.Join();
    }

    private void Watch()
    {
        var last = Stopwatch.GetTimestamp();
        while (!_over)
        {
            Thread.Sleep(1);
            var now = Stopwatch.GetTimestamp();
            if (now - last > Volatile.Read(ref _longest)) Volatile.Write(ref _longest, now - last);
            last = now;
        }
    }
}
