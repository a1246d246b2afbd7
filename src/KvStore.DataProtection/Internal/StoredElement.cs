using System.Xml;
using System.Xml.Linq;
using KvStore.Client;
using Microsoft.AspNetCore.DataProtection.Repositories;

namespace KvStore.DataProtection.Internal;

/// <summary>A key or a revocation of the key ring.</summary>
internal sealed class StoredElement(KvBytes key, XElement element) : IDeletableElement
{
    public KvBytes Key => key;

    public XElement Element => element;

    public int? DeletionOrder { get; set; }

    /// <summary>
    /// Parses an element. An unreadable element is an error: it may be a revocation, so skipping it could make a
    /// revoked key valid again.
    /// </summary>
    /// <exception cref="KvPreconditionFailedException">The value is not XML.</exception>
    public static StoredElement Parse(KvEntry entry)
    {
        try
        {
            return new(entry.Key, XElement.Parse(entry.ValueText));
        }
        catch (XmlException e)
        {
            throw new KvPreconditionFailedException($"The key '{entry.KeyText}' contains no element of a key ring: "
                + $"{e.Message} Restore or delete it, or give the key ring another prefix.");
        }
    }
}
