using KvStore.Client.Internal.Operations;

namespace KvStore.Client.Internal.Sessions;

/// <summary>
/// The client's current session in each group, and the writes that are waiting for a session to be opened. Thread-safe.
/// </summary>
internal sealed class SessionDirectory
{
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, GroupSessionState> _places = [];

    /// <summary>
    /// Assigns the group's session to a write. If there is no session yet, queues the write and takes ownership of it.
    /// </summary>
    public SessionLookup Assign(Operation operation, ulong group)
    {
        lock (_gate)
        {
            var place = PlaceOf(group);
            if (place.Session is { } session)
            {
                operation.Session = session;
                return SessionLookup.Assigned;
            }
            place.Waiting.Add(operation);
            if (place.Opening) return SessionLookup.Waits;
            place.Opening = true;
            return SessionLookup.CallerMustOpen;
        }
    }

    /// <summary>
    /// Records the result of opening a session after <see cref="SessionLookup.CallerMustOpen"/>. Returns the waiting
    /// writes, which the caller now owns.
    /// </summary>
    public List<Operation> Opened(ulong group, ClientSession? session)
    {
        lock (_gate)
        {
            var place = PlaceOf(group);
            place.Opening = false;
            place.Session = session;
            var waited = place.Waiting;
            place.Waiting = [];
            return waited;
        }
    }

    /// <summary>Stops assigning the session to new writes.</summary>
    /// <returns>Whether it was still the group's current session.</returns>
    public bool Forget(ClientSession session)
    {
        lock (_gate)
        {
            var place = PlaceOf(session.Home);
            if (!ReferenceEquals(place.Session, session)) return false;
            place.Session = null;
            return true;
        }
    }

    /// <summary>
    /// Removes the waiting writes that have expired or were cancelled. The caller takes ownership of them.
    /// </summary>
    /// <returns>Whether any write is still waiting, or a session is being opened.</returns>
    public bool TakeExpired(long now, List<Operation> expired)
    {
        var waits = false;
        lock (_gate)
        {
            foreach (var place in _places.Values)
            {
                WaitingList.TakeExpired(place.Waiting, now, expired);
                waits |= place.Waiting.Count > 0 || place.Opening;
            }
        }
        return waits;
    }

    private GroupSessionState PlaceOf(ulong group)
    {
        if (!_places.TryGetValue(group, out var place)) _places.Add(group, place = new GroupSessionState());
        return place;
    }

    private sealed class GroupSessionState
    {
        public ClientSession? Session;
        public bool Opening;
        public List<Operation> Waiting = [];
    }
}

internal enum SessionLookup
{
    /// <summary>A session was assigned to the write.</summary>
    Assigned,
    /// <summary>The write was queued, and a session is already being opened.</summary>
    Waits,
    /// <summary>
    /// The write was queued. The caller must open a session and report the result to
    /// <see cref="SessionDirectory.Opened"/>.
    /// </summary>
    CallerMustOpen,
}
