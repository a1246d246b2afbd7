using KvStore.Client;

namespace KvStore.Bench.Suite.Cliffs;

/// <summary>The clients and parameters of one measurement on hot keys.</summary>
/// <param name="Clients">One client that all callers share, or one client per caller.</param>
/// <param name="Name">A name that no other measurement has, so that each one starts without history.</param>
/// <param name="Cancellation">Cancels calls that hang.</param>
internal sealed record HotKeySetup(KvClient[] Clients, int Callers, KvRunOptions? RunOptions, string Name,
    double Seconds, CancellationToken Cancellation)
{
    /// <summary>The prefix of the second counter. Its first letter selects the group in a new cluster.</summary>
    public string SecondPrefix { get; init; } = "b+";

    /// <summary>Creates one handle per client, and returns a function that finds a caller's handle.</summary>
    public Func<int, T> PerClient<T>(Func<KvClient, T> create)
    {
        var handles = Clients.Select(create).ToArray();
        return caller => handles[caller % handles.Length];
    }
}
