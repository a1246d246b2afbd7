using System.Globalization;
using System.Text.Json.Nodes;
using KvStore.Client;

namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>Runs one call on the sequential model, and compares what it predicts with what the client saw.</summary>
/// <param name="hasUniqueCodes">Whether a unique index exists during the whole history.</param>
internal sealed class ModelTransaction(ModelState before, GeneratedCall call, bool hasUniqueCodes)
{
    /// <summary>The reasons for which the call must be refused. The server may report any of them.</summary>
    private readonly HashSet<string> _refusals = [];

    /// <summary>The written keys, each with the lease that its last write has named, or 0.</summary>
    private readonly Dictionary<string, ulong> _written = [];

    /// <summary>The keys with only blind increments. The SDK combines any other writes into an ordinary put.</summary>
    private readonly SortedSet<string> _addedKeys = new(StringComparer.Ordinal);

    private readonly ModelState _before = before;
    private ModelState _state = before;

    /// <summary>Why <see cref="Run"/> has returned null.</summary>
    public string? Mismatch { get; private set; }

    private bool IsOneShot => call.Steps is [Step.Branch];

    /// <summary>Returns the next state, or null if the call cannot have taken effect in this one.</summary>
    public ModelState? Run()
    {
        // A fence is checked before the reads, so they may be outdated.
        if (call.Refusal == GeneratedCall.Fenced)
            return call.Fence != 0 && call.Fence <= _state.ReleasedToken ? _before : Fail("the lock is still held");

        foreach (var (position, step) in call.Steps.Index())
        {
            var expected = Apply(step);
            if (expected is not null && position < call.Results.Count && expected != call.Results[position])
                return Fail($"step {position} returns {expected}");
        }

        if (call.CounterLeases == CounterLeases.Detached) _state = _addedKeys.Aggregate(_state, DetachLease);

        CheckWrites();
        if (call.Refusal is null)
            return _refusals.Count == 0 ? _state : Fail($"it is refused with {string.Join(" or ", _refusals)}");
        return MayBeRefused(call.Refusal) ? _before : Fail($"nothing causes {call.Refusal}");
    }

    /// <summary>Returns the result of <see cref="Run"/>, and the other states that an upgrade allows.</summary>
    public IEnumerable<ModelState> Outcomes()
    {
        if (Run() is not { } next) return [];
        if (call.Refusal is not null || call.CounterLeases != CounterLeases.KeptOrDetached) return [next];

        List<ModelState> states = [next];
        foreach (var key in _addedKeys) states = [.. states, .. states.Select(state => DetachLease(state, key))];
        return states.Distinct();
    }

    private static ModelState DetachLease(ModelState state, string key) =>
        state.Keys.GetValueOrDefault(key) is { Lifetime.Lease: not 0 } leased
            ? state with { Keys = state.Keys.SetItem(key, leased with { Lifetime = new Lifetime() }) }
            : state;

    private static string List(IEnumerable<string> items) => $"[{string.Join(' ', items)}]";

    private static int? FieldOf(ModelValue record, IndexKind kind) =>
        (int?)JsonNode.Parse(record.Text)![GeneratedIndex.FieldOf(kind)];

    private ModelState? Fail(string mismatch)
    {
        Mismatch = mismatch;
        return null;
    }

    private void CheckWrites()
    {
        if (call.Fence != 0 && call.Fence < _state.AcquiredToken) _refusals.Add(GeneratedCall.Fenced);
        if (_state.RevokedLeases.Overlaps(_written.Values)) _refusals.Add(GeneratedCall.LeaseNotFound);
        if (hasUniqueCodes && _written.Count > 0 && HasDuplicateCodes()) Refuse(KvErrorReason.UniqueViolation);
    }

    private bool MayBeRefused(string refusal)
    {
        var keepsRevokedLease = _state.RevokedLeases.Overlaps(_written.Keys.Select(key => Find(key)!.Lifetime.Lease));

        return _refusals.Contains(refusal)
            || refusal == GeneratedCall.Abandoned
            || (refusal == GeneratedCall.LeaseNotFound && keepsRevokedLease);
    }

