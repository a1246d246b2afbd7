namespace KvStore.Jepsen.Limits;

/// <summary>
/// A limit of docs/reference/limits.md, or several that one kind of state reaches together. jepsen/limits.txt assigns
/// the limits to these classes.
/// </summary>
internal interface ILimit
{
    /// <summary>Fills the cluster up to the limit, and expects the refusal beyond it. The state stays.</summary>
    Task FillAsync(LimitClients clients);

    /// <summary>Checks that the state has survived a copy, a move and a restart.</summary>
    Task CheckAsync(LimitClients clients) => Task.CompletedTask;
}
