using KvStore.Client.Internal.Transactions;
using KvStore.Client.Transactions;
using KvStore.Shared.Updates;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Updates;

/// <summary>An atomic update that the client has computed itself, with the code that the nodes use.</summary>
/// <param name="Puts">The ordinary puts that have the update's effect, as long as the keys do not change.</param>
/// <param name="Result">The result that a node would return.</param>
internal sealed record LocalUpdate(IReadOnlyList<BufferedPut> Puts, KvUpdateResult Result)
{
    /// <param name="request">A put with an update.</param>
    /// <param name="find">Returns the entry of a key, or null if the key does not exist.</param>
    /// <param name="evaluator">The evaluator of the transaction.</param>
    /// <exception cref="KvException">The update was refused.</exception>
    public static LocalUpdate Compute(V1.TransactionPut request, Func<KvBytes, KvEntry?> find,
        UpdateEvaluator evaluator)
    {
        KvBytes key = request.Key.Memory;
        try
        {
            var stored = find(key);
            var updated = evaluator.Apply(request.Update, stored is not null, stored.GetValueOrDefault().Value.Memory);
            var result = new KvUpdateResult(
                key, request.Update.OmitValue ? default : updated.Value, updated.Number, updated.Changed);
            if (request.Update.NumberedPut is null)
                return new(updated.Changed || SetsLifetime(request) ? [PutOf(request, key, updated.Value, stored)] : [],
                    result);
            List<BufferedPut> puts = [KeepingLifetime(key, updated.Value, stored)];
            foreach (var (number, created, value) in evaluator.NumberedEntries(request.Update, updated.Number))
            {
                if (find(created) is not null) throw new UpdateRefusedException(UpdateFailure.AlreadyExists, number);
                puts.Add(PutOf(request, created, value, stored: null));
            }
            return new(puts, result with { Key = puts[^1].Key });
        }
        catch (UpdateRefusedException e)
        {
            throw ToException(e, $"update of {FailureTranslation.Show(key.Span)}: {Explain(e)}; nothing changed");
        }
    }

    /// <summary>Returns the new value of an existing key.</summary>
    /// <exception cref="KvException">The update was refused.</exception>
    public static KvBytes ComputeValue(V1.AtomicUpdate update, KvBytes stored)
    {
        try
        {
            return new UpdateEvaluator().Apply(update, exists: true, stored.Memory).Value;
        }
        catch (UpdateRefusedException e)
        {
            throw ToException(e, Explain(e));
        }
    }

    private static string Explain(UpdateRefusedException refusal) =>
        refusal.Message + ValueFlaws.Explain(refusal.Flaw);

    private static KvException ToException(UpdateRefusedException refusal, string message)
    {
        var code = refusal.IsInvalidArgument ? V1.ErrorCode.InvalidArgument : V1.ErrorCode.FailedPrecondition;
        var failure = new Failure(code, refusal.Message)
        {
            Reason = (KvErrorReason)refusal.Failure, CurrentValue = refusal.CurrentValue,
        };

        return FailureTranslation.ToException(failure, message, KvOutcome.NotApplied);
    }

    private static bool SetsLifetime(V1.TransactionPut request) => request.Lease != 0 || request.TtlMs != 0;

    private static BufferedPut PutOf(V1.TransactionPut request, KvBytes key, KvBytes value, KvEntry? stored)
    {
        if (SetsLifetime(request))
            return new(key, value, new(request.Lease), KeyTtl.FromMilliseconds(request.TtlMs), request.KeepTtl);
        return stored is null
            ? new(key, value, default, KeyTtl.FromMilliseconds(request.Update.InitialTtlMs), KeepsTtl: false)
            : KeepingLifetime(key, value, stored);
    }

    /// <summary>Returns a put that keeps the key's lease or TTL.</summary>
    /// <remarks>
    /// An entry with revision 0 is an earlier buffered write of the same transaction, which may keep a stored TTL
    /// without showing it.
    /// </remarks>
    private static BufferedPut KeepingLifetime(KvBytes key, KvBytes value, KvEntry? stored) =>
        new(key, value, stored?.Lease ?? default, TimeToLive: null,
            KeepsTtl: stored is { Lease.IsNone: true } and ({ TimeToLive: not null } or { ModRevision: 0 }));
}
