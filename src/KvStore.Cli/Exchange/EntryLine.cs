using System.Text.Json;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Leases;

namespace KvStore.Cli.Exchange;

/// <summary>A key and its value in the JSON Lines format of import and export.</summary>
/// <param name="Line">The line number, from 1.</param>
/// <param name="Keyspace">The keyspace, or null if the line names none.</param>
/// <param name="Key">The key.</param>
/// <param name="Value">The value.</param>
/// <param name="Lease">The printed id of the key's lease, or null if it had none.</param>
/// <param name="Version">The key's version, or 0 if the line has none.</param>
internal readonly record struct EntryLine(long Line, string? Keyspace, KvBytes Key, KvBytes Value, string? Lease,
    ulong Version)
{
    /// <summary>The fields that kvctl export, scan, get and watch print.</summary>
    private static readonly KnownFields Fields = new("key", "value", "key_base64", "value_base64", "keyspace", "ttl_ms",
        "expires", "lease", "version", "mod_revision", "create_revision", "range", "revision", "event",
        "previous_value", "previous_value_base64", "previous_mod_revision", "resume");
    private static readonly KnownFields EtcdFields =
        new("key", "value", "lease", "version", "create_revision", "mod_revision");

    /// <summary>Whether the key comes from Consul with flags other than 0.</summary>
    public bool HadFlags { get; init; }

    /// <summary>The key's remaining TTL when it was exported, or null if it had none.</summary>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>The time at which the key expires, or null if the line has none.</summary>
    public DateTimeOffset? Expires { get; init; }

    /// <summary>The index that the line defines instead of a key, or null.</summary>
    public KvIndexDefinition? Index { get; init; }

    /// <exception cref="FormatException">The entry is not valid.</exception>
    public static EntryLine Read(JsonElement json, long line, KeyEncoding keys)
    {
        if (json.ValueKind != JsonValueKind.Object) throw new FormatException("expected a JSON object");
        if (IsEntryOfEtcd(json))
            throw new FormatException("the field 'create_revision' suggests an entry of an etcd dump, whose key and "
                + "value are base64; import the whole dump, or remove the field if they are plain text");
        if (!json.TryGetProperty("key"u8, out _) && !json.TryGetProperty("key_base64"u8, out _))
            return IndexLine.IsIndex(json)
                ? new(line, KeyspaceOf(json), default, default, null, 0) { Index = IndexLine.Read(json, keys) }
                : throw new FormatException("the object has neither key nor key_base64. To store whole objects, "
                    + "specify their key, as in --key 'users/{id}'");
        Fields.Check(json);
        if (json.TryGetProperty("event"u8, out var kind) && Text(kind, "event") != "put")
            throw new FormatException("only the event 'put' can be imported");
        RequireOneForm(json, "key", "key_base64");
        RequireOneForm(json, "value", "value_base64");
        var key = json.TryGetProperty("key", out var written) ? keys.Read(Text(written, "key")) : Base64(json, "key");
        var value = json.TryGetProperty("value", out var text) ? ValueOf(text) : Base64(json, "value");
        var lease = json.TryGetProperty("lease", out var id) ? Text(id, "lease") : null;
        var version = json.TryGetProperty("version", out var number) ? Number(number, "version") : 0;
        return new EntryLine(line, KeyspaceOf(json), key, value, lease, version)
        {
            TimeToLive = json.TryGetProperty("ttl_ms", out var ttl) ? Ttl(Number(ttl, "ttl_ms")) : null,
            Expires = json.TryGetProperty("expires", out var time) ? Deadline(time) : null,
        };
    }

    /// <summary>Reads an entry of an etcd dump, which has all bytes in base64 and omits empty fields.</summary>
    /// <exception cref="FormatException">The entry is not valid.</exception>
    public static EntryLine OfEtcd(JsonElement json, long line)
    {
        EtcdFields.Check(json);
        return new(line, null, Bytes(json, "key"), json.TryGetProperty("value", out _) ? Bytes(json, "value") : default,
            json.TryGetProperty("lease", out var lease) && lease.ToString() is not "0" and var id ? id : null, 0);
    }

    /// <exception cref="FormatException">The value is not a non-negative integer.</exception>
    public static ulong Number(JsonElement json, string name) =>
        json.ValueKind == JsonValueKind.Number && json.TryGetUInt64(out var number)
            ? number : throw new FormatException($"{name} is not a non-negative integer");

    /// <exception cref="FormatException">The value is not a string.</exception>
    public static string Text(JsonElement json, string name) =>
        json.ValueKind == JsonValueKind.String ? json.GetString()! : throw new FormatException(
            $"{name} is not a string");

    /// <exception cref="FormatException">The object lacks the base64 form of the field.</exception>
    public static KvBytes Base64(JsonElement json, string name) =>
        json.TryGetProperty($"{name}_base64", out _)
            ? Bytes(json, $"{name}_base64") : throw new FormatException(
                $"the object has neither {name} nor {name}_base64");

    /// <summary>
    /// Returns whether the entry comes from etcd. kvctl get prints the same fields, but as plain text. If that text is
    /// also valid base64, only the field order differs: kvctl prints the value before create_revision.
    /// </summary>
    private static bool IsEntryOfEtcd(JsonElement json) =>
        json.TryGetProperty("create_revision"u8, out _) && IsBase64(json, "key") && IsBase64(json, "value")
        && json.EnumerateObject().Select(field => field.Name).First(name => name is "value" or "create_revision")
            != "value";

    private static bool IsBase64(JsonElement json, string name) =>
        json.TryGetProperty(name, out var text) && text.ValueKind == JsonValueKind.String
        && text.TryGetBytesFromBase64(out _);

    private static void RequireOneForm(JsonElement json, string text, string base64)
    {
        if (json.TryGetProperty(base64, out _) && json.TryGetProperty(text, out _))
            throw new FormatException($"the object has both {text} and {base64}");
    }

    /// <summary>A string is the value itself. Any other JSON is stored as JSON.</summary>
    private static KvBytes ValueOf(JsonElement json) => json.ValueKind switch
    {
        JsonValueKind.String => (KvBytes)json.GetString()!,
        JsonValueKind.Null => throw new FormatException("value is null; for an empty value, write \"\""),
        _ => (KvBytes)CompactJson.Of(json),
    };

    private static string? KeyspaceOf(JsonElement json) =>
        json.TryGetProperty("keyspace", out var name) ? Text(name, "keyspace") : null;

    /// <summary>A time without an offset is refused, because a guess could be hours off.</summary>
    private static DateTimeOffset Deadline(JsonElement json) =>
        json.ValueKind == JsonValueKind.String && json.TryGetDateTime(out var time)
        && time.Kind != DateTimeKind.Unspecified
            ? json.GetDateTimeOffset()
            : throw new FormatException("expires is not a time such as 2026-12-20T14:05:00Z");

    private static TimeSpan Ttl(ulong milliseconds) =>
        milliseconds > 0 && milliseconds <= KvLeases.TimeToLiveMax.TotalMilliseconds
            ? TimeSpan.FromMilliseconds((long)milliseconds)
            : throw new FormatException("ttl_ms must be from 1 to 9000000000000");

    private static KvBytes Bytes(JsonElement json, string name) =>
        json.TryGetProperty(name, out var text) && text.ValueKind == JsonValueKind.String
            && text.TryGetBytesFromBase64(out var bytes)
            ? bytes : throw new FormatException($"{name} is not base64");
}
