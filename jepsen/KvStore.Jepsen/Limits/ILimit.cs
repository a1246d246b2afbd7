namespace KvStore.Jepsen.Limits;

/// <summary>
/// Tests a limit of docs/reference/limits.md, or several limits that apply to the same kind of state. jepsen/limits.txt
/// lists the class that tests each limit.
/// </summary>
internal interface ILimit
{
    /// <summary>
    /// Fills the cluster up to the limit, and checks that a call beyond the limit is refused. The created state is left
    /// in the cluster.
    /// </summary>
    Task FillAsync(LimitClients clients);

    /// <summary>Checks that the state has survived the reseeding of replicas, a range move and a restart.</summary>
    Task CheckAsync(LimitClients clients) => Task.CompletedTask;
}
