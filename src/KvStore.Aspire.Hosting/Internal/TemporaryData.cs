using Microsoft.Extensions.Logging;

namespace KvStore.Aspire.Hosting.Internal;

/// <summary>The data directories that last for one run of the app host, including restarts of a resource.</summary>
internal sealed partial class TemporaryData(ILogger<TemporaryData> logger) : IDisposable
{
    private readonly Lazy<DirectoryInfo> _root = new(() => Directory.CreateTempSubdirectory("kvstore-aspire-"));

    public string DirectoryOf(KvStoreResource resource) => Path.Combine(_root.Value.FullName, resource.Name);

    public void Dispose()
    {
        if (!_root.IsValueCreated) return;
        try
        {
            _root.Value.Delete(recursive: true);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogNotDeleted(logger, _root.Value.FullName, e);
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "The temporary KvStore data in {Directory} could not be deleted.")]
    private static partial void LogNotDeleted(ILogger logger, string directory, Exception error);
}
