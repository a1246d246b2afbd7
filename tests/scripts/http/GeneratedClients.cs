// Calls a node through the clients that tests/scripts/http.sh generates with Kiota and NSwag.
using System.Text;
using Microsoft.Kiota.Abstractions.Authentication;
using Microsoft.Kiota.Bundle;

using var adapter = new DefaultRequestAdapter(new AnonymousAuthenticationProvider()) { BaseUrl = args[0] };
var kiota = new Kiota.Api(adapter).V1;
await kiota.Keyspaces.PostAsync(new() { Name = "generated" });
var keyspace = kiota.Keyspaces["generated"];
await keyspace.Keys["shop/colour"].PutAsync(Bytes("blue"));
Expect("blue", Text(await keyspace.Keys["shop/colour"].GetAsync()));
Expect("5", (await keyspace.Keys["stock"].PatchAsync(new() { Increment = "5" })).Value);
Expect(true, (await keyspace.Transactions.PostAsync(new()
{
    If = [new() { Key = "stock", Op = Kiota.Models.Condition_op.Ge, Integer = "2" }],
    Then = [new() { Enqueue = new() { Queue = "mails", Payload = "first" } }],
})).Succeeded);
var job = await keyspace.Queues["mails"].Take.PostAsync(new() { TtlMs = 600_000 });
await keyspace.Queues["mails"].Complete.PostAsync(new() { Receipt = job.Receipt });
Expect(null, await keyspace.Queues["mails"].Take.PostAsync(new()));
Expect("KEY_NOT_FOUND",
    (await ThrownAsync<Kiota.Models.Problem>(keyspace.Keys["none"].GetAsync())).Reason);

using var http = new HttpClient();
var nswag = new NSwag.Api(http) { BaseUrl = args[0] };
await nswag.PutKeyAsync("generated", "shop/colour", Bytes("red"));
Expect("red", Text((await nswag.GetKeyAsync("generated", "shop/colour")).Stream));
Expect("7", (await nswag.UpdateKeyAsync("generated", "stock", new() { Increment = "2" })).Value);
Expect(true, (await nswag.CommitTransactionAsync("generated", new()
{
    If = [new() { Key = "stock", Op = NSwag.ConditionOp.Ge, Integer = "2" }],
    Then =
    [
        new() { Put = new() { Key = "order", Value = "1" } },
        new() { Enqueue = new() { Queue = "mails", Payload = "second" } },
    ],
})).Succeeded);
var taken = await nswag.TakeJobAsync("generated", "mails", new());
await nswag.FailJobAsync("generated", "mails", new() { Receipt = taken.Receipt, MaxAttempts = 1 });
Expect("second", (await nswag.ListDeadLettersAsync("generated", "mails")).Items.Single().Payload);
Expect(204, (await ThrownAsync<NSwag.ApiException>(nswag.TakeJobAsync("generated", "mails", new()))).StatusCode);
Expect(true, (await nswag.AcquirePermitsAsync("generated", "sms", new() { Limit = 1, WindowMs = 60_000 })).Granted);
var lease = await nswag.GrantLeaseAsync(new() { TtlMs = 600_000, Lock = "jobs/1" });
await nswag.RenewLeaseAsync(lease.Lease1);
Expect(true, (await nswag.AcquireLockAsync("jobs/1", new() { Lease = lease.Lease1 })).Acquired);
Expect("KEY_NOT_FOUND",
    (await ThrownAsync<NSwag.ApiException<NSwag.Problem>>(nswag.GetKeyAsync("generated", "none"))).Result.Reason);
await nswag.DropKeyspaceAsync("generated");

static Stream Bytes(string text) => new MemoryStream(Encoding.UTF8.GetBytes(text));

static string Text(Stream stream) => new StreamReader(stream).ReadToEnd();

static void Expect(object expected, object actual)
{
    if (!Equals(expected, actual)) throw new InvalidOperationException($"Expected '{expected}', but got '{actual}'.");
}

static async Task<T> ThrownAsync<T>(Task call) where T : Exception
{
    await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    return (T)call.Exception?.InnerException ?? throw new InvalidOperationException("The call has not failed.");
}
