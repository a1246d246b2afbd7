using Grpc.Core;

namespace KvStore.Etcd;

/// <summary>An error of the etcd API. Clients recognize it by its exact status code and text.</summary>
internal sealed class EtcdError
{
    public static readonly EtcdError EmptyKey = new(StatusCode.InvalidArgument, "key is not provided");
    public static readonly EtcdError KeyNotFound = new(StatusCode.InvalidArgument, "key not found");
    public static readonly EtcdError ValueProvided = new(StatusCode.InvalidArgument, "value is provided");
    public static readonly EtcdError LeaseProvided = new(StatusCode.InvalidArgument, "lease is provided");
    public static readonly EtcdError DuplicateKey =
        new(StatusCode.InvalidArgument, "duplicate key given in txn request");
    public static readonly EtcdError InvalidSortOption = new(StatusCode.InvalidArgument, "invalid sort option");
    public static readonly EtcdError RequestTooLarge = new(StatusCode.InvalidArgument, "request is too large");
    public static readonly EtcdError TooManyOperations =
        new(StatusCode.InvalidArgument, "too many operations in txn request");
    public static readonly EtcdError UserNameEmpty = new(StatusCode.InvalidArgument, "user name is empty");
    public static readonly EtcdError AuthenticationFailed =
        new(StatusCode.InvalidArgument, "authentication failed, invalid user ID or password");
    public static readonly EtcdError Compacted =
        new(StatusCode.OutOfRange, "mvcc: required revision has been compacted");
    public static readonly EtcdError FutureRevision =
        new(StatusCode.OutOfRange, "mvcc: required revision is a future revision");
    public static readonly EtcdError LeaseTtlTooLarge = new(StatusCode.OutOfRange, "too large lease TTL");
    public static readonly EtcdError LeaseNotFound = new(StatusCode.NotFound, "requested lease not found");
    public static readonly EtcdError MemberNotFound = new(StatusCode.NotFound, "member not found");
    public static readonly EtcdError LeaseExists = new(StatusCode.FailedPrecondition, "lease already exists");
    public static readonly EtcdError AuthenticationNotEnabled =
        new(StatusCode.FailedPrecondition, "authentication is not enabled");
    public static readonly EtcdError RootUserMissing = new(StatusCode.FailedPrecondition, "root user does not exist");
    public static readonly EtcdError RootRoleMissing =
        new(StatusCode.FailedPrecondition, "root user does not have root role");
    public static readonly EtcdError UserExists = new(StatusCode.FailedPrecondition, "user name already exists");
    public static readonly EtcdError UserNotFound = new(StatusCode.FailedPrecondition, "user name not found");
    public static readonly EtcdError RoleExists = new(StatusCode.FailedPrecondition, "role name already exists");
    public static readonly EtcdError RoleNotFound = new(StatusCode.FailedPrecondition, "role name not found");
    public static readonly EtcdError RoleNameEmpty = new(StatusCode.InvalidArgument, "role name is empty");
    public static readonly EtcdError RoleNotGranted =
        new(StatusCode.FailedPrecondition, "role is not granted to the user");
    public static readonly EtcdError PermissionNotGiven = new(StatusCode.InvalidArgument, "permission not given");
    public static readonly EtcdError PermissionNotGranted =
        new(StatusCode.FailedPrecondition, "permission is not granted to the role");
    public static readonly EtcdError InvalidAuthManagement = new(StatusCode.InvalidArgument, "invalid auth management");
    public static readonly EtcdError NotLeader = new(StatusCode.FailedPrecondition, "not leader");
    public static readonly EtcdError BadLeaderTransferee = new(StatusCode.FailedPrecondition, "bad leader transferee");
    public static readonly EtcdError NoSpace = new(StatusCode.ResourceExhausted, "mvcc: database space exceeded");
    public static readonly EtcdError TooManyRequests = new(StatusCode.ResourceExhausted, "too many requests");
    public static readonly EtcdError NoLeader = new(StatusCode.Unavailable, "no leader");
    public static readonly EtcdError LeaderChanged = new(StatusCode.Unavailable, "leader changed");
    public static readonly EtcdError Stopped = new(StatusCode.Unavailable, "server stopped");
    public static readonly EtcdError TimedOut = new(StatusCode.Unavailable, "request timed out");
    public static readonly EtcdError PermissionDenied = new(StatusCode.PermissionDenied, "permission denied");
    public static readonly EtcdError InvalidAuthToken = new(StatusCode.Unauthenticated, "invalid auth token");
    public static readonly EtcdError DeadlineExceeded = new(StatusCode.DeadlineExceeded, "context deadline exceeded");

    /// <summary>The keyspace is being migrated. This error is specific to KvStore.</summary>
    public static readonly EtcdError Migrating = new(StatusCode.Unavailable,
        "the keyspace is closed while it is migrated from etcd; see kvctl etcd migrate --help");

    private EtcdError(StatusCode code, string text) => Status = new Status(code, $"etcdserver: {text}");

    public Status Status { get; }

    public RpcException ToException() => new(Status);

    public bool Matches(RpcException error) =>
        error.StatusCode == Status.StatusCode && error.Status.Detail == Status.Detail;
}
