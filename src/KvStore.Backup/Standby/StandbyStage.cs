namespace KvStore.Backup.Standby;

/// <summary>What a standby is doing with its full backup. The numbers are persisted.</summary>
internal enum StandbyStage
{
    /// <summary>The keys of an earlier full backup are being deleted.</summary>
    Clearing = 0,

    Loading = 1,

    /// <summary>The full backup is loaded, and the log is being applied.</summary>
    Following = 2,

    /// <summary>A promotion has fixed its recovery point, so it can no longer be aborted.</summary>
    Final = 3,
}
