using Microsoft.Extensions.Logging;

namespace KvStore.Protocol.Tls;

/// <summary>
/// Loads credentials from files, and reloads them when the content changes. That includes a retargeted symbolic link,
/// which is how Kubernetes updates secrets. If the new files are unusable, the problem is logged and the previous
/// credentials stay in use. Thread-safe.
/// </summary>
internal sealed class CredentialSource : IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);
    /// <summary>
    /// An expiry warning is logged once per day during this final fraction of a certificate's lifetime, but no earlier
    /// than <see cref="WarningMax"/> before the expiry.
    /// </summary>
    private const double WarningFraction = 0.25;
    private static readonly TimeSpan WarningMax = TimeSpan.FromDays(30);
    private readonly CredentialFiles _files;
    private readonly CredentialUse _use;
    private readonly Func<Credentials, string?> _refuse;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private readonly Lock _lock = new();
    private volatile Credentials _current;
    /// <summary>
    /// The state of the files that was last loaded or rejected. The next field holds the state at the previous poll.
    /// Both are guarded by <see cref="_lock"/>.
    /// </summary>
    private string _lastProcessedState;
    private string? _seen;
    private DateTimeOffset _warnedAt;

    /// <param name="files">The paths of the credential files.</param>
    /// <param name="use">The key usages that the certificate must allow.</param>
    /// <param name="refuse">Returns the reason why the owner cannot use the credentials, or null if it can.</param>
    /// <param name="logger">Receives a message for each change.</param>
    /// <param name="time">The clock against which validity periods are checked.</param>
    /// <exception cref="CredentialException">The initial credentials cannot be used.</exception>
    public CredentialSource(CredentialFiles files, CredentialUse use, Func<Credentials, string?> refuse,
        ILogger logger, TimeProvider? time = null)
    {
        (_files, _use, _refuse, _logger, _time) = (files, use, refuse, logger, time ?? Ambient.Time);
        var texts = files.Read();
        _lastProcessedState = texts.Digest();
        _current = Load(texts);
        WarnOfExpiry(_current);
        _timer = _time.CreateTimer(_ => PollFiles(), null, Interval, Interval);
    }

    /// <summary>Raised after <see cref="Current"/> has been replaced.</summary>
    public event Action? Changed;

    public Credentials Current => _current;

    /// <summary>
    /// Polls the files. New content is loaded only when it is the same in two consecutive polls, because the files are
    /// not all replaced at the same instant.
    /// </summary>
    internal void PollFiles()
    {
        lock (_lock)
        {
            WarnOfExpiry(_current);
            try
            {
                var texts = _files.Read();
                if (!HasStabilized(texts.Digest())) return;
                _current = Load(texts);
                CredentialLogMessages.Taken(_logger, _current.Certificate?.Subject ?? _files.Authority, _current.Ends);
                Changed?.Invoke();
            }
            catch (UnreadableCredentialException e)
            {
                if (HasStabilized(e.Message)) CredentialLogMessages.Refused(_logger, e.Message);
            }
            catch (CredentialException e)
            {
                CredentialLogMessages.Refused(_logger, e.Message);
            }
        }
    }

    public void Dispose() => _timer.Dispose();

    /// <summary>
    /// Returns true exactly once for each new state of the files, when a second consecutive poll sees it.
    /// </summary>
    private bool HasStabilized(string state)
    {
        if (state == _lastProcessedState || state != _seen)
        {
            _seen = state;
            return false;
        }

        _lastProcessedState = state;
        return true;
    }

    private Credentials Load(CredentialTexts texts)
    {
        var credentials = Credentials.Load(_files, texts, _use, _time.GetUtcNow());
        return _refuse(credentials) is { } refusal ? throw new CredentialException(refusal) : credentials;
    }

    private void WarnOfExpiry(Credentials credentials)
    {
        var now = _time.GetUtcNow();
        if (credentials.FirstToExpire is not { } certificate || now - _warnedAt < TimeSpan.FromDays(1)) return;
        var part = (certificate.NotAfter - certificate.NotBefore) * WarningFraction;
        if (now < certificate.NotAfter - (part < WarningMax ? part : WarningMax)) return;
        _warnedAt = now;
        var ends = certificate.NotAfter.ToUniversalTime();
        if (certificate.Equals(credentials.Certificate))
            CredentialLogMessages.Ends(_logger, _files.CertificateName, ends);
        else CredentialLogMessages.AuthorityEnds(_logger, certificate.Subject, _files.Certificate, ends);
    }
}
