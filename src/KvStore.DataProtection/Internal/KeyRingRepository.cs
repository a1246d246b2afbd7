using System.Xml.Linq;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Shared;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.Extensions.Logging;

namespace KvStore.DataProtection.Internal;

/// <summary>
/// Stores each XML element of the key ring in its own key. The repository interface is synchronous, so every call
/// blocks.
/// </summary>
/// <param name="scheduleReload">Called when a read has failed and the last known elements are returned instead.</param>
internal sealed partial class KeyRingRepository(IKvOperations keys, string prefix, ILogger log, Action scheduleReload)
    : IDeletableXmlRepository
{
    /// <summary>
    /// Serializes reads and writes, so that a slow read cannot overwrite <see cref="_lastKnown"/> with a list that
    /// lacks a newer revocation.
    /// </summary>
    private readonly Lock _gate = new();

    /// <summary>
    /// The elements from the last successful read, updated with this instance's later writes and deletions. Null before
    /// the first successful read.
    /// </summary>
    private List<StoredElement>? _lastKnown;

    /// <summary>
    /// Reads all elements. If the cluster is unavailable, returns the last known elements instead of throwing, because
    /// ASP.NET Core would fail the request that happened to trigger the reload.
    /// </summary>
    public IReadOnlyCollection<XElement> GetAllElements()
    {
        lock (_gate)
        {
            try
            {
                _lastKnown = Blocking.Run(ReadAsync);
            }
            catch (KvException e) when (e.IsTransient && _lastKnown is not null)
            {
                ReloadFailed(log, prefix, e);
                scheduleReload();
            }
            return [.. _lastKnown.Select(stored => new XElement(stored.Element))];
        }
    }

    /// <summary>
    /// Stores the element under a newly generated key. The friendly name is ignored, because it need not be unique and
    /// could overwrite another element.
    /// </summary>
    public void StoreElement(XElement element, string friendlyName)
    {
        ArgumentNullException.ThrowIfNull(element);
        var key = $"{prefix}{Guid.CreateVersion7():N}";
        lock (_gate)
        {
            Blocking.Run(() => keys.PutAsync(key, element.ToString(SaveOptions.DisableFormatting)).AsTask());
            _lastKnown?.Add(new StoredElement(key, new XElement(element)));
        }
    }

    /// <summary>
    /// Deletes all chosen elements in one transaction. The requested deletion order can be ignored, because no reader
    /// can observe a partial deletion.
    /// </summary>
    public bool DeleteElements(Action<IReadOnlyCollection<IDeletableElement>> chooseElements)
    {
        ArgumentNullException.ThrowIfNull(chooseElements);
        var elements = Blocking.Run(ReadAsync);
        chooseElements(elements);
        var chosen = elements.Where(stored => stored.DeletionOrder is not null).Select(stored => stored.Key).ToList();
        if (chosen.Count == 0) return true;
        var deletion = keys.Transaction().Then(chosen.Select(key => KvOperation.Delete(key)));
        lock (_gate)
        {
            Blocking.Run(() => deletion.CommitAsync().AsTask());
            _lastKnown?.RemoveAll(stored => chosen.Contains(stored.Key));
        }
        return true;
    }

    [LoggerMessage(1, LogLevel.Warning,
        "The key ring '{Prefix}' could not be reloaded. Its last known keys are used until a retry succeeds.")]
    private static partial void ReloadFailed(ILogger logger, string prefix, Exception error);

    private async Task<List<StoredElement>> ReadAsync()
    {
        var elements = new List<StoredElement>();
        var scan = new KvScanOptions { Isolation = KvScanIsolation.Snapshot };
        await foreach (var entry in keys.ScanAsync(KvRange.Prefix(prefix), scan).ConfigureAwait(false))
            if (entry.KeyText.IndexOf('/', prefix.Length) < 0) elements.Add(StoredElement.Parse(entry));
        return elements;
    }
}
