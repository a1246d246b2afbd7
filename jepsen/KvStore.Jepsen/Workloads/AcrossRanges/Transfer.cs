using System.Text.Json.Nodes;

namespace KvStore.Jepsen.Workloads.AcrossRanges;

/// <summary>The request to move an amount between two accounts of the <see cref="Bank"/>.</summary>
internal readonly record struct Transfer(int Id, int From, int To, int Amount)
{
    public string FromKey => Bank.AccountKeys[From];

    public string ToKey => Bank.AccountKeys[To];

    public JsonArray ToJson() => new(Id, From, To, Amount);

    /// <exception cref="FormatException">The JSON is not a transfer.</exception>
    public static Transfer FromJson(JsonNode? json) =>
        (json as JsonArray)?.Select(number => (int?)number).ToArray()
            is [{ } id, int from and >= 0 and < Bank.Accounts, int to and >= 0 and < Bank.Accounts, { } amount]
            ? new Transfer(id, from, to, amount) : throw new FormatException("expected [id, from, to, amount]");
}
