using KvStore.Client;
using KvStore.Client.Transactions;

namespace Samples;

/// <summary>Sells seats. A customer first holds a seat, and loses the hold if it expires before the purchase.</summary>
public sealed class BoxOffice(IKvClient client)
{
    /// <returns>False if the seat is sold or held.</returns>
    public async Task<bool> HoldAsync(string seat, string customer, TimeSpan duration)
    {
        var result = await client.Transaction()
            .When(KvCompare.Missing($"holds/{seat}"), KvCompare.Missing($"tickets/{seat}"))
            .Then(KvOperation.Put($"holds/{seat}", customer).WithTimeToLive(duration))
            .CommitAsync();
        return result.Succeeded;
    }

    /// <returns>True if the customer owns the seat, also when the purchase is repeated.</returns>
    public async Task<bool> BuyAsync(string seat, string customer)
    {
        var result = await client.Transaction()
            .When(KvCompare.Value($"holds/{seat}").EqualTo(customer))
            .Then(KvOperation.Delete($"holds/{seat}"), KvOperation.Put($"tickets/{seat}", customer))
            .Else(KvOperation.Get($"tickets/{seat}"))
            .CommitAsync();
        return result.Succeeded || result.Get(0).Entry?.ValueText == customer;
    }

    public async Task<string?> OwnerAsync(string seat) => await client.GetStringAsync($"tickets/{seat}");
}
