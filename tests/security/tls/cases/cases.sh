# shellcheck shell=bash
# Functions for the case lists of tests/security/tls/differential.rs.
#
# A list runs in a folder with the CA `ca`, creates files there, and writes one line per case to
# `cases`. $CACHE is the folder of `cargo xtask fetch`.
set -euo pipefail

# expect VERDICT CAUSE [SETTING...]
#
# VERDICT says who accepts: both, neither, java or rookeeper. not-rookeeper leaves Java's verdict open,
# where it depends on the JDK. CAUSE is part of Rookeeper's refusal.
# A setting is one of Java's without `ssl.quorum.`, or:
#   peer=FILE          the key store of the other side, which is always the JDK
#   version=, suite=   what the other side offers
#   role=accept|dial   only this role of the side under test, instead of both
#   host=NAME          the name under which 127.0.0.1 is dialed
expect() {
    echo "$1|$2|${*:3}" >> cases
}

both() {
    expect both '' "$@"
}

# new_key NAME ALGORITHM [OPTION]
new_key() {
    openssl genpkey -quiet -algorithm "$2" ${3:+-pkeyopt "$3"} -out "$1.key"
}

# issue NAME ISSUER [EXTENSION...]
#
# Writes NAME.crt, NAME.chain and the key store NAME.pem. The key is NAME.key if that exists.
# $subject and $signing override the subject and the options of `openssl x509`.
issue() {
    local name=$1 issuer=$2 options
    read -ra options <<< "${signing-}"
    if [[ -e $name.key ]]; then
        openssl pkey -in "$name.key" -pubout -out "$name.pub"
    else
        ln own.key "$name.key"
        ln own.pub "$name.pub"
    fi
    printf '%s\n' "${@:3}" > extensions
    (($# < 3)) || options+=(-extfile extensions)
    openssl x509 -new -subj "${subject-/CN=$name}" -force_pubkey "$name.pub" -CA "$issuer.crt" \
        -CAkey "$issuer.key" "${options[@]}" -out "$name.crt"
    cat "$name.crt" "$issuer.chain" > "$name.chain"
    cat "$name.key" "$name.chain" > "$name.pem"
}

# issue_ca NAME ISSUER [EXTENSION...]
issue_ca() {
    [[ -e $1.key ]] || new_key "$1" EC ec_paramgen_curve:P-256
    issue "$1" "$2" basicConstraints=critical,CA:TRUE "${@:3}"
}

# peer VERDICT CAUSE NAME ISSUER [EXTENSION...]: a case in which a peer connects with a new certificate.
peer() {
    issue "${@:3}"
    expect "$1" "$2" "peer=$3.pem" role=accept
}

# export_p12 NAME FILE [OPTION...]
export_p12() {
    openssl pkcs12 -export -inkey "$1.key" -in "$1.chain" -passout pass:changeit -out "$2" "${@:3}"
}

# debian PROGRAM [ARGUMENT...]: runs a program of the unpacked Debian packages.
debian() {
    local libraries=("$CACHE"/pki/usr/lib/*-linux-gnu)
    LD_LIBRARY_PATH=${libraries[0]} "$CACHE/pki/usr/bin/$1" "${@:2}"
}

keytool() {
    command keytool -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC -noprompt -storepass changeit "$@"
}

# Otherwise each `openssl x509` parses the system's CA bundle.
export SSL_CERT_FILE=ca.crt

touch ca.chain
cp ca.crt trust.pem
new_key own EC ec_paramgen_curve:P-256
issue own ca
