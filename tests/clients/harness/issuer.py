import json
import subprocess
from contextlib import suppress
from pathlib import Path

from .cluster import SECURE, Cluster
from .waiting import wait_until

# This Node.js script signs the tokens, because Python's standard library has no public-key signatures.
_SIGN = """
const { generateKeyPairSync, sign } = require("node:crypto");
const { publicKey, privateKey: key } = generateKeyPairSync("ec", { namedCurve: "P-256" });
const encode = json => Buffer.from(JSON.stringify(json)).toString("base64url");
console.log(JSON.stringify({ keys: [{ ...publicKey.export({ format: "jwk" }), kid: "1" }] }));
require("node:readline").createInterface(process.stdin).on("line", claims => {
  const text = `${encode({ alg: "ES256", kid: "1" })}.${encode(JSON.parse(claims))}`;
  console.log(`${text}.${sign("sha256", Buffer.from(text), { key, dsaEncoding: "ieee-p1363" }).toString("base64url")}`);
});
"""


class Issuer:
    """An identity provider that the secure cluster trusts. Its subject "app" is an administrator."""

    def __init__(self, name: str) -> None:
        self._name, self._url = name, f"https://{name}.test"
        command, pipe = ["node", "--input-type=commonjs", "--eval", _SIGN], subprocess.PIPE
        self._signer = subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, bufsize=1)

    def register(self, expires_at: float) -> None:
        """Registers the issuer with the secure cluster, and waits until all nodes accept its tokens."""
        assert self._signer.stdout
        keys = Path(f"{self._name}.jwks").absolute()
        keys.write_text(self._signer.stdout.readline())
        SECURE.kvctl("issuer", "trust", self._name, "--url", self._url, "--audience", "kvstore", "--keys", str(keys))
        SECURE.kvctl("issuer", "grant", self._name, "admin", "--claim", "sub=app")
        token = self.sign("app", expires_at)

        def is_accepted() -> bool:
            with suppress(RuntimeError):
                return all(Cluster("https", port).open("GET", "nodes", token=token).read() for port in SECURE.ports)
            return False

        wait_until(is_accepted)

    def sign(self, subject: str, expires_at: float) -> str:
        assert self._signer.stdin
        assert self._signer.stdout
        claims = {"iss": self._url, "aud": "kvstore", "sub": subject, "exp": int(expires_at)}
        print(json.dumps(claims), file=self._signer.stdin)
        return str(self._signer.stdout.readline()).strip()

    def close(self) -> None:
        self._signer.communicate()
