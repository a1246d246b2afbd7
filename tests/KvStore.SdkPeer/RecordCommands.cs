using System.Text.Json;
using System.Text.Json.Serialization;
using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.SdkPeer;

/// <summary>The commands for records that the SDKs share. tests/clients/records.json describes their fields.</summary>
internal sealed class RecordCommands(Connection connection)
{
    private KvClient Client => connection.Client;

    public static string[] Codecs() => ["reflection", "generated"];

    public async Task RewriteRecordAsync(string key, string codec)
    {
        var client = ClientOf(codec);
        await client.PutAsync(key, (await client.GetValueAsync<Invoice>(key))!);
    }

    public async Task<bool> EditRecordAsync(string key, string codec, string?[] items, int count) =>
        await ClientOf(codec).EditAsync<Invoice>(key, invoice => invoice with
        {
            Lines = [.. items.Select(item => item is null ? invoice.Lines![0] with { Count = count }
                : invoice.Lines!.Find(line => line.Item == item) ?? new InvoiceLine(item, count))],
        }) is not null;

    public Task<List<string?[]>> EditEachAsync(string key, string[][] edits) => Client.RunAsync(async tx =>
    {
        var replies = new List<string?[]>();
        foreach (var edit in edits)
        {
            tx.Put(key, edit[0]);
            var edited = JsonSerializer.Deserialize<Part>(edit[1], JsonSerializerOptions.Web)!;
            string? refusal = null;
            try
            {
                await tx.EditAsync<Part>(key, _ => edited);
            }
            catch (KvSerializationException e)
            {
                refusal = e.Message;
            }
            replies.Add([(await tx.GetAsync(key))?.ValueText, refusal]);
        }
        return replies;
    });

    public async Task<List<string[]>> StoreAwkwardValuesAsync(string key) =>
    [
        await StoreAsync(key, "Field", new Wallet { Field = 100 }, wallet => wallet.Field),
        await StoreAsync(key, "Balance", new Wallet().Deposit(100), wallet => wallet.Balance),
        await StoreAsync(key, "Coins", new Wallet { Coins = { 100 } }, wallet => wallet.Coins.Sum()),
        await StoreAsync(key, "Ratio", new { Ratio = double.NaN }, _ => null),
        await StoreAsync<Wallet>(key, "Bonus", new GiftWallet { Bonus = 100 }, wallet => (wallet as GiftWallet)?.Bonus),
    ];

    public Task UpdateTwiceAsync(string key, string kind, JsonElement[] operands) => Client.RunAsync(async tx =>
    {
        foreach (var operand in operands)
            await tx.UpdateAsync(key, kind switch
            {
                "numbered" => KvUpdate.NumberedPut($"{key}/", operand.GetString()!),
                "increment" => KvUpdate.Increment(operand.GetInt64(), minimum: 0, maximum: 10),
                "min" => KvUpdate.KeepMinimum(operand.GetInt64()),
                "max" => KvUpdate.KeepMaximum(operand.GetInt64()),
                "patch" => KvUpdate.JsonPatch(operand.GetRawText()),
                _ => KvUpdate.JsonMergePatch(operand.GetRawText()),
            });
    });

    public async Task<long> IncrementWithTtlAsync(string key, bool keepTtl) =>
        (await Client.IncrementAsync(key, 1, new KvWriteOptions { ClearTimeToLive = !keepTtl })).Value;

    public async Task<bool[]> CreateStrictIndexAsync(string prefix, string name)
    {
        var field = new KvIndexField("/email") { IsFolded = true, IsRequired = true };
        var status = await Client.Indexes.CreateAsync(new(prefix, name, field) { IsUnique = true });
        return [status.Definition.Fields[0].IsFolded, status.Definition.Fields[0].IsRequired];
    }

    public async Task<long> CountLeftOutAsync(string prefix, string name) =>
        (await Client.Indexes.VerifyAsync(prefix, name)).RecordsLeftOut;

    private async Task<string[]> StoreAsync<T>(string key, string member, T value, Func<T, int?> read)
    {
        try
        {
            await Client.PutAsync(key, value);
        }
        catch (KvSerializationException e)
        {
            return [member, e.Message];
        }
        return [member, $"{read((await Client.GetValueAsync<T>(key))!)}"];
    }

    private KvClient ClientOf(string codec) =>
        codec == "generated" ? Client.WithSerializer(new KvJsonSerializer(InvoiceJson.Default)) : Client;
}

[JsonConverter(typeof(JsonStringEnumConverter<InvoiceState>))]
internal enum InvoiceState { Open, PastDue }

internal sealed record Part(int? Id, int? Line, string? Item, int? ProductId, int? Count, Part? Maker,
    List<Part>? Parts);

internal class Wallet
{
    public int Field;

    public int Balance { get; private set; }

    public List<int> Coins { get; } = [];

    public Wallet Deposit(int amount)
    {
        Balance += amount;
        return this;
    }
}

internal sealed class GiftWallet : Wallet
{
    public int Bonus { get; init; }
}

internal sealed record InvoiceLine(string Item, int Count);

internal sealed record Invoice(decimal? NetTotal, long? SerialNumber, DateTimeOffset? IssuedAt, DateOnly? DueDate,
    TimeSpan? PaymentTerm, Guid? CustomerId, InvoiceState? State, List<InvoiceLine>? Lines)
{
    /// <summary>The model sorts the lines that it reads, so that their order can differ from the stored one.</summary>
    public List<InvoiceLine>? Lines { get; init; } = Lines?.OrderBy(line => line.Item, StringComparer.Ordinal).ToList();
}

[JsonSourceGenerationOptions(JsonSerializerDefaults.Web)]
[JsonSerializable(typeof(Invoice))]
internal sealed partial class InvoiceJson : JsonSerializerContext;
