using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Placement;

/// <summary>The rules for the names and ids of keyspaces.</summary>
internal static class KeyspaceRules
{
    public const int KeyspacesMax = 256;

    private const int NameLengthMax = 63;

    /// <summary>
    /// Returns the id of the keyspace that is created at this map revision. A recovery from quorum loss skips
    /// revisions, so no id is used twice even if the meta group has lost the creation of a keyspace.
    /// </summary>
    public static KeyspaceId IdAt(ulong mapRevision) => new(KeyspaceId.System.Value + mapRevision);

    /// <summary>The map revision that created the keyspace, or 0 for a built-in keyspace.</summary>
    public static ulong CreatedAt(KeyspaceId id) =>
        IsBuiltIn(id) ? 0 : (id.Value & ~KeyspaceId.IndexBit) - KeyspaceId.System.Value;

    public static bool IsBuiltIn(KeyspaceId id) => id.Value <= KeyspaceId.System.Value;

    /// <summary>
    /// Whether the keyspace has been dropped. Returns false for a keyspace that is missing only because it was created
    /// after this revision of the map.
    /// </summary>
    public static bool IsGone(ClusterMap map, KeyspaceId id) =>
        !IsBuiltIn(id) && CreatedAt(id) <= map.Revision && map.Find(id) is null;

    /// <summary>Why the name is invalid, or null if it is valid.</summary>
    public static Refusal? NameRefusal(string name) =>
        name.Length is > 0 and <= NameLengthMax && name[0] is not ('-' or '_')
        && name.All(c => char.IsAsciiLetterLower(c) || char.IsAsciiDigit(c) || c is '-' or '_') ? null
            : new(RefusalCode.InvalidKeyspaceName, NameLengthMax);

    /// <summary>Why the keyspace cannot be created, or null if it can.</summary>
    public static Refusal? CreationRefusal(ClusterMap map, KeyspaceRecord wanted) => NameRefusal(wanted.Name)
        ?? map.FindKeyspace(wanted.Name) switch
        {
            { Drop: null } => new(RefusalCode.KeyspaceExists, wanted.Name),
            not null => new(RefusalCode.KeyspaceIsBeingDropped, wanted.Name),
            _ when map.Keyspaces.Count(each => !each.Id.IsIndex) >= KeyspacesMax =>
                new(RefusalCode.TooManyKeyspaces, KeyspacesMax),
            _ => HandOffRules.NewRangeRefusal(map),
        };
}