    /// <summary>Returns the step's result, or null if the product does not define it.</summary>
    private string? Apply(Step step) => step switch
    {
        Step.Get get => Scan(new(new KeySpan(get.Key))),
        Step.Scan scan => Scan(scan),
        Step.Count count => $"{KeysIn(count.Keys).Count}",
        Step.Query query => Query(query),
        Step.Put put => Put(put),
        Step.Delete delete => Delete(delete),
        Step.Increment increment => Increment(increment),
        Step.Update { Kind: UpdateKind.NumberedPut } update => PutNumbered(update),
        Step.Update update => Update(update),
        Step.SetTtl ttl => SetTtl(ttl),
        Step.Enqueue job => Change(_state with { Jobs = _state.Jobs.Add(job.Payload) },
            result: $"{!_state.Jobs.Contains(job.Payload)}"),
        Step.Branch branch => Branch(branch),
        Step.Inspect inspect => Inspect(inspect),
        Step.Revoke revoke => Change(_state with { RevokedLeases = _state.RevokedLeases.Add(revoke.Lease) }),
        Step.Release release => Change(_state with { ReleasedToken = Math.Max(_state.ReleasedToken, release.Token) }),
        Step.Acquire acquire => Change(_state with { AcquiredToken = acquire.Token }),
        Step.ListJobs => List(_state.Jobs),
        _ => throw new ArgumentOutOfRangeException(nameof(step), step, "The model lacks this step."),
    };

    private string Branch(Step.Branch branch)
    {
        var holds = branch.When.All(condition => ModelConditions.Holds(condition, _before));

        // A compaction makes this condition false although nothing has changed.
        var mayBeCompacted = branch.When.Any(condition => condition.Target == ConditionTarget.UnchangedSince);
        if (mayBeCompacted && call.Results is [var seen] && seen.StartsWith(bool.FalseString, StringComparison.Ordinal))
            holds = false;

        return $"{holds}({string.Join("; ", (holds ? branch.Then : branch.Else).Select(Apply))})";
    }

    private string Scan(Step.Scan scan)
    {
        var keys = KeysIn(scan.Keys);
        if (scan.IsReverse) keys.Reverse();

        var limit = scan.Limit == 0 ? keys.Count : scan.Limit;
        var more = IsOneShot && keys.Count > limit ? " and more" : "";
        return List(keys.Take(limit).Select(key => scan.IsKeysOnly ? key : Describe(key))) + more;
    }

    private string? Query(Step.Query query)
    {
        // The transaction's own writes can make a duplicate, of which a unique index shows only one record.
        if (query.Index.Kind == IndexKind.Unique && HasDuplicateCodes()) return null;

        var prefix = GeneratedKeys.RecordPrefix + (query.Tenant is null ? "" : $"{query.Tenant}/");
        var keys = (from record in _state.Keys
                    where record.Key.StartsWith(prefix, StringComparison.Ordinal)
                    let number = FieldOf(record.Value, query.Index.Kind)
                    where number >= query.From && number <= query.Through
                    orderby number
                    select record.Key).ToList();
        if (query.IsReverse) keys.Reverse();

        return query.IsCount ? $"{keys.Count}" : List(keys.Take(query.PageSize * query.Pages).Select(Describe));
    }

    private string Inspect(Step.Inspect seen)
    {
        if (Find(seen.Key) is not { } value) return "nothing";

        var fits = (value.CreateRevision == ModelValue.Unseen || value.CreateRevision == seen.CreateRevision)
            && (value.ModRevision == ModelValue.Unseen || value.ModRevision == seen.ModRevision)
            && (seen.Version is null || value.Version == seen.Version);
        if (!fits) return value.ToString();

        var learned = value with { CreateRevision = seen.CreateRevision, ModRevision = seen.ModRevision };
        return Change(_state with { Keys = _state.Keys.SetItem(seen.Key, learned) }, value.Text);
    }

    private string Put(Step.Put put)
    {
        var previous = IsOneShot ? Scan(new(new KeySpan(put.Key))) : "";
        var keptTtl = put.KeepsTtl ? Find(put.Key)?.Lifetime.TtlMs : null;

        Write(put.Key, put.Value, keptTtl > 0 ? new Lifetime(TtlMs: keptTtl.Value) : put.Lifetime);
        return previous;
    }

    private string Delete(Step.Delete delete)
    {
        var keys = KeysIn(delete.Keys);
        var result = delete.ReturnsPrevious ? List(keys.Select(Describe)) : $"{keys.Count}";

        foreach (var key in keys) _written.Remove(key);
        return Change(_state with { Keys = _state.Keys.RemoveRange(keys) }, IsOneShot ? result : "");
    }

    private string Increment(Step.Increment increment)
    {
        var sum = $"{(NumberOf(increment.Key) ?? 0) + increment.Delta}";
        var staysBlind = increment.IsBlind
            && (_addedKeys.Contains(increment.Key) || !_written.ContainsKey(increment.Key));

        Write(increment.Key, sum, Find(increment.Key) is null ? new Lifetime() : null);
        if (staysBlind) _addedKeys.Add(increment.Key);
        return increment.IsBlind ? "" : sum;
    }

