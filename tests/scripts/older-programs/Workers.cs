// A queue worker and a scheduler worker, which older-programs.sh compiles against the SDK of the previous release.
// Each job writes the key "done/PAYLOAD". Any failed call ends the process.
using KvStore.Client;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

var patience = TimeSpan.FromMinutes(1);
await using var client = await KvClient.ConnectAsync(args[0], new() { Timeout = patience, ConnectTimeout = patience });
await await Task.WhenAny(WorkOnQueueAsync(), WorkOnScheduleAsync());

async Task WorkOnQueueAsync()
{
    var queue = new KvWorkQueue(client, "dotnet");
    while (true)
    {
        await using var job = await queue.TakeAsync();
        await job.CompleteAsync(transaction => RecordAsync(transaction, job.Payload));
    }
}

async Task WorkOnScheduleAsync()
{
    var scheduler = new KvScheduler(client, "dotnet");
    while (true)
    {
        await using var run = await scheduler.TakeAsync();
        await run.CompleteAsync(transaction => RecordAsync(transaction, run.Payload));
    }
}

// Stores the result of an index query, so that the commit must validate that query.
async Task RecordAsync(IKvTransactionContext transaction, KvBytes payload)
{
    var users = await client.Indexes.CountAsync(transaction, "users/", "email");
    transaction.Put($"done/{payload}", $"{users} users");
}
