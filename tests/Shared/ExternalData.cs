namespace KvStore.Tests;

/// <summary>
/// Test data of other projects. It is not part of this repository, and is read from <c>../shared</c> beside the
/// checkout.
/// </summary>
public static class ExternalData
{
    public const string Histories = "histories", Vectors = "vectors";

    public static string PathOf(string folder, string file = "")
    {
        var checkout = new DirectoryInfo(AppContext.BaseDirectory);
        while (!File.Exists(Path.Combine(checkout.FullName, "KvStore.sln")))
            checkout = checkout.Parent ?? throw new InvalidOperationException("The tests run outside a checkout.");
        return Path.GetFullPath(Path.Combine(checkout.FullName, "..", "shared", folder, file));
    }

    /// <summary>Returns why tests that need the folder are skipped, or null if it is present.</summary>
    public static string? SkipReason(string folder) =>
        Directory.Exists(PathOf(folder)) ? null : $"../shared/{folder} is missing";
}