    private string Update(Step.Update update)
    {
        var stored = Find(update.Key);
        if (UpdatedValue(update) is not { } text) return "";

        var hasChanged = text != stored?.Text;
        if (update.Lifetime != default || stored is null) Write(update.Key, text, LifetimeOfNewKey(update));
        else if (hasChanged) Write(update.Key, text, lifetime: null);

        return IsOneShot ? $"{update.Key}={(update.OmitsValue ? "" : text)} {hasChanged}" : "";
    }

    private static Lifetime LifetimeOfNewKey(Step.Update update) =>
        update.Lifetime != default ? update.Lifetime : new Lifetime(TtlMs: update.InitialTtlMs);

    private string? UpdatedValue(Step.Update update)
    {
        if (update.Kind is UpdateKind.JsonPatch or UpdateKind.JsonMergePatch) return Patched(update);

        var stored = NumberOf(update.Key);
        var number = update.Kind switch
        {
            UpdateKind.KeepMinimum => Math.Min(stored ?? long.MaxValue, update.Number),
            UpdateKind.KeepMaximum => Math.Max(stored ?? long.MinValue, update.Number),
            _ => (stored ?? 0) + update.Number,
        };

        var isOutOfBounds = update.Kind == UpdateKind.BoundedIncrement && number is < 0 or > GeneratedKeys.CounterMax;
        return isOutOfBounds ? Refuse(KvErrorReason.OutOfBounds) : $"{number}";
    }

    private string? Patched(Step.Update update)
    {
        var stored = Find(update.Key);
        if (stored is null && update.Kind == UpdateKind.JsonPatch) return Refuse(KvErrorReason.KeyNotFound);

        var record = JsonNode.Parse(stored?.Text ?? "{}")!;
        record["seat"] = update.Number;
        record["stamp"] = update.Stamp;
        return record.ToJsonString();
    }

    private string PutNumbered(Step.Update update)
    {
        var number = (NumberOf(update.Key) ?? 0) + 1;
        var key = $"{GeneratedKeys.LedgerPrefix}{number:D20}";

        Write(update.Key, $"{number}", new Lifetime());
        Write(key, $"{update.Stamp}", LifetimeOfNewKey(update));
        return IsOneShot ? $"{key}={(update.OmitsValue ? "" : number)} {true}" : "";
    }

    private string? SetTtl(Step.SetTtl ttl)
    {
        if (Find(ttl.Key) is not { } stored) return Refuse(KvErrorReason.KeyNotFound);

        var keepsLease = ttl.TtlMs == 0 && stored.Lifetime.Lease != 0;
        Write(ttl.Key, stored.Text, keepsLease ? null : new Lifetime(TtlMs: ttl.TtlMs));
        return "[]";
    }

    /// <summary>All writes of a key in one transaction count as one. A null lifetime keeps the present one.</summary>
    private void Write(string key, string text, Lifetime? lifetime)
    {
        var original = _before.Keys.GetValueOrDefault(key);
        var value = new ModelValue(text, lifetime ?? Find(key)!.Lifetime, Version: (original?.Version ?? 0) + 1,
            CreateRevision: original?.CreateRevision ?? ModelValue.Unseen, ModRevision: ModelValue.Unseen);

        _addedKeys.Remove(key);
        _written[key] = lifetime?.Lease ?? _written.GetValueOrDefault(key);
        _state = _state with { Keys = _state.Keys.SetItem(key, value) };
    }

    private string Change(ModelState next, string result = "")
    {
        _state = next;
        return result;
    }

    private string? Refuse(KvErrorReason reason)
    {
        _refusals.Add(reason.ToString());
        return null;
    }

    private bool HasDuplicateCodes() => GeneratedKeys.Records.Select(Find).OfType<ModelValue>()
        .Select(record => FieldOf(record, IndexKind.Unique)).OfType<int>()
        .CountBy(code => code).Any(count => count.Value > 1);

    private string Describe(string key)
    {
        var value = Find(key)!;
        return IsOneShot
            ? OneShotSteps.Describe(key, value.Text, value.Lifetime.Lease, hasTtl: value.Lifetime.TtlMs != 0)
            : $"{key}={value.Text}";
    }

    private ModelValue? Find(string key) => _state.Keys.GetValueOrDefault(key);

    private long? NumberOf(string key) =>
        Find(key) is { } value ? long.Parse(value.Text, CultureInfo.InvariantCulture) : null;

    private List<string> KeysIn(KeySpan keys) => [.. _state.Keys.Keys.Where(keys.Contains)];
}
