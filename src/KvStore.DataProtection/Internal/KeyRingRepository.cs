using System.Xml.Linq;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Shared;
using Microsoft.AspNetCore.DataProtection.Repositories;

namespace KvStore.DataProtection.Internal;

/// <summary>Stores each element in its own key. The interface is synchronous, so every call blocks.</summary>
internal sealed class KeyRingRepository(IKvOperations keys, string prefix) : IDeletableXmlRepository
{
    public IReadOnlyCollection<XElement> GetAllElements() =>
        [.. Blocking.Run(ReadAsync).Select(stored => stored.Element)];

    /// <summary>Friendly names need not be unique, so a generated name keeps elements from being overwritten.</summary>
    public void StoreElement(XElement element, string friendlyName)
    {
        ArgumentNullException.ThrowIfNull(element);
        var xml = element.ToString(SaveOptions.DisableFormatting);
        Blocking.Run(() => keys.PutAsync($"{prefix}{Guid.CreateVersion7():N}", xml).AsTask());
    }

    /// <summary>One transaction deletes all chosen elements, so no reader can observe the order of deletion.</summary>
    public bool DeleteElements(Action<IReadOnlyCollection<IDeletableElement>> chooseElements)
    {
        ArgumentNullException.ThrowIfNull(chooseElements);
        var elements = Blocking.Run(ReadAsync);
        chooseElements(elements);
        var deletions = elements.Where(stored => stored.DeletionOrder is not null)
            .Select(stored => KvOperation.Delete(stored.Key)).ToList();
        return deletions.Count == 0
            || Blocking.Run(() => keys.Transaction().Then(deletions).CommitAsync().AsTask()).Succeeded;
    }

    private async Task<List<StoredElement>> ReadAsync()
    {
        var elements = new List<StoredElement>();
        var scan = new KvScanOptions { Isolation = KvScanIsolation.Snapshot };
        await foreach (var entry in keys.ScanAsync(KvRange.Prefix(prefix), scan).ConfigureAwait(false))
            if (entry.KeyText.IndexOf('/', prefix.Length) < 0) elements.Add(StoredElement.Parse(entry));
        return elements;
    }
}
