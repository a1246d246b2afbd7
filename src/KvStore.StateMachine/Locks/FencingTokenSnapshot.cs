using System.Collections.Immutable;

namespace KvStore.StateMachine.Locks;

/// <summary>
/// An immutable snapshot of the fencing tokens that a group has admitted or removed. Before a request is proposed, the
/// snapshot shows whether apply will be able to check the request's token.
/// </summary>
internal sealed class FencingTokenSnapshot
{
    public static readonly FencingTokenSnapshot Empty = new(
        ImmutableDictionary.Create<string, ulong>(StringComparer.Ordinal),
        ImmutableDictionary.Create<string, ulong>(StringComparer.Ordinal));

    private readonly ImmutableDictionary<string, ulong> _admitted;
    private readonly ImmutableDictionary<string, ulong> _removed;

    private FencingTokenSnapshot(ImmutableDictionary<string, ulong> admitted, ImmutableDictionary<string,
        ulong> removed) =>
        (_admitted, _removed) = (admitted, removed);

    /// <summary>Whether the group can accept or reject the token without asking the group that owns the lock.</summary>
    public bool CanDecide(string name, ulong token) =>
        (_admitted.TryGetValue(name, out var accepted) && accepted >= token)
            || (_removed.TryGetValue(name, out var gone) && gone >= token);

    public FencingTokenSnapshot WithAdmitted(string name, ulong token) => new(_admitted.SetItem(name, token), _removed);
    public FencingTokenSnapshot WithoutAdmitted(string name) => new(_admitted.Remove(name), _removed);
    public FencingTokenSnapshot WithRemoved(string name, ulong token) => new(_admitted, _removed.SetItem(name, token));
    public FencingTokenSnapshot WithoutRemoved(string name) => new(_admitted, _removed.Remove(name));
}
