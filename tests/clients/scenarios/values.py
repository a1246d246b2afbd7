import json
import re
from decimal import Decimal
from pathlib import Path

from harness.drivers import error_of
from harness.scenario import scenario
from harness.stage import Stage

TUPLES = json.loads(Path("tuple-keys.json").read_bytes())

DOCUMENT = r"""{
    "integers": [0, -1, 9007199254740993, -9223372036854775808, 123456789012345678901234567890],
    "fractions": [0.1, 19.90, 1e-7, 0.1234567890123456789012345678, 79228162514264337593543950.335, 1e400],
    "texts": ["", "é\u2028😀", "\u0000\"\\", "2026-03-01T12:00:00.123456+00:00", "17"],
    "__proto__": {"nothing": null, "2": true, "1": [[], {}]}
}"""


@scenario()
def tuple_keys_match_the_shared_examples(stage: Stage) -> None:
    for kind, text, key in TUPLES["values"]:
        assert stage.kv.tuple_key(kind, text) == key


@scenario()
def a_parsed_tuple_key_encodes_to_the_same_key(stage: Stage) -> None:
    for key in [key for _, _, key in TUPLES["values"]] + TUPLES["decodable"]:
        assert stage.kv.encode_again(key) == key


@scenario()
def a_malformed_tuple_key_is_refused(stage: Stage) -> None:
    for key in TUPLES["malformed"]:
        assert "tuple key" in error_of(stage.kv.encode_again, key).message


@scenario()
def json_survives_being_read_and_written_back(stage: Stage) -> None:
    stage.kv.put(stage.name, DOCUMENT)
    stage.kv.copy_json(stage.name, f"{stage.name}/copy")
    copy = stage.kv.get(f"{stage.name}/copy")
    assert json.loads(copy, parse_float=Decimal) == json.loads(DOCUMENT, parse_float=Decimal)


@scenario()
def a_typed_value_is_decoded_and_encoded(stage: Stage) -> None:
    stage.kv.put(stage.name, '{"item":"äpfel","count":3}')
    assert stage.kv.add_to_order(stage.name) is True
    assert json.loads(stage.kv.get(stage.name)) == {"item": "äpfel", "count": 4}


@scenario()
def a_typed_value_survives_or_is_refused_with_the_name_of_its_member(stage: Stage) -> None:
    """Each driver stores the values that its language's JSON loses, and returns the 100 in them or the refusal."""
    for member, outcome in stage.kv.store_awkward_values(stage.name):
        assert outcome == "100" or re.search(rf"(?i)[.']{member}\b", outcome), (member, outcome)
