using System.Runtime.CompilerServices;
using KvStore.Client.Internal.Keys;
using KvStore.Client.Internal.Transactions;
using KvStore.Client.Transactions;

namespace KvStore.Client;

/// <summary>
/// Convenience overloads of <see cref="IKvOperations.RunAsync"/> and <see cref="IKvOperations.SnapshotAsync"/>.
/// </summary>
public static class KvTransactionExtensions
{
    // A call with `new() { … }` means options, so the overloads that take only a token have the lower priority.
    private const int TokenOnly = -1;

    // An async lambda also converts to the delegates of the other overloads, so those that await a Task come first.
    private const int WithoutTask = -2;

    /// <summary>
    /// Returns a view of a transaction or a snapshot in which keys are relative to this client's prefix, whichever
    /// view has started it. A library that keeps its keys under a client can so join its caller's transaction.
    /// </summary>
    /// <exception cref="KvInvalidArgumentException">It belongs to another keyspace or cluster.</exception>
    public static ValueTask<IKvReader> JoinAsync(this IKvOperations keys, IKvReader reader,
        CancellationToken cancellationToken = default) => JoinedReaders.JoinAsync(keys,
        reader ?? throw new ArgumentNullException(nameof(reader)), "join", cancellationToken);

    /// <inheritdoc cref="JoinAsync(IKvOperations, IKvReader, CancellationToken)"/>
    public static ValueTask<IKvTransactionContext> JoinAsync(this IKvOperations keys, IKvTransactionContext transaction,
        CancellationToken cancellationToken = default) => JoinedReaders.JoinAsync(keys,
        transaction ?? throw new ArgumentNullException(nameof(transaction)), "join", cancellationToken);

    /// <summary>
    /// Chooses the exception that <c>RunAsync</c> throws if a unique index refuses the commit of this attempt, so that
    /// a library can report all duplicates with its own exception. The last call applies. It has no effect on an
    /// application's own implementation of a transaction.
    /// </summary>
    public static void ReportDuplicatesAs(this IKvTransactionContext transaction,
        Func<KvPreconditionFailedException, Exception> convert)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        ArgumentNullException.ThrowIfNull(convert);
        if (JoinedReaders.WithoutPrefix(transaction) is ClientTransactionAttempt attempt)
            attempt.ConvertDuplicate = convert;
    }

    /// <inheritdoc cref="KvKeyspace.RunAsync"/>
    public static Task RunAsync(this IKvOperations keys, Func<IKvTransactionContext, Task> body,
        KvRunOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(body);
        return keys.RunAsync(async transaction =>
        {
            await body(transaction).ConfigureAwait(false);
            return true;
        }, options, cancellationToken);
    }

    /// <inheritdoc cref="KvKeyspace.RunAsync"/>
    [OverloadResolutionPriority(TokenOnly)]
    public static Task RunAsync(this IKvOperations keys, Func<IKvTransactionContext, Task> body,
        CancellationToken cancellationToken) => RunAsync(keys, body, null, cancellationToken);

    /// <inheritdoc cref="KvKeyspace.RunAsync"/>
    [OverloadResolutionPriority(TokenOnly)]
    public static Task<T> RunAsync<T>(this IKvOperations keys, Func<IKvTransactionContext, Task<T>> body,
        CancellationToken cancellationToken) => keys.RunAsync(body, null, cancellationToken);

    /// <inheritdoc cref="KvKeyspace.RunAsync"/>
    [OverloadResolutionPriority(WithoutTask)]
    public static Task RunAsync(this IKvOperations keys, Action<IKvTransactionContext> body,
        KvRunOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(body);
        return keys.RunAsync(transaction =>
        {
            body(transaction);
            return Task.FromResult(true);
        }, options, cancellationToken);
    }

    /// <inheritdoc cref="KvKeyspace.RunAsync"/>
    [OverloadResolutionPriority(WithoutTask + TokenOnly)]
    public static Task RunAsync(this IKvOperations keys, Action<IKvTransactionContext> body,
        CancellationToken cancellationToken) => RunAsync(keys, body, null, cancellationToken);

    /// <summary>
    /// Runs a body that is not async as a transaction (see <see cref="KvKeyspace.RunAsync"/>). If the body returns a
    /// <see cref="ValueTask"/>, the transaction commits after that task has completed.
    /// </summary>
    /// <exception cref="KvInvalidArgumentException">The body returns another kind of task.</exception>
    [OverloadResolutionPriority(WithoutTask)]
    public static Task<T> RunAsync<T>(this IKvOperations keys, Func<IKvTransactionContext, T> body,
        KvRunOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(body);
        if (typeof(T).IsAssignableTo(typeof(Task)) || typeof(T).Namespace == typeof(TaskAwaiter).Namespace
            || (typeof(T).IsGenericType && typeof(T).GetGenericTypeDefinition() == typeof(ValueTask<>)))
            throw new KvInvalidArgumentException(
                $"The body returns {typeof(T).Name}, which this overload of RunAsync cannot await, and nothing was "
                + "applied. Write the body as 'async tx => await ...'.");
        return keys.RunAsync<T>(async transaction =>
        {
            var result = body(transaction);
            // A separate overload for ValueTask would make async lambdas ambiguous before C# 13.
            if (result is not ValueTask pending) return result;
            await pending.ConfigureAwait(false);
            return default!;
        }, options, cancellationToken);
    }

    /// <inheritdoc cref="RunAsync{T}(IKvOperations, Func{IKvTransactionContext, T}, KvRunOptions, CancellationToken)"/>
    [OverloadResolutionPriority(WithoutTask + TokenOnly)]
    public static Task<T> RunAsync<T>(this IKvOperations keys, Func<IKvTransactionContext, T> body,
        CancellationToken cancellationToken) => RunAsync(keys, body, null, cancellationToken);

    /// <inheritdoc cref="KvKeyspace.RunAsync"/>
    [OverloadResolutionPriority(WithoutTask)]
    public static Task<T> RunAsync<T>(this IKvOperations keys, Func<IKvTransactionContext, ValueTask<T>> body,
        KvRunOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(body);
        return keys.RunAsync(transaction => body(transaction).AsTask(), options, cancellationToken);
    }

    /// <summary>Takes a snapshot of the whole keyspace. See <see cref="KvKeyspace.SnapshotAsync"/>.</summary>
    public static Task<IKvSnapshot> SnapshotAsync(this IKvOperations keys, CancellationToken cancellationToken) =>
        keys.SnapshotAsync(null, null, cancellationToken);

    /// <summary>Takes a snapshot of several intervals. See <see cref="KvKeyspace.SnapshotAsync"/>.</summary>
    public static Task<IKvSnapshot> SnapshotAsync(this IKvOperations keys, IEnumerable<KvRange> ranges,
        CancellationToken cancellationToken) => keys.SnapshotAsync(ranges, null, cancellationToken);

    /// <summary>Takes a snapshot of one interval. See <see cref="KvKeyspace.SnapshotAsync"/>.</summary>
    public static Task<IKvSnapshot> SnapshotAsync(this IKvOperations keys, KvRange range,
        CancellationToken cancellationToken = default) => keys.SnapshotAsync([range], null, cancellationToken);

    /// <summary>
    /// Takes a snapshot of the keys that start with a prefix. See <see cref="KvKeyspace.SnapshotAsync"/>.
    /// </summary>
    public static Task<IKvSnapshot> SnapshotAsync(this IKvOperations keys, KvBytes prefix,
        CancellationToken cancellationToken = default) =>
        keys.SnapshotAsync([KvRange.Prefix(prefix)], null, cancellationToken);
}
