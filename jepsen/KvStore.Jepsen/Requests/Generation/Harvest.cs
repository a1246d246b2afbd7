global using Fields = System.Collections.Generic.Dictionary<string, byte[]>;

namespace KvStore.Jepsen.Requests.Generation;

/// <summary>
/// Keeps the fields of recent successful calls, so that later requests can use their ids, tokens, receipts and cursors
/// together with the names and keys that belong to them. Thread-safe.
/// </summary>
internal sealed class Harvest
{
    /// <summary>The term of the tokens of users. Responses call them "token", like fencing tokens.</summary>
    public const string Bearer = "bearer";

    private const int CallsKept = 6, ValueBytesMax = 8 << 10, NumberLengthMax = 20;

    /// <summary>The calls by family and by a term of their response. An empty string stands for any.</summary>
    private readonly Dictionary<(string Family, string Term), List<Fields>> _calls = [];

    /// <returns>The fields that are kept.</returns>
    public Fields Add(string family, Fields request, Fields response)
    {
        if (response.TryGetValue("token", out var token) && token.Length > NumberLengthMax)
            response = new() { [Bearer] = token };
        // A response can also name other things, such as the lock of a job.
        if (request.ContainsKey("name")) response.Remove("name");
        var call = response.UnionBy(request, field => field.Key).Where(field => field.Value.Length <= ValueBytesMax)
            .ToDictionary();
        lock (_calls)
        {
            foreach (var key in response.Keys.SelectMany(term => new[] { (family, term), ("", term) })
                .Append((family, "")))
            {
                if (!_calls.TryGetValue(key, out var calls)) _calls[key] = calls = [];
                if (calls.Count == CallsKept) calls.RemoveAt(0);
                calls.Add(call);
            }
        }
        return call;
    }

    /// <summary>Returns a call whose response had the term, preferably of the same family, or null.</summary>
    public Fields? Find(string family, string term, Random random)
    {
        var prefersFamily = random.Next(4) > 0;
        lock (_calls)
            return (prefersFamily && _calls.TryGetValue((family, term), out var calls))
                || _calls.TryGetValue(("", term), out calls) ? random.Pick(calls) : null;
    }
}
