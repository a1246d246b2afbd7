using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads;

/// <summary>Executes transactions and records them in the checker's format.</summary>
internal static class TransactionOperations
{
    public const string Op = "txn";

    /// <summary>
    /// Returns whether the conditions held and the results of the executed gets in order, or null if the call did not
    /// complete.
    /// </summary>
    public static Task<(bool Succeeded, IReadOnlyList<string?> Found)?> CallAsync(RecordingClient actor,
        Transaction transaction) => CallAsync(actor, transaction, client => client.Transaction());

    /// <summary>Like <see cref="CallAsync(RecordingClient, Transaction)"/>, for keys in any ranges.</summary>
    public static Task<(bool Succeeded, IReadOnlyList<string?> Found)?> CallAcrossRangesAsync(RecordingClient actor,
        Transaction transaction) => CallAsync(actor, transaction, client => client.Transaction().AcrossRanges());

    private static async Task<(bool Succeeded, IReadOnlyList<string?> Found)?> CallAsync(RecordingClient actor,
        Transaction transaction, Func<KvClient, KvTransaction> begin)
    {
        KvTransactionResult? answer = null;
        await actor.WriteAsync("", Op, Request(transaction), async client =>
        {
            answer = await begin(client).When(transaction.If.Select(Compare))
                .Then(transaction.Then.Select(Operation)).Else(transaction.Else.Select(Operation)).CommitAsync();
            return new JsonObject
            {
                ["taken"] = answer.Succeeded, ["res"] = new JsonArray([.. answer.Results.Select(Result)]),
            };
        });
        return answer is null
            ? null : (answer.Succeeded, [.. answer.Results.OfType<KvGetResult>().Select(get => get.Entry?.ValueText)]);
    }

    private static KvCompare Compare(KeyComparison comparison) =>
        comparison.Expected.IsAbsent
            ? KvCompare.Missing(comparison.Key) : KvCompare.Value(comparison.Key).EqualTo(comparison.Expected.Text);

    private static KvOperation Operation(TransactionStep step) =>
        step.Kind == OperationKind.Get ? KvOperation.Get(step.Key) : KvOperation.Put(step.Key, step.Argument.Text);

    private static JsonNode? Result(KvOperationResult result) =>
        result is KvGetResult { Entry: { } found } ? JsonValue.Create(found.ValueText) : null;

    public static JsonObject Request(Transaction transaction) => new()
    {
        ["if"] = new JsonArray(
            [.. transaction.If.Select(c => new JsonArray(c.Key, c.Expected.IsAbsent ? null : c.Expected.Text))]),
        ["then"] = new JsonArray([.. transaction.Then.Select(Step)]),
        ["else"] = new JsonArray([.. transaction.Else.Select(Step)]),
    };

    private static JsonNode Step(TransactionStep step) =>
        step.Kind == OperationKind.Get
            ? new JsonArray("get", step.Key) : new JsonArray("put", step.Key, step.Argument.Text);
}
