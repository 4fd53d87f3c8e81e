#!/bin/bash
# Key types, signature schemes, protocol versions and cipher suites.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/cases.sh"

remedy='RSA with 2048 to 8192 bits'

# key VERDICT NAME [ALGORITHM [OPTION]]: the key is on either side, in each of $versions.
key() {
    (($# < 3)) || new_key "${@:2}"
    issue "$2" ca
    export_p12 "$2" "$2.p12" -noiter -nomaciter
    for version in ${versions-TLSv1.2 TLSv1.3}; do
        expect "$1" "$remedy" "version=$version" "peer=$2.p12"
        expect "$1" "$remedy" "version=$version" "keyStore.location=$2.p12" keyStore.password=changeit
    done
    cp "$2.key" "$2-ca.key"
    issue_ca "$2-ca" ca
}

# signature VERDICT CAUSE KEY [OPTION...]: a CA with that key signs the peer's certificate.
signature() {
    local name="by-${*:3}"
    subject=/CN=app signing=${*:4} peer "$1" "$2" "${name//[ :]/}" "$3-ca"
}

key both rsa RSA rsa_keygen_bits:2048
key both p256 EC ec_paramgen_curve:P-256
key both p384 EC ec_paramgen_curve:P-384
key both p521 EC ec_paramgen_curve:P-521
key both ed25519 ED25519
versions=TLSv1.3 key neither k256 EC ec_paramgen_curve:secp256k1

# C-062, C-171
key java rsa1024 RSA rsa_keygen_bits:1024
versions=TLSv1.3 key java pss RSA-PSS rsa_keygen_bits:2048
versions=TLSv1.3 key java ed448 ED448
openssl genpkey -quiet -genparam -algorithm DSA -pkeyopt pbits:1024 -pkeyopt qbits:160 -out dsa.params
openssl genpkey -paramfile dsa.params -out dsa.key
# JDK 17.0.15 refuses this key, and 17.0.21 accepts it.
versions=TLSv1.2 key not-rookeeper dsa

pss=(-sigopt rsa_padding_mode:pss -sigopt)
for hash in -sha1 -sha256 -sha384 -sha512; do
    signature both '' rsa $hash
    signature both '' p256 $hash
done
signature both '' p384 -sha384
signature both '' p521 -sha512
signature both '' ed25519
signature both '' rsa1024 -sha256
signature both '' rsa -sha384 "${pss[@]}" rsa_pss_saltlen:digest
signature both '' pss -sigopt rsa_pss_saltlen:digest
signature neither 'sign again with SHA-256' rsa -md5
signature neither 'sign again with SHA-256' rsa -sha3-256
signature neither "$remedy" k256

# C-171
signature java 'rsa_pss_saltlen:digest' rsa "${pss[@]}" rsa_pss_saltlen:max
signature java "$remedy" ed448
signature java "$remedy" rsa1024 -sha384
signature java 'sign again with SHA-256' p384 -sha1
signing=-sha224 issue sha224 rsa-ca
expect java 'sign again with SHA-256' peer=sha224.pem version=TLSv1.2

for cipher in AES_128_GCM_SHA256 AES_256_GCM_SHA384 CHACHA20_POLY1305_SHA256; do
    both suite=TLS_$cipher
    both version=TLSv1.2 suite=TLS_ECDHE_ECDSA_WITH_$cipher
done
expect neither 'common version' version=TLSv1.2 enabledProtocols=TLSv1.3

# C-062
expect java 'GCM or ChaCha20' version=TLSv1.2 suite=TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256
