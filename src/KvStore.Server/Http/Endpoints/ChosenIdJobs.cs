extern alias sdk;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Protocol.Queues;
using KvStore.Protocol.V1;
using KvStore.StateMachine.Transactions;
using sdk::KvStore.Client.Internal.Recipes.Jobs;
using sdk::KvStore.Client.Transactions;

namespace KvStore.Server.Http.Endpoints;

/// <summary>
/// The jobs that a transaction enqueues with ids of the caller's choice. Each is a nested transaction that writes the
/// id's locator. A transaction may write a key only once, and its conditions do not see its own writes, so two uses of
/// one id are resolved here.
/// </summary>
/// <remarks>
/// No operation aborts a transaction. If the id of a required job is in use, the nested transaction therefore keeps the
/// value of a key that never exists, the job's marker, for which the state machine refuses the whole transaction.
/// </remarks>
internal sealed class ChosenIdJobs
{
    private readonly Dictionary<TransactionOperation, Job> _jobs = new(ReferenceEqualityComparer.Instance);

    private sealed record Job(QueueKeys Keys, string Id, ByteString Payload, long DueUnixMs)
    {
        public string Locator { get; } = Keys.Locators + Id;

        /// <summary>Null if the transaction may commit without the job.</summary>
        public string? Marker { get; init; }

        public KvOperation? Refusal => Marker is null ? null : KvOperation.SetTimeToLive(Marker, timeToLive: null);
    }

    /// <summary>Returns the operation that adds the job if its id is free.</summary>
    public TransactionOperation Add(QueueKeys keys, string id, ByteString payload, long dueUnixMs, bool isOptional)
    {
        // An id contains no slash, so the marker is no locator. Its number keeps two jobs from writing the same key.
        var job = new Job(keys, id, payload, dueUnixMs)
        {
            Marker = isOptional ? null : $"{keys.Locators}{_jobs.Count}/{id}",
        };
        var operation = QueueTable.AddIfAbsent(keys, id, payload.Memory, dueUnixMs).Message;
        if (job.Refusal is { } refusal) operation.Transaction.Failure.Add(refusal.Message);
        _jobs[operation] = job;
        return operation;
    }

    /// <summary>Returns the caller's error if a job's marker has caused a refusal, and otherwise null.</summary>
    public NodeError? Explain(NodeError? error)
    {
        if (error is not { Reason: NodeErrorReason.KeyNotFound }) return null;
        var refused = _jobs.Values.FirstOrDefault(job => job.Marker is { } marker
            && error.Message.Contains(KeyText.Of(ByteString.CopyFromUtf8(marker).Span), StringComparison.Ordinal));
        return refused is null ? null : error with
        {
            Reason = NodeErrorReason.AlreadyExists,
            Message = $"enqueue: a job with the id '{refused.Id}' is waiting, running or a dead letter; nothing "
                + "changed. To commit without the job, use try_enqueue, tryEnqueue or \"ifAbsent\": true (see the "
                + "upgrade steps of 0.10.0)",
        };
    }

    /// <summary>
    /// Makes each enqueue find its id in use if an earlier operation of the same branch, or of a branch around it,
    /// enqueues that id.
    /// </summary>
    public void RefuseRepeatedIds(TransactionRequest request)
    {
        if (_jobs.Count > 1) RefuseRepeatedIds(request, used: []);
    }

    /// <summary>Lets the effects of a completion enqueue a successor with the id that the completion frees.</summary>
    public void AdmitSuccessor(TransactionRequest effects, QueueKeys keys, JobReceipt completed, JobEnding ending)
    {
        var locator = keys.Locators + completed.Id;
        if (effects.Success.FirstOrDefault(each => _jobs.GetValueOrDefault(each)?.Locator == locator) is not { } add)
            return;

        var successor = _jobs[add];
        var key = keys.WaitingJob(successor.Id, successor.DueUnixMs, attempts: 0);
        // Under the key of the completed job, the successor would inherit its count of attempts.
        if (key == completed.Key.ToStringUtf8())
            key = keys.WaitingJob(successor.Id, successor.DueUnixMs + 1, attempts: 0);
        var writes = QueueTable.WaitingWrites(keys, successor.Id, key, successor.Payload.Memory);
        var otherwise = successor.Refusal ?? KvOperation.Delete(locator);
        add.Transaction =
            KvOperation.Nested([KvCompare.Missing(key)], writes.ToOperations(), [otherwise]).Message.Transaction;
        ending.Writes.Omit(locator);
    }

    private void RefuseRepeatedIds(TransactionRequest request, HashSet<string> used)
    {
        foreach (var branch in (IEnumerable<TransactionOperation>[])[request.Success, request.Failure])
        {
            List<string> added = [];
            foreach (var operation in branch)
            {
                if (_jobs.GetValueOrDefault(operation) is not { } job)
                {
                    if (operation.Transaction is { } nested) RefuseRepeatedIds(nested, used);
                }
                else if (used.Add(job.Locator)) added.Add(job.Locator);
                else operation.Transaction = Failing(job);
            }
            used.ExceptWith(added);
        }
    }

    private static TransactionRequest Failing(Job job) => KvOperation.Nested(
        [KvCompare.Exists(job.Locator), KvCompare.Missing(job.Locator)], [],
        job.Refusal is { } refusal ? [refusal] : []).Message.Transaction;
}
