using KvStore.Client;

namespace Samples;

public sealed record Payment(string From, string To, long Cents);

public enum PaymentResult
{
    Paid,
    AlreadyPaid,
    InsufficientFunds,
}

/// <summary>A double-entry ledger. Money enters through the account "bank", which alone may be negative.</summary>
public sealed class Ledger(IKvClient client)
{
    public const string Bank = "bank";

    public Task<PaymentResult> PayAsync(string idempotencyKey, Payment payment)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(payment.Cents);
        return client.RunAsync(async tx =>
        {
            if (await tx.GetValueAsync<Payment>($"payments/{idempotencyKey}") is { } earlier)
                return earlier == payment ? PaymentResult.AlreadyPaid
                    : throw new ArgumentException($"The key '{idempotencyKey}' was used for another payment.");
            if (payment.From != Bank && await tx.GetValueAsync<long>($"accounts/{payment.From}") < payment.Cents)
                return PaymentResult.InsufficientFunds;

            await tx.IncrementAsync($"accounts/{payment.From}", -payment.Cents);
            await tx.IncrementAsync($"accounts/{payment.To}", payment.Cents);
            tx.Put($"payments/{idempotencyKey}", payment);
            return PaymentResult.Paid;
        });
    }

    public async Task<long> BalanceAsync(string account) => await client.GetValueAsync<long>($"accounts/{account}");

    /// <summary>Checks that every balance equals the sum of its payments. Payments continue meanwhile.</summary>
    public async Task<bool> AuditAsync()
    {
        var snapshot = await client.SnapshotAsync([KvRange.Prefix("accounts/"), KvRange.Prefix("payments/")]);
        var unexplained = new Dictionary<string, long>();
        await foreach (var account in snapshot.ScanAsync<long>("accounts/"))
            unexplained[account.Key.ToString()["accounts/".Length..]] = account.Value;
        await foreach (var entry in snapshot.ScanAsync<Payment>("payments/"))
        {
            var (from, to, cents) = entry.Value;
            unexplained[from] = unexplained.GetValueOrDefault(from) + cents;
            unexplained[to] = unexplained.GetValueOrDefault(to) - cents;
        }
        return unexplained.Values.All(cents => cents == 0);
    }
}
