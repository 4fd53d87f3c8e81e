"""Runs each line of its input as SQL in an embedded ClickHouse, for `ForeignClient`.

Usage: clickhouse.py FOLDER XML SERVERS, where XML goes into the <zookeeper> element.
"""

import sys
from pathlib import Path

import chdb


def configuration(settings: str, servers: str) -> str:
    addresses = (server.rsplit(":", 1) for server in servers.split(","))
    nodes = "".join(f"<node><host>{it[0]}</host><port>{it[1]}</port></node>" for it in addresses)
    return f"""<clickhouse>
        <zookeeper>{nodes}{settings}</zookeeper>
        <keeper_map_path_prefix>/maps</keeper_map_path_prefix>
        <allow_experimental_transactions>1</allow_experimental_transactions>
    </clickhouse>"""


def main() -> None:
    folder, settings, servers = sys.argv[1:]
    path = Path(folder, "clickhouse.xml")
    path.write_text(configuration(settings, servers))
    connection = chdb.connect(f"{folder}/clickhouse?config-file={path}")
    print("ready", flush=True)
    for line in sys.stdin:
        try:
            outcome = str(connection.query(line, "TSV"))
        except RuntimeError as error:
            outcome = f"failed: {error}"
        print(line.strip(), "->", " ".join(outcome.split()), flush=True)
    connection.close()


main()
