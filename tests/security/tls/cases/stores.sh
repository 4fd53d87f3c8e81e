#!/bin/bash
# Stores and certificates from OpenSSL, keytool, Bouncy Castle, GnuTLS, NSS, CFSSL and pyjks.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/cases.sh"

keys=keyStore.location
trust=trustStore.location
password=keyStore.password=changeit
trust_password=trustStore.password=changeit

# p12 VERDICT CAUSE NAME [OPTION...]
p12() {
    export_p12 app "$3.p12" "${@:4}"
    expect "$1" "$2" "$keys=$3.p12" $password role=dial
}

# pkcs8 VERDICT CAUSE NAME [OPTION...]
pkcs8() {
    openssl pkcs8 -topk8 -in app.key -passout pass:changeit -provider legacy -provider default \
        "${@:4}" | cat - app.chain > "$3.pem"
    expect "$1" "$2" "$keys=$3.pem" $password role=dial
}

# OpenSSL. The peer knows only the root, so each store must yield the whole chain.
issue_ca middle ca
issue app middle
p12 both '' default
p12 both '' legacy -legacy
p12 both '' aes128 -keypbe AES-128-CBC -certpbe AES-128-CBC -macalg sha512
p12 both '' rc2 -legacy -keypbe PBE-SHA1-RC2-128 -certpbe PBE-SHA1-3DES -macalg sha224
p12 both '' des -legacy -keypbe PBE-MD5-DES -macalg sha384
p12 both '' one-round -noiter -nomaciter -macalg sha512-256
p12 both '' no-mac -nomac -certpbe NONE
p12 both '' windows -name app -CSP provider -LMK -keyex
p12 neither 'password is wrong' other-password -passout pass:other
p12 neither 'keytool -importkeystore' camellia -keypbe CAMELLIA-256-CBC
export_p12 app empty.p12 -passout pass: -legacy
both $keys=empty.p12
head -c 500 default.p12 > truncated.p12
expect neither 'unreadable as PKCS12' $keys=truncated.p12 $password
expect neither 'keytool -importcert' $trust=default.p12 $trust_password
pkcs8 both '' 3des -v1 PBE-SHA1-3DES
pkcs8 both '' rc2 -v1 PBE-SHA1-RC2-40
pkcs8 both '' des -v1 PBE-MD5-DES
openssl ec -in app.key -aes128 -passout pass:changeit | cat - ca.crt > traditional.pem
expect neither 'openssl pkcs8 -topk8' $keys=traditional.pem $password

# C-061
p12 rookeeper '' plain-key -keypbe NONE
pkcs8 rookeeper '' scrypt -scrypt
pkcs8 rookeeper '' pbes2 -v2 aes192 -v2prf hmacWithSHA224
pkcs8 rookeeper '' pbes2-3des -v2 des3 -v2prf hmacWithSHA1
openssl ec -in app.key | cat - app.chain > sec1.pem
expect rookeeper '' $keys=sec1.pem

# C-171
p12 java 'keytool -importkeystore' rc4 -legacy -keypbe PBE-SHA1-RC4-128
pkcs8 java 'openssl pkcs8 -topk8' rc4 -v1 PBE-SHA1-RC4-128

openssl x509 -in ca.crt -trustout -addtrust serverAuth -setalias ca -out marks.pem
openssl x509 -in ca.crt -text -out text.pem
tr '\n' '\r' < ca.crt > cr.pem
tr -d '\n' < ca.crt | sed 's/CERTIFICATE-----/& /' > one-line.pem
openssl req -x509 -key own.key -subj /CN=ca | cat ca.crt - > same-subject.pem
for name in marks text cr one-line same-subject traditional; do
    both "$trust=$name.pem" role=accept
done

# Stackable's layout: a trust attribute without a value.
cat > no-usage.cnf << END
asn1=SEQUENCE:store
[store]
version=INTEGER:3
content=SEQUENCE:content
[content]
type=OID:pkcs7-data
value=EXPLICIT:0,OCTWRAP,SEQWRAP,SEQUENCE:safe
[safe]
type=OID:pkcs7-data
value=EXPLICIT:0,OCTWRAP,SEQWRAP,SEQUENCE:bag
[bag]
type=OID:certBag
value=EXPLICIT:0,SEQUENCE:certificate
attributes=SETWRAP,SEQUENCE:trust
[certificate]
type=OID:x509Certificate
value=EXPLICIT:0,FORMAT:HEX,OCTETSTRING:$(openssl x509 -in ca.crt -outform DER | od -An -vtx1 | tr -d ' \n')
[trust]
type=OID:2.16.840.1.113894.746875.1.1
values=SET
END
openssl asn1parse -genconf no-usage.cnf -noout -out no-usage.p12
both $trust=no-usage.p12

# pyjks, with the certificate type that cert-manager writes.
openssl x509 -in ca.crt -outform DER | "$CACHE/venv/bin/python" -c 'import jks, sys
entry = jks.TrustedCertEntry(alias="ca", type="X509", timestamp=0, cert=sys.stdin.buffer.read())
jks.KeyStore.new("jks", [entry]).save("x509.jks", "changeit")'
both $trust=x509.jks $trust_password
expect neither 'password is wrong' $trust=x509.jks

# keytool, also with Bouncy Castle's provider, which writes BER.
cp default.p12 keytool.p12
keytool -importcert -alias ca -file ca.crt -keystore keytool.p12
convert=(-importkeystore -srckeystore keytool.p12 -srcstorepass changeit -destkeystore)
keytool "${convert[@]}" keytool.jks -deststoretype JKS
keytool "${convert[@]}" bouncy.p12 -deststoretype PKCS12 -destprovidername BC \
    -providerpath "$CACHE/pki/usr/share/java/bcprov.jar" \
    -providerclass org.bouncycastle.jce.provider.BouncyCastleProvider
for file in keytool.p12 keytool.jks; do
    both "$keys=$file" $password "$trust=$file" $trust_password
done
both $keys=bouncy.p12 $password role=dial

# GnuTLS
printf '%s\n' cn=gnutls expiration_days=9 signing_key tls_www_client tls_www_server > template
debian certtool --generate-privkey --key-type ecdsa --pkcs8 --password '' --outfile gnutls.key
debian certtool --generate-certificate --template template --load-privkey gnutls.key \
    --load-ca-certificate ca.crt --load-ca-privkey ca.key --outfile gnutls.crt
cat gnutls.key gnutls.crt > gnutls.pem
both $keys=gnutls.pem peer=gnutls.pem role=dial

# NSS, which writes BER.
debian certutil -N -d . --empty-password
export_p12 middle middle.p12 -name middle
debian pk12util -d . -i middle.p12 -W changeit
debian certutil -S -d . -n nss -s CN=nss -c middle -t ,, -k ec -q nistp256 -z ca.key \
    --nsCertType sslClient,sslServer
debian pk12util -d . -o nss.p12 -n nss -C NONE -W changeit
both $keys=nss.p12 $password role=dial

# CFSSL, which uses Go's library.
echo '{"CN": "cfssl", "hosts": ["localhost"], "key": {"algo": "ecdsa", "size": 256}}' > request
debian cfssl gencert -ca ca.crt -ca-key ca.key request | debian cfssljson -bare go
openssl pkey -in go-key.pem | cat - go.pem > cfssl.pem
both $keys=cfssl.pem peer=cfssl.pem
