#!/bin/bash
# Host name checks. All connections use 127.0.0.1, whose PTR name is localhost.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/cases.sh"

declare -A verdicts=([y]=both [n]=neither [r]=rookeeper)
roles=('role=dial host=zk1.a.test' 'role=dial host=127.0.0.1' role=accept)
modes=('fips-mode='{true,false}' allowReverseDnsLookup='{true,false})

# row NAME COMMON-NAME ALTERNATIVE-NAMES VERDICTS...: a word for each role, a letter for each mode.
row() {
    local words=("${@:4}") role mode
    subject=/CN=$2 issue "$1" ca ${3:+"subjectAltName=$3"}
    for role in "${!roles[@]}"; do
        for mode in "${!modes[@]}"; do
            expect "${verdicts[${words[role]:mode:1}]}" 'not for' "peer=$1.pem" \
                hostnameVerification=true "${roles[role]}" "${modes[mode]}"
        done
    done
}

# Only Rookeeper honors allowReverseDnsLookup in FIPS mode (C-170).
row name       x          DNS:ZK1.a.test yyyy nnnn nnnn
row address    x          IP:127.0.0.1   nnyy yyyy yyyy
row reverse    x          DNS:localhost  nnnn nnyn rnyn
row other      zk1.a.test DNS:b.test     nnnn nnnn nnnn
row cn         zk1.a.test ''             yyyy nnnn nnnn
row cn-address 127.0.0.1  ''             nnyy nnyy nnyy
row cn-and-ip  zk1.a.test IP:10.0.0.1    yynn nnnn nnnn

roles=("${roles[0]}")
modes=(fips-mode={true,false})
row wildcard   x 'DNS:*.a.test'   yy
row partial    x 'DNS:zk*.a.test' yy
row too-short  x 'DNS:*.test'     nn
row twice      x 'DNS:*.*.test'   yn
row last-label x 'DNS:zk1.a.*'    ny

for mode in "${modes[@]}"; do
    both peer=other.pem "$mode" hostnameVerification=false clientHostnameVerification=true
    one_way=(peer=other.pem "$mode" hostnameVerification=true clientHostnameVerification=false)
    both "${one_way[@]}" role=accept
    expect neither 'not for' "${one_way[@]}" role=dial
done

# An empty value leaves the key unset. In FIPS mode, the accepting side then only warns (C-170).
expect neither 'not for' peer=other.pem hostnameVerification= fips-mode=false
expect neither 'not for' peer=other.pem hostnameVerification= clientHostnameVerification=true role=accept
expect neither 'not for' peer=other.pem hostnameVerification= role=dial
expect rookeeper '' peer=other.pem hostnameVerification= role=accept
