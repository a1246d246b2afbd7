using System.Text.Json;

namespace KvStore.Linearizability;

/// <summary>Parses the JSON member <c>in</c>, which holds the arguments of an operation.</summary>
internal static class RequestJson
{
    public static Operation Parse(OperationKind kind, int client, string key, long call, ReadOnlySpan<byte> json)
    {
        var reader = new Utf8JsonReader(json);
        reader.Read();
        switch (kind)
        {
            case OperationKind.Get:
                JsonExpect.Null(ref reader, "\"in\" of a get");
                return Operation.Get(client, key, call);
            case OperationKind.Delete:
                JsonExpect.Null(ref reader, "\"in\" of a delete");
                return Operation.Delete(client, key, call);
            case OperationKind.Put:
                return Operation.Put(client, key, JsonExpect.Present(ref reader, "\"in\" of a put"), call);
            case OperationKind.Append:
                return Operation.Append(client, key, JsonExpect.Text(ref reader, "\"in\" of an append"), call);
            case OperationKind.CompareAndSwap:
                JsonExpect.Array(ref reader, "\"in\" of a cas");
                var expected = JsonExpect.NextValue(ref reader, "\"in\" of a cas");
                var replacement = JsonExpect.NextValue(ref reader, "\"in\" of a cas");
                JsonExpect.End(ref reader, "\"in\" of a cas, which is [expected, new],");
                return Operation.CompareAndSwap(client, key, expected, replacement, call);
            default:
                return Operation.Transact(client, ParseTransaction(ref reader), call);
        }
    }

    private static Transaction ParseTransaction(ref Utf8JsonReader reader)
    {
        const string what = "\"in\" of a txn";
        List<KeyComparison>? conditions = null;
        List<TransactionStep>? then = null, otherwise = null;
        JsonExpect.Object(ref reader, what);
        while (reader.Read() && reader.TokenType is JsonTokenType.PropertyName)
        {
            if (conditions is null && reader.ValueTextEquals("if"u8)) conditions = Conditions(ref reader);
            else if (then is null && reader.ValueTextEquals("then"u8)) then = Steps(ref reader, "\"then\"");
            else if (otherwise is null && reader.ValueTextEquals("else"u8)) otherwise = Steps(ref reader, "\"else\"");
            else
                throw new OperationSyntaxException(
                    $"{what} has a duplicate or unknown member \"{reader.GetString()}\": expected if, then, else");
        }
        if (conditions is null || then is null || otherwise is null)
            throw new OperationSyntaxException($"{what} needs if, then and else");
        return new Transaction(conditions, then, otherwise);
    }

    private static List<KeyComparison> Conditions(ref Utf8JsonReader reader)
    {
        const string what = "a condition of a txn";
        var conditions = new List<KeyComparison>();
        reader.Read();
        JsonExpect.Array(ref reader, "\"if\" of a txn");
        while (reader.Read() && reader.TokenType is not JsonTokenType.EndArray)
        {
            JsonExpect.Array(ref reader, what);
            conditions.Add(
                new KeyComparison(JsonExpect.NextText(ref reader, what), JsonExpect.NextValue(ref reader, what)));
            JsonExpect.End(ref reader, what);
        }
        return conditions;
    }

    private static List<TransactionStep> Steps(ref Utf8JsonReader reader, string branch)
    {
        var what = $"a step in {branch} of a txn";
        var steps = new List<TransactionStep>();
        reader.Read();
        JsonExpect.Array(ref reader, $"{branch} of a txn");
        while (reader.Read() && reader.TokenType is not JsonTokenType.EndArray)
        {
            JsonExpect.Array(ref reader, what);
            var kind = JsonExpect.NextText(ref reader, what);
            var key = JsonExpect.NextText(ref reader, what);
            steps.Add(kind switch
            {
                "get" => TransactionStep.Get(key),
                "put" => TransactionStep.Put(key, JsonExpect.NextPresent(ref reader, what)),
                "delete" => TransactionStep.Delete(key),
                _ => throw new OperationSyntaxException($"{what} is {Value.Of(kind)}: expected get, put or delete"),
            });
            JsonExpect.End(ref reader, what);
        }
        return steps;
    }
}
