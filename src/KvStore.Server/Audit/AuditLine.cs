using System.Buffers;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using KvStore.Node;
using KvStore.Server.Access;

namespace KvStore.Server.Audit;

/// <summary>
/// One authorization decision as a line of JSON. It is built from the access request, so it cannot contain stored
/// values.
/// </summary>
/// <param name="Caller">The identity of the caller.</param>
/// <param name="Request">The access that the caller requested.</param>
/// <param name="Keys">The keys of the request that the line lists.</param>
/// <param name="Refusal">The reason for the denial, or null if the request was allowed.</param>
internal readonly record struct AuditLine(Caller Caller, AccessRequest Request, List<KeyAccess> Keys,
    NodeError? Refusal)
{
    /// <summary>
    /// Longer fields are truncated. No valid key is longer, but requests are audited before they are validated.
    /// </summary>
    private const int FieldBytesMax = 4096;

    public ReadOnlySpan<byte> ToJson(DateTimeOffset time, ulong node)
    {
        var line = new ArrayBufferWriter<byte>(512);
        using (var json = new Utf8JsonWriter(line))
        {
            json.WriteStartObject();
            json.WriteString("time", time.UtcDateTime);
            json.WriteNumber("node", node);
            json.WriteString("user", Caller.Name);
            json.WriteString("by", Proof);
            json.WriteString("from", Caller.Address);
            json.WriteString("call", Request.Method);
            if (Request.Subject.Length > 0) Write(json, "subject", Encoding.UTF8.GetBytes(Request.Subject));
            if (Keys.Count > 0) WriteKeys(json);
            json.WriteBoolean("allowed", Refusal is null);
            if (Refusal is not null) json.WriteString("reason", Refusal.Message);
            json.WriteEndObject();
        }

        line.Write("\n"u8);
        return line.WrittenSpan;
    }

    private string Proof => Caller.Kind switch
    {
        CallerKind.Certificate => "certificate",
        CallerKind.Token => "password",
        CallerKind.External => "token",
        CallerKind.Node => "node",
        CallerKind.EtcdUser => "etcd",
        _ => "nothing",
    };

    private void WriteKeys(Utf8JsonWriter json)
    {
        json.WriteStartArray("keys");
        foreach (var key in Keys)
        {
            json.WriteStartObject();
            json.WriteString("operation", key.Operation);
            Write(json, "keyspace", Encoding.UTF8.GetBytes(key.Keyspace));
            Write(json, "key", key.Key.Span);
            if (key.End is { } end) Write(json, "end", end.Span);
            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    private static void Write(Utf8JsonWriter json, string name, ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > FieldBytesMax)
        {
            json.WriteNumber($"{name}_bytes", bytes.Length);
            bytes = bytes[..FieldBytesMax];
        }

        if (Utf8.IsValid(bytes)) json.WriteString(name, bytes);
        else json.WriteBase64String($"{name}_base64", bytes);
    }
}
