import os
from pathlib import Path

import pytest

import kvstore
from kvstore._settings import Settings, _load_tls


def parse(text: str) -> Settings:
    return Settings(text, None, None, None, None, None, None, None)


def test_a_connection_string_has_the_syntax_of_dotnet() -> None:
    settings = parse(" kv1:7101,7102,[::1]:7103, 7104; user=app;Password = 'a;''b' ;;Timeout=00:01:02.5;Transport=Bulk")
    assert [endpoint.url for endpoint in settings.endpoints] == [
        f"https://{address}" for address in ("kv1:7101", "kv1:7102", "[::1]:7103", "[::1]:7104")
    ]
    assert (settings.credentials, settings.timeout) == (("app", "a;'b"), 62.5)
    scoped = parse("Endpoints=http://proxy/kv/;DefaultKeyspace=shop;LockScope=Keyspace;AttemptTimeout=250ms")
    assert (scoped.endpoints[0].path, scoped.lock_name("a"), scoped.attempt_timeout) == ("/kv", "a@shop", 0.25)


def test_a_list_of_urls_is_an_order_of_preference() -> None:
    urls = [f"http://127.0.0.1:{port}" for port in range(1, 21)]
    for endpoints, is_ordered in [(urls, True), (",".join(urls), True), (f"{','.join(urls)};Timeout=1s", False)]:
        tried = kvstore.aio.Client(endpoints)._transport.process.endpoints
        assert ([endpoint.url for endpoint in tried] == urls) == is_ordered


def test_public_authorities_are_trusted_without_a_system_store(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SSL_CERT_FILE", os.devnull)
    _load_tls.cache_clear()
    assert parse("https://kv:1").tls().get_ca_certs()


def test_a_password_file_is_read_at_each_sign_in(tmp_path: Path) -> None:
    credentials = parse(f"kv:1;User=app;PasswordFile={tmp_path}/password").credentials
    assert credentials
    assert callable(password := credentials[1])
    (tmp_path / "password").write_bytes(b"rotated\r\nrest")
    assert password() == "rotated"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "No endpoint"),
        ("kv", "'kv' is not a valid endpoint"),
        ("ftp://app:secret@kv:1", "'kv:1' is not a valid endpoint"),
        ("kv:1;Colour=red", "the unknown name 'Colour'"),
        ("kv:1;User=app;Password=a;secret=b", "Part 4 of the connection string has an unknown name"),
        ("kv:1;User=app;Password=a;secret", "Part 4 of the connection string has no '='"),
        ("kv:1;User=app;Password='secret", "no closing quote"),
        ("kv:1;User=app", "either Password or PasswordFile"),
        ("kv:1;Endpoints=kv:2", "sets Endpoints again"),
        ("kv:1;Timeout=5", "Expected a duration"),
        ("http://kv:1,Password=secret", "'Password' is not a valid endpoint"),
        pytest.param(f"kv:1;Prefix={'a' * 513}", "the limit is 512", id="long prefix"),
        ("http://kv:1;User=app;Password=secret", "does not use TLS"),
        ("http://kv:1;TokenFile=token", "does not use TLS"),
        ("kv:1;User=app;Password=secret;TokenFile=token", "but not both"),
    ],
)
def test_a_malformed_connection_string_names_its_fault(text: str, message: str) -> None:
    with pytest.raises(ValueError, match=message) as raised:
        kvstore.Client(text)
    assert "secret" not in str(raised.value)
