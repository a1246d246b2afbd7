using Microsoft.Extensions.Logging;

namespace KvStore.Protocol.Tls;

/// <summary>
/// The credentials in files, read anew when their content has changed: a link that leads elsewhere counts, as
/// Kubernetes replaces secrets. What cannot be used is told, and what was there before goes on. Thread-safe.
/// </summary>
internal sealed class CredentialSource : IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);
    /// <summary>Of its time, and at most so long before its end a certificate is warned of, once a day.</summary>
    private const double LastPart = 0.25;
    private static readonly TimeSpan WarningMax = TimeSpan.FromDays(30);
    private readonly CredentialFiles _files;
    private readonly CredentialUse _use;
    private readonly Func<Credentials, string?> _refuse;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private readonly Lock _lock = new();
    private volatile Credentials _current;
    /// <summary>Guarded by _lock: what was last taken or refused, and what is new since the last look.</summary>
    private string _judged;
    private string? _seen;
    private DateTimeOffset _warnedAt;

    /// <param name="files">Where they are.</param>
    /// <param name="use">What they must be good for.</param>
    /// <param name="refuse">Why the owner cannot use them; null: it can.</param>
    /// <param name="logger">Told of each change.</param>
    /// <param name="time">The clock that certificates are compared with.</param>
    /// <exception cref="CredentialException">The first ones cannot be used.</exception>
    public CredentialSource(CredentialFiles files, CredentialUse use, Func<Credentials, string?> refuse,
        ILogger logger, TimeProvider? time = null)
    {
        (_files, _use, _refuse, _logger, _time) = (files, use, refuse, logger, time ?? TimeProvider.System);
        var texts = files.Read();
        _judged = texts.Digest();
        _current = Load(texts);
        WarnOfEnd(_current);
        _timer = _time.CreateTimer(_ => Look(), null, Interval, Interval);
    }

    /// <summary>Raised when <see cref="Current"/> has become another.</summary>
    public event Action? Changed;

    public Credentials Current => _current;

    /// <summary>
    /// Takes what is new once it has held still from one look to the next: files are written one after the other.
    /// </summary>
    internal void Look()
    {
        lock (_lock)
        {
            WarnOfEnd(_current);
            try
            {
                var texts = _files.Read();
                if (!HeldStill(texts.Digest())) return;
                _current = Load(texts);
                TlsLog.Taken(_logger, _current.Certificate?.Subject ?? _files.Authority, _current.Ends);
                Changed?.Invoke();
            }
            catch (UnreadableException e)
            {
                if (HeldStill(e.Message)) TlsLog.Refused(_logger, e.Message);
            }
            catch (CredentialException e)
            {
                TlsLog.Refused(_logger, e.Message);
            }
        }
    }

    public void Dispose() => _timer.Dispose();

    /// <summary>True once for each new state of the files.</summary>
    private bool HeldStill(string state)
    {
        if (state == _judged || state != _seen)
        {
            _seen = state;
            return false;
        }

        _judged = state;
        return true;
    }

    private Credentials Load(CredentialTexts texts)
    {
        var credentials = Credentials.Load(_files, texts, _use, _time.GetUtcNow());
        return _refuse(credentials) is { } refusal ? throw new CredentialException(refusal) : credentials;
    }

    private void WarnOfEnd(Credentials credentials)
    {
        var now = _time.GetUtcNow();
        if (credentials.FirstToEnd is not { } certificate || now - _warnedAt < TimeSpan.FromDays(1)) return;
        var part = (certificate.NotAfter - certificate.NotBefore) * LastPart;
        if (now < certificate.NotAfter - (part < WarningMax ? part : WarningMax)) return;
        _warnedAt = now;
        var ends = certificate.NotAfter.ToUniversalTime();
        if (certificate.Equals(credentials.Certificate)) TlsLog.Ends(_logger, _files.CertificateName, ends);
        else TlsLog.AuthorityEnds(_logger, certificate.Subject, _files.Certificate, ends);
    }
}
