using System.Collections.Concurrent;
using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.SdkPeer;

/// <summary>The commands for transactions that stay open, so that a scenario can interleave their steps.</summary>
internal sealed class OpenTransactionCommands(Connection connection)
{
    private readonly ConcurrentDictionary<string, OpenTransaction> _transactions = new();

    /// <summary>Runs a transaction whose body waits for <see cref="EndTransaction"/>.</summary>
    /// <returns>Whether the first attempt has committed. Later attempts do nothing.</returns>
    public Task<bool> OpenTransactionAsync(string name) => connection.Client.RunAsync(async tx =>
    {
        if (!Named(name).Attempt.TrySetResult(tx)) return false;

        return await Named(name).Commits.Task ? true : throw new ArgumentException("abandoned");
    });

    public void EndTransaction(string name, bool commits) => Named(name).Commits.SetResult(commits);

    public async Task PutInAsync(string name, string key, string value) => (await AttemptOf(name)).Put(key, value);

    public async Task<string?> GetInAsync(string name, string key) => await (await AttemptOf(name)).GetStringAsync(key);

    public async Task<string?[]> GetManyInAsync(string name, string[] keys) =>
        [.. (await (await AttemptOf(name)).GetManyAsync(keys)).Select(entry => entry?.ValueText)];

    public async Task<List<string>> ScanInAsync(string name, string prefix)
    {
        var tx = await AttemptOf(name);

        return await tx.ScanAsync(prefix).Select(entry => entry.ValueText).ToListAsync();
    }

    public async Task<List<string>> QueryInAsync(string name, string prefix, string index, string value)
    {
        var tx = await AttemptOf(name);
        var page = await connection.Client.Indexes.QueryAsync(tx, prefix, index, new() { Equal = [value] });

        return [.. page.Items.Select(entry => entry.ValueText)];
    }

    private OpenTransaction Named(string name) => _transactions.GetOrAdd(name, _ => new());

    private Task<IKvTransactionContext> AttemptOf(string name) => Named(name).Attempt.Task;

    private sealed class OpenTransaction
    {
        public TaskCompletionSource<IKvTransactionContext> Attempt { get; } =
            new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource<bool> Commits { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
