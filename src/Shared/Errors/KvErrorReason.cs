// The node compiles this file too, because it references neither the SDK nor the public protocol.
#if KVSTORE_NODE
namespace KvStore.Node;

/// <summary>Distinguishes causes that share an error code. The numbers are those of kvstore.v1 ErrorReason.</summary>
public enum NodeErrorReason
{
    /// <summary>The error comes from a node of release 0.3.0 or earlier, which reports no reasons.</summary>
    Unspecified = 0,
    /// <summary>The error has no cause more specific than its code.</summary>
    Other = 1,
#else
namespace KvStore.Client;

/// <summary>
/// Distinguishes causes of errors that share an exception type, so that programs need not parse messages. Later
/// releases may add members.
/// </summary>
public enum KvErrorReason
{
    /// <summary>No more specific cause is known.</summary>
    None = 0,
#endif
    /// <summary>A node's disk is nearly full, so the node refuses writes.</summary>
    DiskFull = 2,
    /// <summary>The group's leases and their keys have reached LeaseMebibytesMax.</summary>
    LeaseTableFull = 3,
    /// <summary>The node or its replica of the group is stopping or has stopped.</summary>
    Stopping = 4,
    /// <summary>The keyspace is closed while it is migrated from etcd.</summary>
    Migrating = 5,
    /// <summary>A transaction writes a key twice in one branch.</summary>
    DuplicateKey = 6,
    /// <summary>A JSON Patch, or a put that keeps the current value or lease, found no key.</summary>
    KeyNotFound = 7,
    /// <summary>The lease, user, role, index or numbered key to be created exists, or the cluster has users.</summary>
    AlreadyExists = 8,
    /// <summary>The client's certificate does not name a user of the cluster.</summary>
    UnknownUser = 9,
    /// <summary>The node has lost its data and waits for kvctl node replace.</summary>
    NodeWiped = 10,
    /// <summary>The node was removed from the cluster.</summary>
    NodeRemoved = 11,
    /// <summary>A node is close to its memory limit.</summary>
    MemoryFull = 12,
    /// <summary>
    /// The call needs a higher cluster version. Upgrade all nodes, then run <c>kvctl cluster upgrade</c>.
    /// </summary>
    ClusterVersionTooLow = 13,
    /// <summary>The write's client session was opened in another group, for example before its range moved.</summary>
    SessionElsewhere = 14,
    /// <summary>An unexpected exception on a node failed the request. A retry would probably fail too.</summary>
    InternalError = 15,
    /// <summary>An idempotency key of the HTTP API was already used for a different request.</summary>
    IdempotencyKeyReused = 30,
    /// <summary>A request with an idempotency key was executed, but its large result is no longer available.</summary>
    ResultDiscarded = 31,
    /// <summary>An update found a value that is not a decimal 64-bit integer.</summary>
    NotAnInteger = 40,
    /// <summary>The result of an update would overflow a 64-bit integer.</summary>
    Overflow = 41,
    /// <summary>The result of an increment would be out of bounds, or a counter is negative.</summary>
    OutOfBounds = 42,
    /// <summary>A patch found a value that is not JSON with unique member names.</summary>
    NotJson = 43,
    /// <summary>A patch is not JSON, or has a malformed operation.</summary>
    InvalidPatch = 44,
    /// <summary>A test operation of a JSON Patch failed.</summary>
    PatchTestFailed = 45,
    /// <summary>A JSON Patch names a path that the document lacks.</summary>
    PatchPathNotFound = 46,
    /// <summary>A patch, a document or the result exceeds 1 MiB.</summary>
    JsonTooLarge = 47,
    /// <summary>A patch, a document or the result has more than 64 levels.</summary>
    JsonTooDeep = 48,
    /// <summary>A JSON Patch has more than 1,000 operations.</summary>
    TooManyPatchOperations = 49,
    /// <summary>The updates of a transaction would process more than 16 MiB.</summary>
    UpdatesTooLarge = 50,
    /// <summary>The node cannot reach a majority of the nodes, so another node may serve the call.</summary>
    Isolated = 51,
    /// <summary>Another record has the same values in a unique index.</summary>
    UniqueViolation = 70,
    /// <summary>An indexed value is not JSON, has a field of the wrong type, or exceeds a limit.</summary>
    NotIndexable = 71,
    /// <summary>The index is being built or dropped, or its build has failed.</summary>
    IndexNotReady = 72,
    /// <summary>The prefix has no index of this name.</summary>
    IndexNotFound = 73,
    /// <summary>The cluster refuses writes, because it is a standby, read-only or being restored.</summary>
    Standby = 80,
    /// <summary>The standby is loading the keyspace from a full backup, so it cannot be read yet.</summary>
    StandbyLoading = 330,
    /// <summary>The bearer token is not a valid JWT, or lacks a required claim.</summary>
    TokenMalformed = 100,
    /// <summary>The bearer token is larger than 16 KiB.</summary>
    TokenTooLarge = 101,
    /// <summary>The bearer token has no signature.</summary>
    TokenUnsigned = 102,
    /// <summary>The bearer token is signed with an algorithm that is not accepted.</summary>
    TokenAlgorithm = 103,
    /// <summary>The signature of the bearer token is wrong.</summary>
    TokenSignature = 104,
    /// <summary>The issuer of the bearer token is not trusted.</summary>
    TokenIssuer = 105,
    /// <summary>The bearer token was issued for another audience.</summary>
    TokenAudience = 106,
    /// <summary>The token of an identity provider has expired or is not valid yet.</summary>
    TokenLifetime = 107,
    /// <summary>The key that signed the bearer token is not among its issuer's known keys.</summary>
    TokenKeyUnknown = 108,
}
