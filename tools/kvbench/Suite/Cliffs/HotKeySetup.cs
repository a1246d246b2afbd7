using KvStore.Client;

namespace KvStore.Bench.Suite.Cliffs;

/// <summary>The clients and parameters of one measurement on hot keys.</summary>
/// <param name="Clients">One client that all callers share, or one client per caller.</param>
/// <param name="Name">
/// A unique name from which the keys are derived, so that each measurement starts on keys without history.
/// </param>
/// <param name="Cancellation">Cancels calls that hang.</param>
internal sealed record HotKeySetup(KvClient[] Clients, int Callers, KvRunOptions? RunOptions, string Name,
    double Seconds, CancellationToken Cancellation)
{
    /// <summary>The prefix of the second counter. Its first letter selects the group in a new cluster.</summary>
    public string SecondPrefix { get; init; } = "b+";

    /// <summary>
    /// Creates one object, such as a work queue, per client. Returns a function that maps a caller's number to the
    /// object of that caller's client.
    /// </summary>
    public Func<int, T> PerClient<T>(Func<KvClient, T> create)
    {
        var handles = Clients.Select(create).ToArray();
        return caller => handles[caller % handles.Length];
    }
}
