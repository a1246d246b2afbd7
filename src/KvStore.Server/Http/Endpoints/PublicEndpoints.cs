using KvStore.Protocol.V1;

namespace KvStore.Server.Http.Endpoints;

/// <summary>The operations that need no authentication.</summary>
internal static class PublicEndpoints
{
    public static async Task SignInAsync(HttpCall call)
    {
        var request = await call.ReadJsonAsync(json => new SignInRequest
        {
            Name = json.Text("name") ?? throw json.Missing("name"),
            Password = json.Text("password") ?? throw json.Missing("password"),
        }).ConfigureAwait(false);
        var response = await call.CallAsync<SignInRequest, SignInResponse>(request).ConfigureAwait(false);
        await call.SendJsonAsync(json =>
        {
            json.WriteString("token", response.Token);
            json.WriteNumber("ttlMs", response.TtlMs);
        }).ConfigureAwait(false);
    }

    public static async Task DescribeApiAsync(HttpCall call)
    {
        using var document = typeof(PublicEndpoints).Assembly.GetManifestResourceStream("openapi.json")!;
        (call.Http.Response.ContentType, call.Http.Response.ContentLength) = ("application/json", document.Length);
        await document.CopyToAsync(call.Http.Response.Body, call.Http.RequestAborted).ConfigureAwait(false);
    }
}
