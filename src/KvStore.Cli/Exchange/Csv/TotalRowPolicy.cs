namespace KvStore.Cli.Exchange.Csv;

/// <summary>What an import does with a row whose label suggests a sum of other rows.</summary>
internal enum TotalRowPolicy
{
    Stop,
    Skip,
    Import,
}
