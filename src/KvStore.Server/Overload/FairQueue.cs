using System.Numerics;
using System.Runtime.InteropServices;
using KvStore.Node.Measures;
using KvStore.Raft;

namespace KvStore.Server.Overload;

/// <summary>The calls that wait for admission, in the order of self-clocked fair queueing. Not thread-safe.</summary>
/// <remarks>
/// Each lane is served in order of arrival, and all lanes get equal shares of the capacity. A lane belongs to a user
/// and an address, so more connections gain a client nothing. Clients can share both, for example behind a proxy, so
/// lanes also differ by the order of magnitude of a connection's backlog: its waiting and recently refused work.
/// </remarks>
internal sealed class FairQueue
{
    private static readonly TimeSpan RefusalHalfLife = TimeSpan.FromSeconds(1);

    /// <summary>Exactly these lanes are in <see cref="_turns"/>. A lane stays until its turn, even if empty.</summary>
    private readonly Dictionary<LaneId, Queue<WaitingCall>> _lanes = [];

    /// <summary>Orders the lanes by the virtual time at which their first call would finish.</summary>
    private readonly PriorityQueue<LaneId, long> _turns = new();

    // The units by connection. No value is 0.
    private readonly Dictionary<string, long> _waiting = [], _refused = [];
    private MonotonicTime _halvedAt;
    private long _virtualTime;

    /// <summary>The sum of the waiting requests' <see cref="CallCost.Calls"/>.</summary>
    public long Calls { get; private set; }

    public bool IsEmpty => Calls == 0;

    public bool RemembersRefusals => _refused.Count > 0;

    /// <summary>
    /// Returns the delay of the lane that the call would join: the wait of its first call, or the time to serve all its
    /// calls if that is longer. The first alone would notice a flood only after the lane has filled.
    /// </summary>
    public TimeSpan DelayAhead(WaitingCall call, TimeSpan timePerUnit, MonotonicTime now)
    {
        if (!_lanes.TryGetValue(LaneOf(call), out var lane) || !lane.TryPeek(out var first)) return TimeSpan.Zero;

        var waited = now - first.Arrival;
        var expected = timePerUnit * ((double)lane.Count * first.Cost.Units);
        return waited > expected ? waited : expected;
    }

    public void Enqueue(WaitingCall call)
    {
        var id = LaneOf(call);
        if (!_lanes.TryGetValue(id, out var lane))
        {
            _lanes[id] = lane = [];
            _turns.Enqueue(id, _virtualTime + call.Charge);
        }

        lane.Enqueue(call);
        Calls += call.Cost.Calls;
        Add(_waiting, call.Connection, call.Cost.Units);
    }

    /// <summary>Removes the call whose turn has come. Returns null if no call waits.</summary>
    public WaitingCall? Dequeue()
    {
        while (_turns.TryDequeue(out var id, out var finish))
        {
            var lane = _lanes[id];
            var hasCall = lane.TryDequeue(out var call);
            if (lane.TryPeek(out var next)) _turns.Enqueue(id, finish + next.Charge);
            else _lanes.Remove(id);
            if (!hasCall) continue;

            _virtualTime = finish;
            Uncount(call!);
            return call;
        }
        return null;
    }

    /// <summary>Offers each call to the function, and removes those for which it returns true.</summary>
    public void RemoveAll(Func<WaitingCall, bool> takes)
    {
        foreach (var lane in _lanes.Values)
        {
            for (var left = lane.Count; left > 0; left--)
            {
                var call = lane.Dequeue();
                if (takes(call)) Uncount(call);
                else lane.Enqueue(call);
            }
        }
    }

    /// <summary>Keeps a call in its connection's backlog. A greedy client would otherwise soon look modest.</summary>
    public void RememberRefusal(WaitingCall call) => Add(_refused, call.Connection, call.Cost.Units);

    public void FadeRefusals(MonotonicTime now)
    {
        if (now - _halvedAt < RefusalHalfLife) return;
        _halvedAt = now;
        foreach (var (connection, units) in _refused.ToArray()) Add(_refused, connection, (units / 2) - units);
    }

    private static void Add(Dictionary<string, long> unitsByConnection, string connection, long units)
    {
        ref var total = ref CollectionsMarshal.GetValueRefOrAddDefault(unitsByConnection, connection, out _);
        total += units;
        if (total == 0) unitsByConnection.Remove(connection);
    }

    private LaneId LaneOf(WaitingCall call)
    {
        var earlier = _waiting.GetValueOrDefault(call.Connection) + _refused.GetValueOrDefault(call.Connection);
        return new LaneId(call.Origin, BitOperations.Log2((ulong)(earlier + call.Charge)));
    }

    private void Uncount(WaitingCall call)
    {
        Calls -= call.Cost.Calls;
        Add(_waiting, call.Connection, -call.Cost.Units);
    }

    private readonly record struct LaneId(CallOrigin Origin, int BacklogMagnitude);
}
