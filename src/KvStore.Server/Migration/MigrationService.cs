using System.Text;
using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Node.Time;
using KvStore.Node.Writes;
using KvStore.Protocol.V1;
using KvStore.Server.Access;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KeyValue = KvStore.Protocol.V1.KeyValue;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;

namespace KvStore.Server.Migration;

/// <summary>Implements kvstore.v1.Migration. Each call is one command in the log of the keyspace's group.</summary>
internal sealed class MigrationService(WritePath writes, RangeResolver ranges, RequestLimits limits, AccessGate gate,
    ITimeSource time)
{
    private const int SourceLengthMax = 256;
    private const int KeyBytesShown = 100;

    public async Task<MigrationStatus> Describe(DescribeMigrationRequest request, RequestContext context)
    {
        var status = await ProposeAsync(request.Keyspace, () => new Migrate(), context).ConfigureAwait(false);
        if (!gate.IsGuarding) return status;

        status.Protection = await gate.ConfirmModeAsync(context.CancellationToken).ConfigureAwait(false) switch
        {
            SecurityMode.Users or SecurityMode.EtcdRoot => KeyspaceProtection.Users,
            SecurityMode.Certificates => KeyspaceProtection.Certificates,
            // Without TLS, every client can back up a keyspace, even if it has etcd users.
            _ => KeyspaceProtection.None,
        };
        return status;
    }

    public Task<MigrationStatus> Begin(BeginMigrationRequest request, RequestContext context) =>
        ProposeAsync(request.Keyspace, () =>
        {
            if (request.Source.Length is 0 or > SourceLengthMax)
                throw NodeException.Invalid($"source: must have 1 to {SourceLengthMax} characters");
            if (request.BaseRevision == 0) throw NodeException.Invalid("base_revision: revisions begin at 1");
            return new Migrate { Begin = new() { Source = request.Source, BaseRevision = request.BaseRevision } };
        }, context);

    public Task<MigrationStatus> Load(LoadRecordsRequest request, RequestContext context) =>
        ProposeAsync(request.Keyspace, () =>
        {
            var sizes = limits.Of(RangeOf(request.Keyspace));
            var load = new LoadRecords { After = request.After, Skip = request.Skip, Through = request.Through };
            load.Records.Add(request.Records.Select(record => ToRecord(record, sizes)));
            return new Migrate { Migration = request.Id, Load = load };
        }, context);

    public Task<MigrationStatus> Complete(CompleteMigrationRequest request, RequestContext context) =>
        ProposeAsync(request.Keyspace, () => new Migrate
        {
            Migration = request.Id,
            Complete = new()
            {
                Revision = request.Revision, Leases = { request.Leases.Select(ToRecord) },
                LeaseBytesMax = (ulong)limits.LeaseBytesMax, HasBaseWrites = request.HasBaseWrites,
            },
        }, context);

    public Task<MigrationStatus> Abandon(AbandonMigrationRequest request, RequestContext context) =>
        ProposeAsync(request.Keyspace, () => new Migrate { Migration = request.Id, Abandon = new() }, context);

    private static LoadedRecord ToRecord(KeyValue record, CommandLimits sizes)
    {
        if (record.Key.IsEmpty)
            throw NodeException.Invalid($"records: a key at revision {record.ModRevision} is empty");
        if (record.Key.Length > sizes.LongestKey)
            throw NodeException.Invalid(
                $"{NameOf(record)} has {record.Key.Length} bytes, but the limit is {sizes.LongestKey}; raise the "
                + "setting ValueBytesMax");
        if (record.Value.Length > sizes.ValueBytesMax)
            throw NodeException.Invalid(
                $"{NameOf(record)} has a value of {record.Value.Length} bytes, but the limit is "
                + $"{sizes.ValueBytesMax}; raise the setting ValueBytesMax");
        return new LoadedRecord
        {
            Key = record.Key, Value = record.Value, CreateRevision = record.CreateRevision,
            ModRevision = record.ModRevision, Version = record.Version, Lease = record.Lease,
        };
    }

    private static LoadedLease ToRecord(MigratedLease lease) =>
        lease.Id == 0 || lease.TtlSeconds == 0 || lease.TtlSeconds > LeaseLimits.TimeToLiveMax.TotalSeconds
            ? throw NodeException.Invalid(
                $"leases: the id {lease.Id} or the TTL of {lease.TtlSeconds} s is out of range")
            : new LoadedLease { Lease = lease.Id, TimeToLiveUs = lease.TtlSeconds * 1_000_000 };

    private static string NameOf(KeyValue record) =>
        $"the key '{Encoding.UTF8.GetString(record.Key.Span[..Math.Min(record.Key.Length, KeyBytesShown)])}' at "
        + $"revision {record.ModRevision}";

    private async Task<MigrationStatus> ProposeAsync(string keyspace, Func<Migrate> build, RequestContext context)
    {
        var range = RangeOf(keyspace);
        var command = build();
        (command.RangeId, command.Epoch) = (range.Id.Value, range.Epoch);
        var done = new TaskCompletionSource<CommandResult>(TaskCreationOptions.RunContinuationsAsynchronously);
        writes.Propose(range.Group, new GroupCommand { Migrate = command },
            CallTimeLimit.Deadline(context, time),
            CallRetry.UntilAnswered, (_, result, error) =>
            {
                if (error is null) done.SetResult(result);
                else done.SetException(new NodeException(error));
            });
        return StatusOf(await done.Task.ConfigureAwait(false), ranges.KeyspaceOf(range));
    }

    private RangeDescriptor RangeOf(string keyspace)
    {
        var range = ranges.Resolve(keyspace, [], route: null);
        return range.IsEtcd ? range
            : throw new NodeException(NodeErrorCode.FailedPrecondition,
                $"keyspace '{ranges.KeyspaceOf(range)}' is not an etcd "
                + "keyspace; migrate into 'etcd', or into a keyspace that was created for the etcd API");
    }

    private static MigrationStatus StatusOf(CommandResult result, string keyspace)
    {
        if (result.Status == CommandStatus.FailedPrecondition)
            throw NodeException.Refused(result, NodeErrorCode.FailedPrecondition,
                $"keyspace '{keyspace}': {result.DescribeRefusal()}");
        if (result.Status != CommandStatus.Ok)
            throw NodeException.Refused(result, NodeErrorCode.Unavailable,
                $"keyspace '{keyspace}' is moving, or has not been created in its group yet; try again");
        var progress = MigrationProgress.Parser.ParseFrom(result.Response);
        var state = progress.State ?? new MigrationState();
        return new MigrationStatus
        {
            Id = state.Id, Source = state.Source, BaseRevision = state.BaseRevision, Revision = state.Revision,
            Completed = state.Completed, Keys = progress.Keys,
        };
    }
}
