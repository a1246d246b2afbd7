using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Sessions;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine;

/// <summary>
/// Generates a seeded random log over a few keys and sessions. It includes every kind of command, retries,
/// acknowledgements, expiry, eviction, compaction and other entry kinds.
/// </summary>
internal sealed class RandomEntries(int seed)
{
    private readonly Random _random = new(seed);
    private ulong _time;
    private ulong _sequence = 1;
    private ulong _revisions;

    public Entry Next(LogIndex index)
    {
        if (_random.Next(25) == 0)
            return new Entry(new Term(1), index,
                _random.Next(2) == 0 ? EntryKind.TermStart : EntryKind.ConfigurationChange, default);
        _time += (ulong)_random.Next(50);
        var payload = new EntryPayload { GroupTimeUs = _time };
        for (var i = _random.Next(4); i > 0; i--) payload.Ranges.Add(Batch(index));
        if (_random.Next(6) == 0) payload.GroupCommands.Add(GroupCommand());
        return new Entry(new Term(1), index, EntryKind.Normal, payload.ToByteArray());
    }

    private RangeCommands Batch(LogIndex index)
    {
        var commands = Enumerable.Range(0, _random.Next(1, 5)).Select(_ => Command()).ToArray();
        _revisions += (ulong)commands.Length;
        var batch = _random.Next(5) == 0
            ? GroupHarness.Batch(commands)
            : GroupHarness.Batch(new SessionId(new GroupId(1), (ulong)_random.NextInt64(1, (long)index.Value + 1)),
                _sequence > 12 ? _sequence - 12 : 0, commands);
        foreach (var command in commands)
            command.Sequence = batch.SessionIndex == 0 ? 0 : (ulong)Math.Max(0, (long)_sequence++ - _random.Next(8));
        batch.Route.RangeId = RangeNumber + (ulong)_random.Next(2);
        if (_random.Next(15) == 0) batch.Route.Epoch++;
        return batch;
    }

    private Command Command()
    {
        var key = "abcdefghmnop"[_random.Next(12)] + (_random.Next(3) == 0 ? "x" : "");
        var value = _random.Next(3) == 0 ? "text" : _random.Next(4).ToString();
        return _random.Next(6) switch
        {
            0 => Delete(key),
            1 => Increment(key, _random.Next(-3, 4)),
            2 => Swap(key, _random.Next(2) == 0 ? null : value, _random.Next(3) == 0 ? null : value + "1"),
            3 => Swap(key, null, value, modRevision: (ulong)_random.NextInt64((long)_revisions + 1)),
            _ => Put(key, value),
        };
    }

    private GroupCommand GroupCommand() => _random.Next(6) switch
    {
        0 => CreateRange(),
        1 => CreateRange(RangeNumber + 1, "m", ""),
        2 => new GroupCommand
        {
            CompactRange = new CompactRange
            {
                RangeId = RangeNumber, Epoch = Epoch, Revision = (ulong)_random.NextInt64((long)_revisions / 3 + 1),
            },
        },
        3 => new GroupCommand { CompareHash = new CompareHash() },
        _ => new GroupCommand
        {
            OpenSession = new OpenSession { TimeToLiveUs = (ulong)_random.Next(100, 3000), TableBytesMax = 4000 },
        },
    };
}
