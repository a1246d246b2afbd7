using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Konscious.Security.Cryptography;
using KvStore.Node;
using KvStore.Server.Configuration;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Server.Accounts;

/// <summary>
/// Hashes passwords with Argon2id, or with bcrypt for the users of etcd keyspaces. Concurrency and queue length are
/// limited, so that a burst of sign-ins cannot exhaust a node's CPU or memory. Thread-safe.
/// </summary>
/// <param name="slots">Limits the number of concurrent hash computations.</param>
internal sealed partial class Passwords(SemaphoreSlim slots)
{
    public const int LengthMin = 8, LengthMax = 1024, WaitingMax = 16;
    /// <summary>
    /// The maximum number of queued bcrypt hashes. It is high because all etcd clients of a restarting fleet sign in at
    /// once, and they do not retry a refused sign-in.
    /// </summary>
    public const int BcryptWaitingMax = 4096;
    private const int SaltBytes = 16, HashBytes = 32, MemoryKibibytes = 19 << 10, Passes = 2;

    /// <summary>
    /// A dummy record that is checked if a user has no password or does not exist, so that the response time reveals
    /// nothing.
    /// </summary>
    private static readonly PasswordRecord Dummy = Unhashed();
    /// <summary>
    /// Limits the bcrypt hashes that wait for a hashing slot, which leaves room in the queue for the cluster's users.
    /// </summary>
    private readonly SemaphoreSlim _bcryptQueue = new(WaitingMax / 2);
    /// <summary>
    /// Consulted only inside a slot. If a remembered password skipped the queue, a refusal or a delay would reveal a
    /// wrong guess without the cost of a hash.
    /// </summary>
    private readonly VerifiedPasswords _verified = new();
    private int _waiting, _bcryptWaiting;

    public Passwords() : this(new SemaphoreSlim(Math.Max(1, Environment.ProcessorCount / 8)))
    {
    }

    /// <summary>Whether an imported hash is well formed and can be verified at an acceptable cost.</summary>
    public static bool IsUsable(PasswordRecord record) => record is
    {
        Salt.Length: SaltBytes, Hash.Length: HashBytes, MemoryKibibytes: >= 8 and <= 256 << 10, Passes: >= 1 and <= 10,
    };

    /// <exception cref="NodeException">The password's length is invalid, or too many hashes are queued.</exception>
    public async Task<PasswordRecord> HashAsync(string password, CancellationToken cancellationToken)
    {
        if (password.Length is < LengthMin or > LengthMax)
            throw NodeException.Invalid($"password: must be {LengthMin} to {LengthMax} characters long");
        var record = Unhashed();
        record.Hash = ByteString.CopyFrom(
            await RunInSlotAsync(() => DeriveAsync(password, record), cancellationToken).ConfigureAwait(false));
        return record;
    }

    /// <exception cref="NodeException">Too many hashes are queued.</exception>
    public async Task<bool> MatchesAsync(string password, PasswordRecord? record, CancellationToken cancellationToken)
    {
        if (password.Length is 0 or > LengthMax) return false;
        record ??= Dummy;
        return await RunInSlotAsync(() => _verified.MatchesAsync(password, record.ToByteArray(), VerifyAsync),
            cancellationToken).ConfigureAwait(false);

        async Task<bool> VerifyAsync()
        {
            var hash = await DeriveAsync(password, record).ConfigureAwait(false);
            return CryptographicOperations.FixedTimeEquals(hash, record.Hash.Span);
        }
    }

    /// <summary>Matches a bcrypt hash with a cost from <see cref="BcryptCost.Min"/> to the maximum.</summary>
    [GeneratedRegex(@"^\$2[abxy]\$(0[4-9]|1[0-4])\$[./A-Za-z0-9]{53}\z")]
    public static partial Regex UsableBcrypt();

    /// <exception cref="NodeException">Too many hashes are queued.</exception>
    public Task<string> HashBcryptAsync(string password, int cost, CancellationToken cancellationToken) =>
        RunBcryptAsync(() => OnThreadPoolAsync(() => BCrypt.Net.BCrypt.HashPassword(password, cost)),
            cancellationToken);

    /// <exception cref="NodeException">Too many hashes are queued.</exception>
    public async Task<bool> MatchesBcryptAsync(string password, string hash, CancellationToken cancellationToken) =>
        hash.Length > 0
        && await RunBcryptAsync(
            () => _verified.MatchesAsync(password, Encoding.ASCII.GetBytes(hash),
                () => OnThreadPoolAsync(() => BCrypt.Net.BCrypt.Verify(password, hash))),
            cancellationToken).ConfigureAwait(false);

    /// <summary>The calling thread may serve connections, so it must not compute a hash.</summary>
    private static Task<T> OnThreadPoolAsync<T>(Func<T> hash) => Task.Run(hash);

    private async Task<T> RunBcryptAsync<T>(Func<Task<T>> hash, CancellationToken cancellationToken)
    {
        try
        {
            if (Interlocked.Increment(ref _bcryptWaiting) > BcryptWaitingMax) throw TooMany();
            await _bcryptQueue.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Decrement(ref _bcryptWaiting);
        }
        try
        {
            return await RunInSlotAsync(hash, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _bcryptQueue.Release();
        }
    }

    private static NodeException TooMany() => new(new NodeError(NodeErrorCode.ResourceExhausted,
        "too many password checks are queued on this node; retry shortly")
    {
        RetryAfter = TimeSpan.FromMilliseconds(250),
    });

    private static PasswordRecord Unhashed() => new()
    {
        Salt = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(SaltBytes)), MemoryKibibytes = MemoryKibibytes,
        Passes = Passes,
    };

    private static async Task<byte[]> DeriveAsync(string password, PasswordRecord record)
    {
        using var argon = new Argon2id(Encoding.UTF8.GetBytes(password))
        {
            Salt = record.Salt.ToByteArray(), MemorySize = (int)record.MemoryKibibytes,
            Iterations = (int)record.Passes, DegreeOfParallelism = 1,
        };
        return await argon.GetBytesAsync(HashBytes).ConfigureAwait(false);
    }

    private async Task<T> RunInSlotAsync<T>(Func<Task<T>> hash, CancellationToken cancellationToken)
    {
        await AcquireSlotAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            return await hash().ConfigureAwait(false);
        }
        finally
        {
            slots.Release();
        }
    }

    private async Task AcquireSlotAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (Interlocked.Increment(ref _waiting) > WaitingMax) throw TooMany();
            await slots.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Decrement(ref _waiting);
        }
    }
}
