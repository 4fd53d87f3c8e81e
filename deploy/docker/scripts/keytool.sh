#!/bin/bash
# The two keytool commands with which Bitnami's chart converts PEM files. The image has no JVM.
# The stores are PKCS12 and PEM whatever their names are; the server detects a store's format.
set -euo pipefail

fail() {
    echo "keytool: $*" >&2
    echo "This is not Java's keytool. It can only copy a PKCS12 store, and add a trusted certificate." >&2
    exit 1
}

declare -A options=()
command=${1-}
shift || true
while (($# > 0)); do
    case $1 in
        -noprompt | -trustcacerts) shift ;;
        -srckeystore | -srcstoretype | -srcstorepass | -destkeystore | -deststorepass | \
            -file | -keystore | -storepass | -alias)
            (($# > 1)) || fail "$1 needs a value"
            options[$1]=$2
            shift 2
            ;;
        *) fail "unsupported option" ;;
    esac
done

case $command in
    -importkeystore)
        source=${options[-srckeystore]-} target=${options[-destkeystore]-}
        [[ -n $source && -n $target ]] || fail "give -srckeystore and -destkeystore"
        [[ ${options[-srcstorepass]-} == "${options[-deststorepass]-}" ]] ||
            fail "both stores must have the same password"
        PASSWORD=${options[-srcstorepass]-} openssl pkcs12 -in "$source" -passin env:PASSWORD -noout ||
            fail "cannot read $source as PKCS12"
        cat "$source" > "$target"
        ;;
    -import | -importcert)
        source=${options[-file]-} target=${options[-keystore]-}
        [[ -n $source && -n $target ]] || fail "give -file and -keystore"
        [[ ! -s $target ]] || grep -q '^-----BEGIN CERTIFICATE' "$target" ||
            fail "$target exists, and is not a PEM file"
        certificate=$(openssl x509 -in "$source") || fail "cannot read a certificate from $source"
        echo "$certificate" >> "$target"
        ;;
    *) fail "unsupported command" ;;
esac
