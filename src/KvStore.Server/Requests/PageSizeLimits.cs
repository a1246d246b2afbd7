namespace KvStore.Server.Requests;

/// <summary>The size of a page of a scan or of a range's changes.</summary>
internal static class PageSizeLimits
{
    public const int Default = 1 << 20;
    private const int Max = 6 << 20;

    /// <param name="requested">The request's <c>page_bytes</c>.</param>
    public static int For(uint requested) => (int)Math.Clamp(requested, Default, Max);
}
