using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Reports.Page;

/// <summary>An operation to be drawn or listed, from a checker or from a workload's own history.</summary>
/// <param name="Line">The line in the history file, or 0.</param>
/// <param name="Describe">Formats the operation, and abbreviates each key and value to the given length.</param>
internal sealed record TimelineBar(int Client, long Call, long? Return, Outcome Outcome, int Line,
    Func<int, IEnumerable<(string? Key, string Text)>> Describe)
{
    private static readonly JsonWriterOptions Readable =
        new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    public BarRole Role { get; init; } = BarRole.Other;

    /// <summary>The position in the valid order, from 1, or 0 if the operation is not part of it.</summary>
    public int Step { get; init; }

    /// <summary>The name by which an anomaly refers to the operation, such as T1.</summary>
    public string? Name { get; init; }

    /// <summary>The value of the contradicted key after this step.</summary>
    public Value? ValueAfter { get; init; }

    /// <summary>
    /// The time at which the bar ends. It is null if the outcome is unknown: the operation may take effect at any later
    /// time, so the bar extends to the edge of the drawing.
    /// </summary>
    public long? End => Outcome is Outcome.Unknown ? null : Return ?? Call;

    public string RoleClass => Role.ToString().ToLowerInvariant();

    public static TimelineBar Of(Operation operation) =>
        new(operation.Client, operation.Call, operation.Return, operation.Outcome, operation.Line,
            lengthMax => new OperationText(lengthMax).Lines(operation));

    public static TimelineBar Of(Entry entry) =>
        new(entry.Client, entry.Call, entry.Return, entry.Outcome, entry.Line,
            lengthMax => [(entry.Key, TextOf(entry, lengthMax))]);

    private static string TextOf(Entry entry, int lengthMax)
    {
        var key = entry.Key.Length == 0 ? "" : $" {new OperationText(lengthMax).Format(entry.Key)}";
        var reply = entry.Outcome switch
        {
            Outcome.Failed => " (failed)",
            Outcome.Unknown => " (unknown)",
            _ => Json(" = ", entry.Out),
        };
        return $"{entry.Op.Abbreviate(lengthMax)}{key}{Json(" ", entry.In)}{reply}";

        string Json(string prefix, JsonNode? node)
        {
            if (node is null) return "";
            var bytes = new ArrayBufferWriter<byte>();
            using (var writer = new Utf8JsonWriter(bytes, Readable)) node.WriteTo(writer);
            return prefix + Encoding.UTF8.GetString(bytes.WrittenSpan).Abbreviate(lengthMax);
        }
    }
}
