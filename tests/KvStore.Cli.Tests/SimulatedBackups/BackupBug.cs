namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>Bugs that other systems had, planted between kvctl and its world to see that the checks work.</summary>
public enum BackupBug
{
    None,
    /// <summary>Files reach the storage after the manifest that names them.</summary>
    ManifestBeforeFiles,
    /// <summary>A new leader tells only of the newest write.</summary>
    GapAfterLeaderChange,
    /// <summary>The cluster is told that more is saved than is.</summary>
    HoldAheadOfFiles,
    /// <summary>The restored cluster counts from 1.</summary>
    RevisionsGoBack,
}
