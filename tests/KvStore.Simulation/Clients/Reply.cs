using KvStore.Node;

namespace KvStore.Simulation.Clients;

/// <summary>A node's response, an error, or a timeout.</summary>
internal readonly record struct Reply<T>(T? Answer, NodeError? Error, bool IsLost)
{
    public static Reply<T> Of(T answer) => new(answer, null, false);
    public static Reply<T> Refused(NodeError error) => new(default, error, false);
    public static Reply<T> Lost => new(default, null, true);
    public bool IsAnswered => Error is null && !IsLost;
}
