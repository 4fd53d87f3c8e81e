"""A pytest plugin that makes the clients of kazoo's own suite use the servers' secure ports."""

import socket
import tempfile
from pathlib import Path

from kazoo.client import KazooClient
from kazoo.handlers import utils
from kazoo.testing.harness import KazooTestHarness

get_plaintext_client = KazooTestHarness._get_client
create_tcp_connection = utils.create_tcp_connection


def get_client(harness: KazooTestHarness, **options: object) -> KazooClient:
    """Returns a client with the certificate that kazoo's harness has made for its TLS tests."""
    if options.get("use_ssl"):
        return get_plaintext_client(harness, **options)

    pems = harness.cluster.get_ssl_client_configuration()
    store = Path(tempfile.mkdtemp(), "client.pem")
    store.write_bytes(pems["client_key"] + pems["client_cert"] + pems["ca_cert"])
    options.update(use_ssl=True, keyfile=str(store), certfile=str(store), ca=str(store))

    plaintext_hosts = harness.hosts
    harness.hosts = plaintext_hosts.replace(harness.servers, harness.secure_servers)
    try:
        return get_plaintext_client(harness, **options)
    finally:
        harness.hosts = plaintext_hosts


def connect(*arguments: object, **options: object) -> socket.socket:
    """Lets four-letter words use TLS. kazoo 2.11 passes the port as the host name, and fails."""
    if isinstance(options.get("hostname"), int):
        del options["hostname"]
    return create_tcp_connection(*arguments, **options)


KazooTestHarness._get_client = get_client
utils.create_tcp_connection = connect
