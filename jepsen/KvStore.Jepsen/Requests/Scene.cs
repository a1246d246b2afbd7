using Google.Protobuf;
using KvStore.Jepsen.Requests.Generation;
using KvStore.Protocol.V1;

namespace KvStore.Jepsen.Requests;

/// <summary>
/// The keyspaces, indexes and users with which a cluster starts. The calls are repeated during the run, because
/// generated requests remove what they create. Those requests themselves create the leases, locks, queues and jobs.
/// </summary>
internal static class Scene
{
    public static IEnumerable<(string Method, IMessage Request)> Users =>
    [
        ("Users/Initialize", new AddUserRequest { Name = "jepsen" }),
        ("Users/AddUser", new AddUserRequest { Name = "jepsen" }),
        ("Users/GrantRole", new UserRoleRequest { User = "jepsen", Role = "admin" }),
        ("Users/AddRole", new NameRequest { Name = "a" }),
        ("Users/GrantRights", new Role
        {
            Name = "a", Permissions = { new Permission { Keyspace = "default", Start = Bytes("f"), Rights = 3 } },
        }),
        ("Users/AddUser", new AddUserRequest { Name = "a", Password = Vocabulary.Password, Roles = { "a" } }),
        ("Users/SignIn", new SignInRequest { Name = "a", Password = Vocabulary.Password }),
    ];

    public static IEnumerable<(string Method, IMessage Request)> Data =>
    [
        ("Keyspaces/Create", new CreateKeyspaceRequest { Name = "a", Sharding = Sharding.Anywhere, OwnLocks = true }),
        ("Keyspaces/Create", new CreateKeyspaceRequest { Name = "b", Etcd = true }),
        .. from keyspace in new[] { "default", "a" }
        from call in new[]
        {
            Index(keyspace, "files/", "a", unique: true, new IndexField { Pointer = "/text" }),
            Index(keyspace, "files/", "b", unique: false, new() { Pointer = "/tags", Each = true, Lowercase = true },
                new() { Pointer = "/at", Type = IndexFieldType.Time }),
            Index(keyspace, "z/", "a", unique: true, new IndexField { Pointer = "/n", Type = IndexFieldType.Integer }),
            Index(keyspace, "files/", "root", unique: true, new() { Type = IndexFieldType.Tenant, Subprefix = "3" },
                new() { Pointer = "/n", Type = IndexFieldType.Integer }),
        }
        select call,
        ("Lease/Grant", new LeaseGrantRequest { TtlMs = 60_000, Keyspace = "system", NearKey = Bytes("lock/a") }),
        ("Keyspaces/SetQuota", new SetKeyspaceQuotaRequest { Name = "default" }),
        ("Keyspaces/SetQuota", new SetKeyspaceQuotaRequest { Name = "etcd" }),
        .. Enumerable.Range(0, 4).Select(node => ("/etcdserverpb.Maintenance/Alarm", new Etcd.V3.AlarmRequest
        {
            Action = Etcd.V3.AlarmRequest.Types.AlarmAction.Deactivate, Alarm = Etcd.V3.AlarmType.Nospace,
            MemberID = (ulong)node,
        })),
        ("Cluster/GetMap", new GetMapRequest()),
    ];

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static (string, IMessage) Index(string keyspace, string prefix, string name, bool unique,
        params IndexField[] fields) => ("Indexes/Create", new CreateIndexRequest
        {
            Definition = new()
            {
                Index = new() { Keyspace = keyspace, Prefix = Bytes(prefix), Name = name }, Unique = unique,
                Fields = { fields },
            },
        });
}
