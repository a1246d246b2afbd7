using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using KvStore.Client;

namespace KvStore.Cli.Output;

/// <summary>Prints the events of a watch, one per line.</summary>
internal static class WatchPrinter
{
    private static readonly JsonWriterOptions Options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>
    /// Prints the revision, event kind, key, value and optionally the previous value, separated by tabs.
    /// With <paramref name="namesCause"/>, the cause of a deletion replaces the kind.
    /// </summary>
    public static void Text(KvWatchEvent happened, KeyEncoding keys, KvWatchPrevious previous, Stream output,
        TerminalText shown = default, bool namesCause = false)
    {
        var kind = (namesCause ? Cause(happened.Cause) : null) ?? Kind(happened);
        output.Write(Encoding.UTF8.GetBytes($"{happened.Revision}\t{kind}\t"));
        output.Write(shown.Field(keys.Write(happened.Entry.Key).Span));
        output.WriteByte((byte)'\t');
        output.Write(shown.Field(happened.Entry.Value.Span));
        if (previous == KvWatchPrevious.Include)
        {
            output.WriteByte((byte)'\t');
            if (happened.Previous is { } before) output.Write(shown.Field(before.Value.Span));
        }
        output.WriteByte((byte)'\n');
    }

    /// <summary>
    /// Prints one JSON object followed by a newline. Bytes that are not valid UTF-8 are written as base64, in a field
    /// with the suffix `_base64`.
    /// </summary>
    public static void Json(KvWatchEvent happened, KeyEncoding keys, ulong range, KvResumeToken? token, Stream output)
    {
        using (var json = new Utf8JsonWriter(output, Options))
        {
            json.WriteStartObject();
            json.WriteNumber("range", range);
            json.WriteNumber("revision", happened.Revision);
            json.WriteString("event", Kind(happened));
            if (Cause(happened.Cause) is { } cause) json.WriteString("cause", cause);
            JsonPrinter.WriteBytes(json, "key", keys.Write(happened.Entry.Key).Span);
            if (happened.Kind == KvWatchEventKind.Put)
            {
                JsonPrinter.WriteBytes(json, "value", happened.Entry.Value.Span);
                json.WriteNumber("create_revision", happened.Entry.CreateRevision);
                json.WriteNumber("version", happened.Entry.Version);
                JsonPrinter.WriteFields(json, ExpiryCells.Columns, ExpiryCells.Of(happened.Entry));
            }
            if (happened.Previous is { } before)
            {
                JsonPrinter.WriteBytes(json, "previous_value", before.Value.Span);
                json.WriteNumber("previous_mod_revision", before.ModRevision);
            }
            if (token is not null) json.WriteString("resume", token.ToString());
            json.WriteEndObject();
        }
        output.WriteByte((byte)'\n');
    }

    private static string Kind(KvWatchEvent happened) => happened.Kind == KvWatchEventKind.Put ? "put" : "delete";

    internal static string? Cause(KvDeletionCause cause) => cause switch
    {
        KvDeletionCause.Expired => "expired",
        KvDeletionCause.LeaseEnded => "lease_ended",
        _ => null,
    };
}
