using Google.Protobuf;
using KvStore.Client.Internal.Transactions;
using KvStore.Client.Transactions;
using KvStore.Jepsen.Workloads.Serializability;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Node;
using KvStore.StateMachine;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Metamorphic.WholeStack.Transactions;

/// <summary>
/// Finds out on which path each commit was validated. It recognizes a commit among the reports of the coordinators by
/// its conditions and operations. A commit that none has reported was a single log entry.
/// </summary>
internal sealed class CommitPaths : ICommitObserver
{
    private readonly Dictionary<string, List<(long Time, CommitProtocol Protocol)>> _validations = [];
    private readonly StackWorld _world;
    private readonly CommitCoverage _coverage;

    public CommitPaths(StackWorld world, CommitCoverage coverage)
    {
        _world = world;
        _coverage = coverage;
        world.Primary.Core.Replicas.Validated = Validated;
    }

    public void AttemptEnded(GeneratedCall call, IKvTransactionContext attempt, bool hasCommitted)
    {
        var sent = (ClientTransactionAttempt)attempt;
        var commit = TransactionOf(sent.Reads.ToConditions(), sent.Writes.ToOperations(sent.Keyspace.Limits), []);

        // The queue of a contended key can find a conflict without asking a node.
        Count(call, commit, hasCommitted, isSentAsItIs: sent.Turn is null);
    }

    public void OneShotEnded(GeneratedCall call, Step.Branch transaction, bool hasSucceeded)
    {
        var commit = TransactionOf(transaction.When.Select(OneShotSteps.CompareOf),
            transaction.Then.Select(OneShotSteps.OperationOf), transaction.Else.Select(OneShotSteps.OperationOf));

        Count(call, commit, hasSucceeded, isSentAsItIs: true);
    }

    private static Transaction TransactionOf(IEnumerable<KvCompare> when, IEnumerable<KvOperation> then,
        IEnumerable<KvOperation> otherwise) =>
        Transaction.Parser.ParseFrom(KvOperation.Nested(when, then, otherwise).Message.Transaction.ToByteArray());

    private static string IdentityOf(Transaction commit) => string.Join(' ',
        commit.Compares.Concat<IMessage>(commit.Success).Concat(commit.Failure)
            .Select(message => message.ToByteString().ToBase64()).Order(StringComparer.Ordinal));

    private void Validated(WriteBatch batch, CommitProtocol protocol)
    {
        if (batch.Commands.First.Kind != CommandKind.Transaction) return;

        var identity = IdentityOf(batch.Commands.ReadTransaction());
        _validations.TryAdd(identity, []);
        _validations[identity].Add((_world.Clock.Now.Nanoseconds, protocol));
    }

    private void Count(GeneratedCall call, Transaction commit, bool hasCommitted, bool isSentAsItIs)
    {
        if (commit.Compares.Count == 0) return;

        var protocols = (_validations.GetValueOrDefault(IdentityOf(commit)) ?? [])
            .Where(validation => validation.Time >= call.Began).Select(validation => validation.Protocol).ToList();
        foreach (var protocol in protocols.Distinct())
            _coverage.Add(Enum.Parse<CommitPath>($"{protocol}"), call, hasCommitted);
        if (protocols.Count > 0 || !isSentAsItIs) return;

        // A range may have moved since the commit, so that the transaction now spans groups.
        var ranges = _world.Primary.Core.NewestMap()!.Ranges;
        if (TransactionPlan.Cut(commit, KeyspaceId.Default, ranges).Parts is [var only])
            _coverage.Add(only.Ranges.Count == 1 ? CommitPath.OneRange : CommitPath.OneGroup, call, hasCommitted);
    }
}
