using Microsoft.AspNetCore.Http;

namespace KvStore.Server.EtcdGateway;

/// <summary>
/// Keeps web pages away from the JSON gateway. Every call is a POST, and a browser adds an Origin header to every POST,
/// including a form's and a same-origin one. A page cannot remove that header. Refusing it therefore also defeats DNS
/// rebinding, without a list of host names that clients behind a load balancer would have to match. The content type
/// cannot be used for this, because etcd accepts any, and <c>curl -d</c> sends that of a form.
/// </summary>
internal static class BrowserGuard
{
    public const string Refusal = "the etcd JSON gateway does not accept requests from web pages; "
        + "remove the Origin and Sec-Fetch-Site headers, or use the web console";

    /// <summary>
    /// Whether a web page made the request, judging by the headers that browsers add. A Sec-Fetch-Site of "none" is
    /// allowed, because it means that the user typed the address. Sec-Fetch-Mode is not checked, because the fetch
    /// function of Node.js sends it too.
    /// </summary>
    public static bool IsFromWebPage(HttpRequest request) => request.Headers.ContainsKey("Origin")
        || request.Headers["Sec-Fetch-Site"].ToString() is not ("" or "none");

    /// <summary>Stops a page from embedding a response as a script or an image.</summary>
    public static void ForbidEmbedding(HttpResponse response)
    {
        response.Headers.XContentTypeOptions = "nosniff";
        response.Headers["Cross-Origin-Resource-Policy"] = "same-origin";
    }
}
