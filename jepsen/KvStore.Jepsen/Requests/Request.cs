using System.Text;

namespace KvStore.Jepsen.Requests;

/// <summary>A request of any API, in the form in which it is sent.</summary>
internal sealed record Request(HttpMethod Verb, string Path, byte[]? Body = null, string? ContentType = null)
{
    private const int ShownLengthMax = 3000;

    public List<(string Name, string Value)> Headers { get; init; } = [];

    public bool UsesHttp2 { get; init; } = true;

    /// <summary>Whether the request's stream stays open after the body.</summary>
    public bool StaysOpen { get; init; }

    /// <summary>The time within which the node must answer. By default, it is the longest limit of a node.</summary>
    public TimeSpan Deadline { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>The time after which the caller abandons the call, or null if it waits for the answer.</summary>
    public TimeSpan? Patience { get; init; }

    /// <summary>Whether the body was corrupted after its messages had been encoded.</summary>
    public bool IsCorrupted { get; init; }

    /// <summary>The messages from which a binary body was made.</summary>
    public IReadOnlyList<object> Messages { get; init; } = [];

    public override string ToString() => string.Join("\n    ", new[]
    {
        $"{Verb} {Path} HTTP/{(UsesHttp2 ? "2" : "1.1")}", $"{ContentType} {string.Join(' ', Headers)}",
        Messages.Count > 0 ? string.Join(' ', Messages) : Encoding.UTF8.GetString(Body ?? []),
        $"body in base64: {Convert.ToBase64String(Body ?? [])}",
    }.Select(line => line.Length > ShownLengthMax ? $"{line[..ShownLengthMax]}… ({line.Length} characters)" : line));
}
