using System.Text.Json;
using Google.Protobuf;
using KvStore.Protocol.V1;

namespace KvStore.Server.Http.Json;

/// <summary>Converts atomic updates from JSON, and their results to JSON.</summary>
internal sealed class UpdateJson(HttpCall call)
{
    private readonly bool _omitsDocuments = RequestHeaders.ApplyMinimalPreference(call.Exchange);

    public static AtomicUpdate Read(JsonInput json)
    {
        var update = new AtomicUpdate { InitialTtlMs = json.Number("initialTtlMs", min: 1) ?? 0 };
        if (json.Integer("increment") is { } delta)
        {
            update.Increment = new BoundedIncrement { Delta = delta };
            if (json.Integer("min") is { } min) update.Increment.Minimum = min;
            if (json.Integer("max") is { } max) update.Increment.Maximum = max;
        }
        else if (json.Integer("keepMin") is { } least) update.KeepMinimum = least;
        else if (json.Integer("keepMax") is { } greatest) update.KeepMaximum = greatest;
        else if ((json.Object("numberedPut", ReadNumberedPut) ?? json.Object("append", ReadNumberedPut)) is { } put)
            update.NumberedPut = put;
        else if (json.Raw("jsonPatch") is { } patch) update.JsonPatch = patch;
        else update.JsonMergePatch = json.Raw("mergePatch") ?? throw json.Invalid(
            "expected one of the members increment, keepMin, keepMax, numberedPut, jsonPatch and mergePatch");
        return update;
    }

    /// <summary>Asks the state machine to neither return nor store the documents that the caller declines.</summary>
    public static void OmitDocuments(HttpCall call, TransactionRequest request)
    {
        foreach (var operation in request.Success.Concat(request.Failure))
        {
            if (operation.Transaction is { } nested) OmitDocuments(call, nested);
            else if (operation.Put?.Update is { } update && IsPatch(update))
                update.OmitValue = RequestHeaders.ApplyMinimalPreference(call.Exchange);
        }
    }

    public void WriteResult(Utf8JsonWriter json, AtomicUpdate update, UpdateResult result)
    {
        json.WriteBytes("key", result.Key.Span);
        // A retry returns the result of the first attempt, which may have had another preference.
        if (!result.ValueOmitted && !(_omitsDocuments && IsPatch(update))) json.WriteBytes("value", result.Value.Span);
        json.WriteBoolean("changed", result.Changed);
    }

    private static bool IsPatch(AtomicUpdate update) => update.HasJsonPatch || update.HasJsonMergePatch;

    private static NumberedPut ReadNumberedPut(JsonInput json) => new()
    {
        Prefix = json.Bytes("prefix") ?? throw json.Missing("prefix"),
        Values = { json.Objects("values", ReadValue) is [_, ..] values ? values : [ReadValue(json)] },
    };

    private static ByteString ReadValue(JsonInput json) => json.Bytes("value") ?? throw json.Missing("value");
}
