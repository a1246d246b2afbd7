using KvStore.Storage.Engine.Index;

namespace KvStore.Storage.Tests.Engine;

/// <summary>Inspects a standalone <see cref="KeyIndex"/>, which belongs to no range.</summary>
internal static class ResidentKeys
{
    public static KeyLocation PlaceOf(KeyIndex index, byte[] key) =>
        new(KeyHash.Of(key), index.Tables.Find(key, KeyHash.Of(key)));

    public static (int Versions, int Keys, long RecordBytes) CountsOf(KeyIndex index) =>
        (index.Tables.Versions.Count, index.Tables.Entries.Count, index.Tables.RecordBytes);
}
