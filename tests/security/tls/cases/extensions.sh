#!/bin/bash
# Usages, paths, name constraints and policies.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/cases.sh"

peer both '' any-usage ca extendedKeyUsage=anyExtendedKeyUsage
peer both '' gated ca extendedKeyUsage=critical,msSGC,clientAuth
peer both '' unknown ca 1.2.3=ASN1:NULL
peer both '' ca-as-leaf ca basicConstraints=CA:TRUE
peer both '' upn ca 'subjectAltName=otherName:msUPN;UTF8:a@a.test,RID:1.2.3'
subject=/ peer both '' no-subject ca subjectAltName=critical,URI:spiffe://a.test/zk
signing='-set_serial -5' peer both '' negative-serial ca
peer both '' damaged-hint ca crlDistributionPoints=DER:0500
peer neither 'usage excludes' code ca extendedKeyUsage=codeSigning
peer neither 'usage excludes' no-signing ca keyUsage=keyAgreement
peer neither 'usage excludes' netscape ca nsCertType=email
peer both '' for-clients ca extendedKeyUsage=clientAuth
both peer=gated.pem role=dial
expect neither 'usage excludes' peer=for-clients.pem role=dial
peer neither 'unsupported extension' critical ca 1.2.3=critical,ASN1:NULL
signing='-days -1' peer neither expired expired ca
peer neither 'is not a CA' below-leaf own
issue_ca for-crls ca keyUsage=cRLSign
peer neither 'may not sign' below-for-crls for-crls
issue_ca for-mail ca extendedKeyUsage=emailProtection
peer both '' below-for-mail for-mail
issue last ca basicConstraints=CA:TRUE,pathlen:0
issue_ca too-deep last
peer neither 'fewer CAs' below-too-deep too-deep

# The issuer's name differs in case and spacing.
subject='/CN=Our CA' issue_ca spaced ca
openssl req -x509 -key spaced.key -subj '/CN=our  ca' -out spaced.crt
peer both '' below-spaced spaced

# Certificates that are trusted themselves (C-067).
subject=/CN=own issue renewed ca
both trustStore.location=own.pem
expect neither 'trust store' peer=renewed.pem trustStore.location=own.pem
expect java expired peer=expired.pem trustStore.location=expired.pem

# constrain CONSTRAINTS: creates the CA for the cases that follow.
constrain() {
    confined=ca-${1//[^[:alnum:].]/-}
    subject='/CN=Confined CA' issue_ca "$confined" ca "nameConstraints=critical,$1" '[acme]' C=DE O=Acme
}

# below VERDICT NAME...: one case for each subject, or each list of alternative names.
below() {
    local name file
    for name in "${@:2}"; do
        file=$confined-${name//[^[:alnum:].]/-}
        case $name in
            /*) subject=$name issue "$file" "$confined" ;;
            *) subject=${subject-/CN=An App} issue "$file" "$confined" "subjectAltName=$name" ;;
        esac
        expect "$1" 'outside the name constraints' "peer=$file.pem" role=accept
    done
}

constrain 'permitted;DNS:a.test,excluded;DNS:x.a.test'
below both DNS:a.test DNS:ZK.A.test 'DNS:*.y.a.test' IP:10.0.0.1 /CN=zk.a.test '/CN=Jane Doe' /CN=12345
below neither DNS:ba.test DNS:a.test,DNS:b.test DNS:zk.x.a.test /CN=zk.b.test /CN=app
subject=/CN=b.test below both DNS:y.a.test
subject=/CN=b.test below neither IP:10.0.0.2
cp "$confined.crt" confined.pem
both "peer=$confined--CN-app.pem" trustStore.location=confined.pem
subject='/CN=Wider CA' issue_ca wider "$confined" 'nameConstraints=permitted;DNS:b.test'
peer neither 'name constraints' below-wider wider subjectAltName=DNS:b.test

# C-172
below java /CN=zk.b.test.
issue_ca one-word "$confined"
peer rookeeper '' below-one-word one-word subjectAltName=DNS:a.test

constrain 'permitted;IP:10.0.0.0/255.0.0.0'
below both IP:10.1.2.3 /CN=10.1.2.3 DNS:b.test
below neither IP:11.1.2.3 IP:::1 /CN=11.1.2.3
constrain 'permitted;URI:a.test,permitted;URI:.b.test'
below both URI:spiffe://a.test/ns/zk URI:https://me@x.b.test:1/
below neither URI:spiffe://x.a.test URI:spiffe://b.test URI:spiffe://a.test@c.test URI:urn:a.test
constrain 'excluded;URI:a.test'
below both URI:spiffe://b.test/a.test
below neither URI:spiffe://A.test/zk
constrain 'permitted;email:a.test,permitted;email:.b.test,permitted;email:me@c.test'
below both email:x@a.test email:x@y.b.test email:me@c.test /emailAddress=x@a.test
below neither email:x@y.a.test email:x@b.test email:some@c.test /emailAddress=x@d.test
constrain 'permitted;dirName:acme'
below both /C=DE/O=Acme/CN=zk /C=DE/O=ACME
below neither /C=DE/O=Other/CN=zk /O=Acme/C=DE /C=DE
constrain 'excluded;dirName:acme'
below both /C=DE/O=Acme2
below neither /C=DE/O=acme/CN=zk
constrain 'permitted;otherName:msUPN;UTF8:a.test'
below both DNS:b.test
below neither 'otherName:msUPN;UTF8:x@b.test'

explicit=policyConstraints=critical,requireExplicitPolicy
issue_ca strict ca $explicit:0 certificatePolicies=1.2.3,1.2.4 policyMappings=1.2.4:1.2.5
peer both '' policy strict certificatePolicies=1.2.3
peer both '' mapped-policy strict certificatePolicies=1.2.5
peer both '' any-policy strict certificatePolicies=anyPolicy
peer neither policy replaced-policy strict certificatePolicies=1.2.4
peer neither policy no-policy strict
issue_ca no-any ca $explicit:1,inhibitPolicyMapping:0 certificatePolicies=anyPolicy inhibitAnyPolicy=0
peer both '' named-policy no-any certificatePolicies=1.2.3
peer java policy inhibited-any no-any certificatePolicies=anyPolicy # C-172
issue_ca mapper no-any certificatePolicies=1.2.4 policyMappings=1.2.4:1.2.5
peer neither policy inhibited-mapping mapper certificatePolicies=1.2.5
issue_ca later ca $explicit:2
peer both '' not-yet-required later
