"""Prints samples.txt. Python's codecs write its bytes, so that the tests do not compare .NET with itself."""

import unicodedata

SINGLE_BYTE = {
    **{f"windows-{page}": f"cp{page}" for page in (874, *range(1250, 1259))},
    **{f"iso-8859-{part}": f"iso8859_{part}" for part in (1, 2, 3, 4, 5, 6, 9, 13, 15)},
    **{name: name for name in ("cp437", "cp850", "cp852", "cp866", "koi8-r")},
    # These names are often given to files that Windows wrote.
    "latin1": "cp1252",
    "latin-1": "cp1252",
    "latin5": "cp1254",
    "tis-620": "cp874",
}
TEXTS = [
    ("iso-8859-7", "iso8859_7", "Καλημέρα"),
    ("iso-8859-8", "iso8859_8", "שלום"),
    ("koi8-u", "koi8_u", "Їжак ґанок"),
    ("macintosh", "mac_roman", "Zoë “5 €” – œ"),
    ("shift_jis", "cp932", "表ソ ① ｱ"),
    ("cp932", "cp932", "髙橋 﨑 ・?"),
    ("euc-jp", "euc_jp", "日本語 ｱ"),
    ("iso-2022-jp", "iso2022_jp", "日本語"),
    ("gbk", "gbk", "中文 镕"),
    ("gb2312", "gbk", "中文 镕"),
    ("gb18030", "gb18030", "中文 € 😀"),
    ("big5", "cp950", "許功蓋 €"),
    ("euc-kr", "euc_kr", "한국어"),
    ("cp949", "cp949", "똠방각하"),
    ("utf-16le", "utf_16_le", "Zoë € 😀"),
    ("utf-16be", "utf_16_be", "Zoë € 😀"),
    ("utf-32", "utf_32", "Zoë € 😀"),
]


def repertoire(codec: str) -> str:
    upper_half = bytes(range(0x80, 0x100)).decode(codec, errors="ignore")
    return "".join(each for each in upper_half if unicodedata.category(each) != "Cc")


for name, codec, text in [(name, codec, repertoire(codec)) for name, codec in SINGLE_BYTE.items()] + TEXTS:
    file = f"id,a\n1,<{text}>\n".encode(codec)
    print(name, file.hex(), f"<{text}>", sep="\t")
