using System.Text.Json;
using System.Text.Unicode;
using KvStore.Backup;
using KvStore.Cli.Exchange;
using KvStore.Client;

namespace KvStore.Cli.Output;

/// <summary>
/// Prints the events and checkpoints of a change feed as JSON Lines. Bytes that are not valid UTF-8 are written as
/// base64, in a field with the suffix `_base64`.
/// </summary>
internal sealed class ChangeFeedPrinter : IDisposable
{
    private readonly Stream _output;
    private readonly KeyEncoding _keys;
    private readonly MemoryStream _batch = new();
    private readonly JsonLines _lines;

    public ChangeFeedPrinter(Stream output, KeyEncoding keys)
    {
        _output = output;
        _keys = keys;
        _lines = new JsonLines(_batch);
    }

    /// <summary>Writes a batch with one call, and flushes it.</summary>
    public void Print(KvChangeFeedBatch batch)
    {
        _batch.SetLength(0);
        if (batch.Reset) WriteReset();
        foreach (var change in batch.Events) Write(change);
        if (batch.Checkpoint is { } position) Write(position);

        _batch.WriteTo(_output);
        _output.Flush();
    }

    public void Dispose()
    {
        _lines.Dispose();
        _batch.Dispose();
    }

    private static void WriteBytes(Utf8JsonWriter json, ReadOnlySpan<byte> textName, ReadOnlySpan<byte> base64Name,
        ReadOnlySpan<byte> bytes)
    {
        if (Utf8.IsValid(bytes)) json.WriteString(textName, bytes);
        else json.WriteBase64String(base64Name, bytes);
    }

    private void WriteReset()
    {
        _lines.Begin().WriteString("event"u8, "reset"u8);
        _lines.End();
    }

    private void Write(KvChangeFeedEvent change)
    {
        var json = _lines.Begin();
        json.WriteString("event"u8, change.Kind == KvWatchEventKind.Put ? "put"u8 : "delete"u8);
        if (WatchPrinter.Cause(change.Cause) is { } cause) json.WriteString("cause"u8, cause);
        WriteBytes(json, "key"u8, "key_base64"u8, _keys.Write(change.Key).Span);

        if (change.Kind == KvWatchEventKind.Put)
        {
            WriteBytes(json, "value"u8, "value_base64"u8, change.Value.Span);
            json.WriteNumber("version"u8, change.Version);
            if (change.Expires is { } expires) json.WriteString("expires"u8, expires.UtcDateTime);
            if (!change.Lease.IsNone) json.WriteString("lease"u8, change.Lease.ToString());
        }

        if (change.Time is { } time)
        {
            json.WriteNumber("revision"u8, change.Revision);
            json.WriteString("time"u8, time.UtcDateTime);
        }

        _lines.End();
    }

    private void Write(KvChangeFeedPosition position)
    {
        var json = _lines.Begin();
        json.WriteString("event"u8, "checkpoint"u8);
        json.WriteString("position"u8, position.ToString());
        json.WriteString("time"u8, position.Time.UtcDateTime);
        _lines.End();
    }
}
