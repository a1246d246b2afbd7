using System.Net.Sockets;

namespace KvStore.Jepsen.Processes;

/// <summary>Queries a node's readiness endpoint.</summary>
internal static class Readiness
{
    /// <summary>Returns the reason why a node is not ready, or null if it is ready.</summary>
    /// <exception cref="OperationCanceledException">The request was cancelled or timed out.</exception>
    public static async Task<string?> MissingAsync(HttpClient http, Uri page, CancellationToken cancellationToken)
    {
        try
        {
            using var answer = await http.GetAsync(page, cancellationToken);
            return answer.IsSuccessStatusCode
                ? null : (await answer.Content.ReadAsStringAsync(cancellationToken)).Trim();
        }
        // HttpClient throws an unwrapped SocketException if a connection is reset just after it is established.
        catch (Exception e) when (e is HttpRequestException or SocketException)
        {
            return e.Message;
        }
    }
}
