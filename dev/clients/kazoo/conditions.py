"""The options of kazoo's client for the conditions of a test run, which the harness sets."""

import os


def client_options() -> dict[str, object]:
    """Returns the arguments of `KazooClient` for TLS and SASL."""
    options: dict[str, object] = {}
    if store := os.environ.get("CLIENT_KEY_STORE"):
        trusted = os.environ["CLIENT_TRUST_STORE"]
        options.update(use_ssl=True, certfile=store, keyfile=store, ca=trusted)

    if user := os.environ.get("CLIENT_SASL_USER"):
        password = os.environ["CLIENT_SASL_PASSWORD"]
        options["sasl_options"] = {
            "mechanism": "DIGEST-MD5",
            "username": user,
            "password": password,
        }
    return options
