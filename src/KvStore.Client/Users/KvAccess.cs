namespace KvStore.Client.Users;

/// <summary>What may be done with keys.</summary>
[Flags]
public enum KvAccess
{
    /// <summary>Nothing.</summary>
    None = 0,
    /// <summary>Get, scan, count, watch and compare; of a lock, see who holds it.</summary>
    Read = 1,
    /// <summary>Put and delete; of a lock, take it, give it up, and fence writes by it.</summary>
    Write = 2,
    /// <summary>Both, as writes need it whose answers tell of what is stored.</summary>
    ReadWrite = Read | Write,
}
