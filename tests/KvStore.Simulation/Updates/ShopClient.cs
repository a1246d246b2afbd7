using KvStore.Shared.Updates;
using KvStore.Simulation.Clients;
using KvStore.Simulation.CrossGroup;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.Updates;

/// <summary>The operations of one client on one shop.</summary>
internal sealed class ShopClient(SimulatedClient client, Shop shop)
{
    private const int Delivery = 7, StockMax = 15;

    private readonly CrossGroupCaller _caller = new(client);

    /// <summary>
    /// Sells items with atomic updates in one transaction. Either a lower bound on the decrement or an integer compare
    /// keeps the stock from becoming negative.
    /// </summary>
    public async Task SellAsync()
    {
        // Some sales have 10 items, to detect a server that compares the stock as text, where "9" sorts after "10".
        var sale = shop.BeginSale(client.Random.Pick([1, 1, 2, 3, 10]));
        var (id, decrement) = (Shop.Text(sale.Id), new BoundedIncrement { Delta = -sale.Items });
        var items = new NumberedPut
        {
            Prefix = Steps.Bytes(shop.ItemPrefix), Values = { Enumerable.Repeat(Steps.Bytes(id), sale.Items) },
        };
        var transaction = new Transaction
        {
            Success =
            {
                Update(shop.Stock, new() { Increment = decrement }),
                Update(shop.Counter, new() { NumberedPut = items }),
                Update(shop.Highest, new() { KeepMaximum = sale.Id }),
                Update(shop.Document, client.Random.Chance(50)
                    ? new() { JsonMergePatch = Steps.Bytes(Shop.DocumentOf(sale.Id)) }
                    : new() { JsonPatch = Steps.Bytes($$"""[{"op":"replace","path":"/latest","value":{{id}}}]""") }),
            },
        };
        if (client.Random.Chance(50)) decrement.Minimum = 0;
        else
            transaction.Compares.Add(new Compare
            {
                Key = Steps.Bytes(shop.Stock), Relation = CompareRelation.GreaterOrEqual, Integer = sale.Items,
            });
        if (await CommitAsync(transaction, current => current >= 0 && current < sale.Items, sale) is not { } response)
            return;
        var (stock, numbered) = (response.Results[0].Put.Update.Number, response.Results[1].Put.Update);
        if (stock < 0) shop.Report($"{sale} has left a stock of {stock}");
        if (numbered.Key.ToStringUtf8() != shop.ItemKey(numbered.Number))
            shop.Report($"{sale} has returned {numbered}");
        sale.Acknowledged = (numbered.Number, client.Time);
        client.Run.Count("sales by atomic updates");
    }

    public Task RestockAsync() => CommitAsync(new Transaction
    {
        Success =
        {
            Update(shop.Stock, new() { Increment = new() { Delta = Delivery, Maximum = StockMax } }),
            Update(shop.Supplied, new() { Increment = new() { Delta = Delivery } }),
        },
    }, current => current + Delivery > StockMax);

    /// <summary>
    /// Sells one item by compare-and-swap, as a client without atomic updates would. It also restocks the shop if the
    /// stock is zero.
    /// </summary>
    public async Task SellByCompareAndSwapAsync()
    {
        if (await _caller.ReadAtomicallyAsync([.. shop.FixedKeys.Select(KeyInterval.Of)]) is not { } state) return;
        var sale = shop.BeginSale(items: 1);
        var (stock, number) = (Shop.NumberAt(state, shop.Stock), Shop.NumberAt(state, shop.Counter) + 1);
        var delivery = stock == 0 ? Delivery : 0;
        var transaction = new Transaction
        {
            Compares = { shop.FixedKeys.Select(key => Steps.Holds(key, state.GetValueOrDefault(key))) },
            Success =
            {
                Put(shop.Stock, stock + delivery - 1),
                Put(shop.Supplied, Shop.NumberAt(state, shop.Supplied) + delivery),
                Put(shop.Counter, number),
                Put(shop.ItemKey(number), sale.Id),
                Put(shop.Highest, Math.Max(sale.Id, Shop.NumberAt(state, shop.Highest))),
                Steps.Put(shop.Document, Shop.DocumentOf(sale.Id)),
            },
        };
        if (await CommitAsync(transaction, _ => false, sale) is null) return;
        sale.Acknowledged = (number, client.Time);
        client.Run.Count("sales by compare-and-swap");
    }

    /// <summary>Reads the whole shop in one transaction and checks it. Returns false if the read has failed.</summary>
    public async Task<bool> AuditAsync()
    {
        var readAt = client.Time;
        var state = await _caller.ReadAtomicallyAsync(
            [.. shop.FixedKeys.Select(KeyInterval.Of), KeyInterval.Under(shop.ItemPrefix)]);
        if (state is not null) shop.Audit("a read", state, readAt);
        return state is not null;
    }

    private static TransactionOperation Put(string key, long number) => Steps.Put(key, Shop.Text(number));

    private static TransactionOperation Update(string key, AtomicUpdate update) =>
        new() { Put = new TransactionPut { Key = Steps.Bytes(key), Update = update } };

    /// <summary>Returns null unless the transaction is known to have run its success branch.</summary>
    /// <param name="transaction">A transaction whose first key is the stock.</param>
    /// <param name="isOutOfBounds">
    /// Given the current stock, returns whether the server was right to refuse the update as out of bounds.
    /// </param>
    /// <param name="sale">The sale to mark as failed if the transaction certainly had no effect.</param>
    private async Task<TransactionResponse?> CommitAsync(Transaction transaction, Func<long, bool> isOutOfBounds,
        Sale? sale = null)
    {
        transaction.AcrossRanges = !shop.IsColocated;
        var (knowledge, result) = await client.WriteAsync(shop.Stock, new Command { Transaction = transaction });
        // After ResourceExhausted, the outcome is unknown, because an earlier attempt may have been applied.
        if (knowledge == WriteKnowledge.Unknown || result.Status == CommandStatus.ResourceExhausted) return null;
        if (knowledge == WriteKnowledge.Done && result.Status == CommandStatus.Ok)
        {
            if (TransactionResponse.Parser.ParseFrom(result.Response) is { Succeeded: true } response) return response;
        }
        else if (knowledge == WriteKnowledge.Done)
        {
            // Two refusals are valid: the stock is out of bounds, or a JSON Patch finds no document because nothing has
            // been sold yet.
            var refusal = result.ReadRefusal()?.Update;
            if (refusal?.CurrentValue is { } current && isOutOfBounds(current))
                client.Run.Count("updates out of bounds");
            else if (refusal?.Failure != UpdateFailure.KeyNotFound)
                shop.Report($"{transaction} was refused with {result.Status}: {result.DescribeRefusal()}");
        }
        sale?.HasFailed = true;
        return null;
    }
}
