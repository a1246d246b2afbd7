using System.Globalization;
using KvStore.Client;

namespace KvStore.Jepsen.Soak;

/// <summary>
/// Alternately writes a new key and increments a counter. At the end, every acknowledged key must have its value. The
/// counter must equal the number of acknowledged increments, plus at most the number of increments with an unknown
/// outcome.
/// </summary>
internal sealed class Writer(int number, KvClient client, AckTracker acks)
{
    private readonly List<string> _acknowledged = [];
    private int _next;
    private long _incremented, _incrementsUnknown;

    public int Acknowledged => _acknowledged.Count;
    public long Unknown { get; private set; }
    public long Refused { get; private set; }

    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            var key = Key(_next++);
            if (await TryAsync(key,
                async () =>
                    await client.PutAsync(key, Value(key),
                        cancellationToken: CancellationToken.None)) == Outcome.Acknowledged)
                _acknowledged.Add(key);
            switch (await TryAsync(Counter,
                async () =>
                    await client.IncrementAsync(Counter, cancellationToken: CancellationToken.None)))
            {
                case Outcome.Acknowledged: _incremented++; break;
                case Outcome.Unknown: _incrementsUnknown++; break;
            }
        }
    }

    /// <summary>Reads the data back and returns the discrepancies. The list is empty if nothing was lost.</summary>
    public async Task<List<string>> VerifyAsync()
    {
        var wrong = new List<string>();
        foreach (var chunk in _acknowledged.Chunk(256))
        {
            var reads = chunk.Select(key => client.GetAsync(key).AsTask()).ToList();
            for (var i = 0; i < chunk.Length; i++)
            {
                var entry = await reads[i];
                if (entry is null) wrong.Add($"{chunk[i]}: acknowledged but missing");
                else if (entry.Value.ValueText != Value(chunk[i]))
                    wrong.Add($"{chunk[i]}: holds '{entry.Value.ValueText}'");
            }
        }

        var counter = await client.GetAsync(Counter) is { } found
            ? long.Parse(found.ValueText, CultureInfo.InvariantCulture) : 0;
        if (counter < _incremented || counter > _incremented + _incrementsUnknown)
            wrong.Add(
                $"{Counter}: is {counter}; acknowledged {_incremented} increments, {_incrementsUnknown} more are unknown");
        return wrong;
    }

    // The first letter spreads the keys over all ranges of the default keyspace.
    private string Key(int i) => $"{(char)('a' + (number + i) % 26)}/soak/{number}/{i}";
    private string Counter => $"{(char)('a' + number % 26)}/counter/{number}";
    private static string Value(string key) => $"value of {key}";

    private enum Outcome { Acknowledged, Refused, Unknown }

    private async Task<Outcome> TryAsync(string key, Func<Task> write)
    {
        try
        {
            await write();
            acks.Acknowledged(key);
            return Outcome.Acknowledged;
        }
        catch (KvException e)
        {
            if (e.OutcomeUnknown)
            {
                Unknown++;
                return Outcome.Unknown;
            }

            Refused++;
            return Outcome.Refused;
        }
    }
}
