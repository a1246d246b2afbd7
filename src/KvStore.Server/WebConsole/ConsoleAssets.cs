using Microsoft.AspNetCore.Http;

namespace KvStore.Server.WebConsole;

/// <summary>Serves the files of the folder Assets and the runbooks, which are embedded in the program.</summary>
internal static class ConsoleAssets
{
    /// <summary>Returns the resource name for a path, or null if the path is not a file of the console.</summary>
    public static string? Find(string path) =>
        (path == "/" ? "/console/index.html" : path) is var name
        && typeof(ConsoleAssets).Assembly.GetManifestResourceInfo(name) is not null ? name : null;

    public static async Task SendAsync(HttpResponse response, string name)
    {
        await using var content = typeof(ConsoleAssets).Assembly.GetManifestResourceStream(name)!;
        response.ContentLength = content.Length;
        response.ContentType = Path.GetExtension(name) switch
        {
            ".html" => "text/html; charset=utf-8",
            ".css" => "text/css; charset=utf-8",
            ".md" => "text/markdown; charset=utf-8",
            _ => "text/javascript; charset=utf-8",
        };
        await content.CopyToAsync(response.Body).ConfigureAwait(false);
    }
}
