using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Users;

/// <summary>The combined permissions of all roles of a user. Immutable.</summary>
internal sealed class UserPermissions
{
    /// <summary>
    /// The readable and writable keys of each explicitly named keyspace. They include the permissions that apply to all
    /// keyspaces.
    /// </summary>
    private readonly Dictionary<string, (KeyIntervalSet Read, KeyIntervalSet Write)> _named = [];
    private readonly (KeyIntervalSet Read, KeyIntervalSet Write) _others;

    public UserPermissions(UserRecord user, IReadOnlyList<RoleRecord> roles)
    {
        User = user;
        Admin = roles.Aggregate(AdminPermissions.None, (all, role) => all | (AdminPermissions)role.Admin);
        var permissions = roles.SelectMany(role => role.Permissions).ToList();
        // The backup permission implies read access to all keys, because a backup contains them all.
        if (Admin.HasFlag(AdminPermissions.Backups))
            permissions.Add(new PermissionRecord { Keyspace = UserTable.AllKeyspaces,
                Rights = (uint)KeyPermissions.Read });
        HasKeys = permissions.Count > 0;
        _others = SetsOf(UserTable.AllKeyspaces);
        foreach (var keyspace in permissions.Select(each => each.Keyspace).Distinct())
            _named[keyspace] = SetsOf(keyspace);

        (KeyIntervalSet, KeyIntervalSet) SetsOf(string keyspace) =>
            (SetOf(keyspace, KeyPermissions.Read), SetOf(keyspace, KeyPermissions.Write));

        KeyIntervalSet SetOf(string keyspace, KeyPermissions right)
        {
            var keys = new KeyIntervalSet.Builder();
            foreach (var each in permissions)
                if ((each.Keyspace == keyspace || each.Keyspace == UserTable.AllKeyspaces)
                    && ((KeyPermissions)each.Rights).HasFlag(right))
                    keys.Add(each.Start.Memory, each.End.Memory);
            return keys.Build();
        }
    }

    public UserRecord User { get; }

    public AdminPermissions Admin { get; }

    /// <summary>Whether the user may read or write at least one key.</summary>
    public bool HasKeys { get; }

    /// <summary>Whether a permission names this keyspace, as opposed to applying to all keyspaces.</summary>
    public bool Names(string keyspace) => _named.ContainsKey(keyspace);

    /// <summary>Whether some key of the keyspace may be read or written.</summary>
    public bool HasKeysIn(string keyspace) => _named.GetValueOrDefault(keyspace, _others) is var (read, write)
        && (read.Count > 0 || write.Count > 0);

    /// <param name="end">The exclusive end of the interval, or null for a single key. An empty end means the end of the
    /// keyspace.</param>
    public bool May(KeyPermissions rights, string keyspace, ReadOnlySpan<byte> key, ReadOnlyMemory<byte>? end)
    {
        var (read, write) = _named.TryGetValue(keyspace, out var named) ? named : _others;
        return ((rights & KeyPermissions.Read) == 0 || Has(read, key, end))
            && ((rights & KeyPermissions.Write) == 0 || Has(write, key, end));
    }

    /// <summary>The intervals that the user may read, in order.</summary>
    public IReadOnlyList<KeyBounds> Readable(string keyspace) =>
        _named.GetValueOrDefault(keyspace, _others).Read.Intervals;

    /// <summary>The intervals that the user may write, in order.</summary>
    public IReadOnlyList<KeyBounds> Writable(string keyspace) =>
        _named.GetValueOrDefault(keyspace, _others).Write.Intervals;

    /// <summary>An interval that ends before its start is still routed by its start, which must be permitted.</summary>
    private static bool Has(KeyIntervalSet keys, ReadOnlySpan<byte> key, ReadOnlyMemory<byte>? end) =>
        end is { } border ? keys.Covers(key, KeyBounds.IsBefore(key, border.Span) ? border.Span : key)
            : keys.Contains(key);
}
