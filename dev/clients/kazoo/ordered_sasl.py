"""A pytest plugin that makes kazoo begin SASL only once `start` has seen the connection.

kazoo wakes `start` before it authenticates. If authentication fails before that thread runs,
`start` raises a timeout, and not the `AuthFailedError` that the tests expect. That can happen with
any server: a missing Kerberos ticket fails without a packet.
"""

from threading import Event

from kazoo.client import KazooClient
from kazoo.protocol.connection import ConnectionHandler

TIMEOUT_SECONDS = 15

start = KazooClient.start
call = KazooClient._call
authenticate = ConnectionHandler._authenticate_with_sasl


def start_in_order(client: KazooClient, *arguments: object, **options: object) -> None:
    client.has_seen_connection = Event()
    try:
        start(client, *arguments, **options)
    finally:
        client.has_seen_connection.set()


def call_in_order(client: KazooClient, *arguments: object, **options: object) -> object:
    """With a chroot, `start` sends a request, whose reply waits for the authentication."""
    try:
        return call(client, *arguments, **options)
    finally:
        if hasattr(client, "has_seen_connection"):
            client.has_seen_connection.set()


def authenticate_in_order(connection: ConnectionHandler, host: str, timeout: float) -> None:
    if hasattr(connection.client, "has_seen_connection"):
        connection.client.has_seen_connection.wait(TIMEOUT_SECONDS)
    authenticate(connection, host, timeout)


KazooClient.start = start_in_order
KazooClient._call = call_in_order
ConnectionHandler._authenticate_with_sasl = authenticate_in_order
