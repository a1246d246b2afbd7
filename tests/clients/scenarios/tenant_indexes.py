from harness.cluster import AUTHORITY, PASSWORD, SECURE
from harness.drivers import error_of
from harness.scenario import Lane, scenario
from harness.stage import Stage

TEAM = [{"pointer": "", "type": "tenant"}, {"pointer": "/team"}]
RED = {"eq": ["red"]}


@scenario(Lane.SECURE, is_long=True)
def a_tenant_queries_its_own_part_of_a_per_tenant_index(stage: Stage) -> None:
    admin, prefix, user = stage.sign_in(), f"{stage.name}/", f"u{stage.name}"
    for key in ("acme/kept", "acme/old", "acme2/secret"):
        admin.put(prefix + key, '{"team": "red"}')
    admin.create_index(prefix, "team", TEAM, False)
    SECURE.kvctl("role", "add", user)
    SECURE.kvctl("role", "grant", user, "readwrite", "--prefix", f"{prefix}acme/")
    SECURE.kvctl("user", "add", user, "--role", user, "--with-password", stdin=PASSWORD)

    settings = f"AuthorityFile={AUTHORITY};User={user};Password={PASSWORD};Prefix={prefix}acme/"
    view = stage.connect_string(SECURE.endpoints, settings)
    assert view.list_indexes("") == [["", "team", "ready", None]]
    first, cursor = view.page_index("", "team", RED, 1, None)
    assert [first, view.page_index("", "team", RED, 9, cursor)] == [["kept"], [["old"], None]]
    assert view.replace_team_member("") == [["kept", "new", "phantom"], 3]

    kv = stage.sign_in(user=user)
    assert kv.count_index(prefix, "team", {"eq": ["acme", "red"]}) == 3
    for where in ({"eq": ["acme2"]}, {"eq": ["nobody"]}, {"startsWith": "acme"}, {}):
        assert f"user {user} may not read all of these keys" in error_of(kv.count_index, prefix, "team", where).message
    admin.drop_index(prefix, "team")
