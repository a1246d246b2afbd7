using Google.Protobuf;
using KvStore.Node;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;
using KvStore.Storage.Engine;

namespace KvStore.Server.Access;

/// <summary>
/// The keys that an admitted caller may learn of from maps, errors and reports (docs/internals/decisions/users.md).
/// </summary>
/// <param name="rights">The caller's permissions, or null if none restrict it.</param>
internal sealed class KeyView(UserPermissions? rights, ClusterMap? map)
{
    /// <summary>The keyspace of the placeholder for a range in an error. No keyspace can have this name.</summary>
    private const string NoKeyspace = "-";

    /// <summary>Separates the parts of KEYSPACE:INDEX:NUMBER, the keyspace that stores an index's entries.</summary>
    private const char IndexSeparator = ':';

    private static readonly KeyView Unrestricted = new(null, null);
    private static readonly UserPermissions NoRights = new(new UserRecord(), []);
    private static readonly RangeDescriptor NoRange = new(default, 0, default, default, default, default);
    private static readonly KeyBounds[] AllKeys = [default];

    /// <summary>Whether the caller's cached map may have placeholders, from its current or earlier rights.</summary>
    public bool IsOfUser => rights is not null;

    public bool ReadsEverything => Reads(UserTable.AllKeyspaces, default);

    /// <summary>Without users of the cluster, only administrators can ask for maps and reports.</summary>
    public static KeyView Of(UserTable users, Caller caller, ClusterMap? map) =>
        users.IsEmpty || caller.Kind == CallerKind.Node ? Unrestricted
            : new KeyView(Authorizer.PermissionsOfAnyUser(users, caller) ?? NoRights, map);

    public bool Reads(string keyspace, KeyBounds keys) =>
        rights?.May(KeyPermissions.Read, keyspace, keys.Start.Span, keys.End) ?? true;

    public bool ReadsPrefix(string keyspace, ByteString prefix) => Reads(keyspace, KeyBounds.Prefix(prefix.Span));

    /// <summary>Whether the caller may read some key with this prefix, in which case it knows the prefix.</summary>
    public bool ReadsSomeOf(string keyspace, ByteString prefix) =>
        Readable(keyspace).Any(KeyBounds.Prefix(prefix.Span).Overlaps);

    public IReadOnlyList<KeyBounds> Readable(string keyspace) => rights?.Readable(keyspace) ?? AllKeys;

    /// <summary>Returns the name of a keyspace, without the name of an index that the caller may not read.</summary>
    public string NameOf(string keyspace) =>
        keyspace.Split(IndexSeparator) is [var owner, _, var number] && !ReadsIndex(keyspace)
            ? string.Join(IndexSeparator, owner, "hidden", number) : keyspace;

    /// <summary>
    /// Returns the largest interval around a key in which the caller may neither read nor write, or null if it may use
    /// the key. Writes count, because they must be routed too.
    /// </summary>
    public KeyBounds? GapAround(string keyspace, ReadOnlySpan<byte> key)
    {
        if (rights is null) return null;
        if (keyspace.Contains(IndexSeparator, StringComparison.Ordinal))
            return ReadsIndex(keyspace) ? null : default(KeyBounds);

        var gap = default(KeyBounds);
        foreach (var permitted in rights.Readable(keyspace).Concat(rights.Writable(keyspace)))
        {
            if (permitted.Contains(key)) return null;
            var isBeforeKey = !KeyBounds.IsBefore(key, permitted.End.Span);
            gap = gap.Within(isBeforeKey ? new(permitted.End, default) : new(default, permitted.Start));
        }
        return gap;
    }

    /// <summary>Whether a range's bound is within, or at the edge of, the keys that the caller may use.</summary>
    public bool Sees(string keyspace, ReadOnlySpan<byte> bound) =>
        GapAround(keyspace, bound) is not { } gap || bound.IsEmpty || bound.SequenceEqual(gap.Start.Span);

    /// <summary>
    /// Returns the error of a stale route, with a placeholder instead of a range that is unknown or has hidden bounds.
    /// </summary>
    /// <remarks>
    /// A new permission makes the placeholders in a client's map route wrongly, although the map's revision is the
    /// same. The .NET SDK reloads such a map only after an error has added a range to it, which this one always does.
    /// </remarks>
    public NodeError Disclose(NodeError error)
    {
        var isVisible = error is { Range: { } range, Keyspace: { } keyspace }
            && Sees(keyspace, range.Start.Span) && Sees(keyspace, range.End.Span) && NameOf(keyspace) == keyspace;
        return isVisible || !IsOfUser ? error : error with { Range = NoRange, Keyspace = NoKeyspace };
    }

    private bool ReadsIndex(string entries) =>
        map?.FindKeyspace(entries) is { Index: { } index } keyspace && map.Find(keyspace.Owner) is { } owner
            ? ReadsPrefix(owner.Name, index.Definition.Prefix) : ReadsEverything;
}
