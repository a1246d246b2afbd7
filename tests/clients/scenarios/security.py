import time
from contextlib import closing
from pathlib import Path

from harness.cluster import AUTHORITY, CERTIFICATES, PASSWORD, SECURE
from harness.drivers import Client, Driver, error_of
from harness.issuer import Issuer
from harness.scenario import Lane, scenario
from harness.stage import Stage
from harness.waiting import wait_until


def connect_with(stage: Stage, settings: str, driver: Driver | None = None) -> Client:
    return stage.connect_string(SECURE.endpoints, f"AuthorityFile={AUTHORITY};{settings}", driver)


@scenario(Lane.SECURE)
def a_wrong_password_is_not_retried(stage: Stage) -> None:
    error = error_of(stage.sign_in(password="wrong").increment, stage.name)
    assert (error.code, error.is_transient, error.outcome_unknown) == ("UNAUTHENTICATED", False, False)


@scenario(Lane.SECURE, lacking="dotnet")
def an_untrusted_certificate_is_a_permanent_error(stage: Stage) -> None:
    error = error_of(stage.connect(SECURE.endpoints, timeout=30).increment, stage.name)
    assert (error.is_transient, error.outcome_unknown) == (False, False)
    assert "certificate" in error.message


@scenario(Lane.SECURE)
def a_client_certificate_identifies_its_user(stage: Stage) -> None:
    files = CERTIFICATES / "client-kvctl"
    assert connect_with(stage, f"CertificateFile={files}.crt;KeyFile={files}.key").increment(stage.name) == 1


@scenario(Lane.SECURE, together=True, is_long=True)
def a_dropped_keyspace_keeps_its_grants_only_on_request(stage: Stage) -> None:
    role = f"r{stage.name}"
    SECURE.kvctl("role", "add", role)
    for driver in stage.drivers:
        kv, keyspace = stage.sign_in(driver), f"{driver.flavour}{stage.name}"
        kv.create_keyspace(keyspace)
        SECURE.kvctl("role", "grant", role, "read", "--all", "--keyspace", keyspace)

        kv.drop_keyspace_keeping_grants(keyspace)
        assert keyspace in SECURE.kvctl("role", "list")

        kv.create_keyspace(keyspace)
        kv.drop_keyspace(keyspace)
        assert keyspace not in SECURE.kvctl("role", "list")


@scenario(Lane.SECURE, together=True, is_long=True)
def calls_and_watches_survive_a_rotated_password(stage: Stage) -> None:
    user, key, file = f"u{stage.name}", stage.name, Path(f"{stage.name}.password").absolute()
    file.write_text("the first password\n")
    SECURE.kvctl("user", "add", user, "--role", "admin", "--with-password", stdin=file.read_text())
    clients = [connect_with(stage, f"User={user};PasswordFile={file}", driver) for driver in stage.drivers]
    for kv in clients:
        kv.watch(key)
    token = SECURE.send("POST", "tokens", {"name": user, "password": file.read_text().strip()})["token"]
    # The node closes all of a user's watches together, so this extra watch shows when the clients' watches have been
    # closed.
    with SECURE.open("GET", f"keyspaces/default/watch?key={key}", token=token) as watch:
        file.write_text("the second password\n")
        SECURE.kvctl("user", "password", user, stdin=file.read_text())
        assert b"TOKEN_EXPIRED" in watch.read()
    sums = [str(kv.increment(key)) for kv in clients]
    assert [[kv.next_change(key)[2] for _ in clients] for kv in clients] == [sums] * len(clients)


@scenario(Lane.SECURE, together=True)
def calls_and_watches_use_the_newest_token_of_a_file(stage: Stage) -> None:
    key, file, later = stage.name, Path(f"{stage.name}.token").absolute(), time.time() + 3600
    with closing(Issuer(f"i{stage.name[:16]}")) as issuer:
        issuer.register(later)
        valid, stranger = issuer.sign("app", later), issuer.sign("stranger", later)
        file.write_text(f"{valid}\n")
        clients = [connect_with(stage, f"TokenFile={file}", driver) for driver in stage.drivers]
        assert [kv.get(key) for kv in clients] == [None] * len(clients)
        file.write_text(stranger)
        # Wait out the second for which a client may cache the file's previous token. The check below does not use a
        # get, because the .NET SDK's open stream for gets keeps the previous token for longer.
        time.sleep(1.1)
        assert {error_of(kv.list_indexes, key).code for kv in clients} == {"UNAUTHENTICATED"}
        file.write_text(issuer.sign("app", expiry := time.time() + 3))
    watches = [kv.start("watch", key) for kv in clients]
    wait_until(lambda: time.time() > expiry + 1)
    # The watches have been closed or refused by now, and wait for a new token.
    file.write_text(valid)
    for watch in watches:
        watch.result()
    sums = [str(kv.increment(key)) for kv in clients]
    assert [[kv.next_change(key)[2] for _ in clients] for kv in clients] == [sums] * len(clients)


@scenario(Lane.SECURE, together=True, is_long=True)
def a_secret_file_is_read_in_the_encoding_of_its_byte_order_mark(stage: Stage) -> None:
    file = Path(f"{stage.name}.secret").absolute()

    def read(settings: str, driver: Driver) -> object:
        return connect_with(stage, f"{settings}={file}", driver).get(stage.name)

    for driver in stage.drivers:
        for encoding in ("utf-8", "utf-16-le", "utf-16-be"):
            file.write_text(f"\ufeff{PASSWORD}\r\n", encoding)
            assert read("User=app;PasswordFile", driver) is None
        file.write_text(PASSWORD, "utf-16-le")
        assert "UTF-8" in error_of(read, "User=app;PasswordFile", driver).message
