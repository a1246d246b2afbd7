namespace KvStore.StateMachine.Sessions;

/// <summary>
/// Counts the bytes of a group's named sessions, in total and per user. These sessions cannot be evicted, so the last
/// quarter of their space is reserved for users who occupy less than a sixteenth of it. One user therefore cannot block
/// the idempotency keys of all others. These fractions must never change, because all replicas must agree.
/// </summary>
internal sealed class NamedSessionSpace
{
    private readonly Dictionary<uint, long> _bytesOfUser = [];

    public long Bytes { get; private set; }

    /// <param name="user">The user's id, or 0 in a cluster without users, which reserves nothing.</param>
    /// <param name="bytesMax">The size of the space.</param>
    public bool HasRoomFor(uint user, long bytesMax) => Bytes < bytesMax
        && (user == 0 || Bytes < bytesMax - bytesMax / 4 || _bytesOfUser.GetValueOrDefault(user) < bytesMax / 16);

    public void Add(uint user, long bytes)
    {
        Bytes += bytes;
        if ((_bytesOfUser[user] = _bytesOfUser.GetValueOrDefault(user) + bytes) == 0) _bytesOfUser.Remove(user);
    }
}
