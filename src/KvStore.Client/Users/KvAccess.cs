namespace KvStore.Client.Users;

/// <summary>The kinds of access that a permission allows on keys and locks.</summary>
[Flags]
public enum KvAccess
{
    /// <summary>No access.</summary>
    None = 0,
    /// <summary>Allows get, scan, count, watch and compare. On a lock, it allows reading the holder.</summary>
    Read = 1,
    /// <summary>Allows put and delete. On a lock, it allows acquiring, releasing and fencing writes with it.</summary>
    Write = 2,
    /// <summary>Allows both. Writes whose results reveal stored data require this.</summary>
    ReadWrite = Read | Write,
}
