namespace KvStore.Bench.Suite.Indexes;

/// <summary>
/// A table of user records with a unique index on the lower-cased e-mail address and a non-unique index on the city.
/// </summary>
internal interface IUserTable
{
    IServers Servers { get; }

    ValueTask InsertAsync(UserRecord user);

    /// <summary>Reads the record by its e-mail address.</summary>
    ValueTask LookUpAsync(UserRecord user);

    /// <summary>Reads the first page of the records in the user's city.</summary>
    ValueTask ReadPageAsync(UserRecord user);
}
