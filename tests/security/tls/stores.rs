//! Stores as keytool and openssl write them, and revocation.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::thread;

use anyhow::{Context, Result, ensure};

use crate::security::tls::support::{
    LOCALHOST, NEW_KEY, PASSWORD, Pki, issue_and_revoke, listen, wait_for_log, word,
};

/// C-061
#[test]
fn tls_stores_of_keytool_and_openssl_work() -> Result<()> {
    let pki = Pki::new()?;
    pki.issue("middle", "ca", "basicConstraints=CA:TRUE")?;
    pki.issue("app", "middle", "")?;
    let (export, topk8) = ("pkcs12 -export -inkey app.key -in app.crt", "pkcs8 -topk8 -in app.key");
    pki.run(&format!(
        "openssl {export} -certfile middle.crt -passout pass:{PASSWORD} -out current.p12
         openssl {export} -certfile middle.crt -passout pass:{PASSWORD} -legacy -out legacy.jks
         openssl {export} -certfile middle.crt -passout pass: -out empty.p12
         openssl {topk8} -passout pass:{PASSWORD} -out pbes2.pem
         openssl {topk8} -passout pass:{PASSWORD} -v1 PBE-SHA1-3DES -out 3des.pem
         openssl {topk8} -passout pass:{PASSWORD} -v1 PBE-MD5-DES -provider legacy -provider default -out des.pem
         for file in pbes2 3des des; do cat app.crt middle.crt >> $file.pem; done
         openssl pkcs12 -in current.p12 -passin pass:{PASSWORD} -nodes | sed 's/$/\\r/' > bags.pem
         echo {PASSWORD} > password"
    ))?;
    // Two self-signed keys, of which the server trusts one, and a trusted entry in the same file.
    let new = format!("-genkeypair -keypass {PASSWORD} -storetype JKS -keystore both.jks");
    pki.keytool(&format!("{new} -alias a -keyalg EC -groupname secp384r1 -dname CN=pinned"))?;
    pki.keytool(&format!("{new} -alias b -keyalg RSA -dname CN=stranger -validity 900"))?;
    pki.keytool("-exportcert -rfc -alias a -keystore both.jks -file pinned.crt")?;
    pki.keytool("-importcert -alias ca -file ca.crt -keystore both.jks")?;
    pki.keytool(&format!(
        "-importkeystore -srckeystore both.jks -srcstorepass {PASSWORD} -destkeystore both.p12"
    ))?;
    pki.run("cat ca.crt pinned.crt > trusted.pem")?;
    let (_server, address) = pki.serve("ssl.trustStore.location=trusted.pem")?;

    let encrypted = ["current.p12", "legacy.jks", "pbes2.pem", "3des.pem", "des.pem"];
    for file in encrypted.into_iter().chain(["both.jks", "both.p12"]) {
        let trust = if file.starts_with("both") { file } else { "ca.crt" };
        let stores = format!(
            "keyStore.location=@{file} trustStore.location=@{trust} trustStore.password={PASSWORD}"
        );
        let client =
            pki.load(&format!("{stores} keyStore.password=x keyStore.passwordPath=@password"))?;
        ensure!(word(&client, address, "ruok").context(file)? == "imok");
        let error = pki.load(&format!("{stores} keyStore.password=hunter")).err().context(file)?;
        let error = error.to_string();
        ensure!(error.contains(file) && error.contains("password is wrong"), "{error}");
    }
    for file in ["empty.p12", "bags.pem"] {
        let client = pki.load(&format!("keyStore.location=@{file} trustStore.location=@ca.crt"))?;
        ensure!(word(&client, address, "ruok").context(file)? == "imok");
    }
    // C-062
    pki.run("openssl req -x509 -newkey rsa:1024 -nodes -subj /CN=a -keyout - > small.pem")?;
    for (settings, remedy) in [
        ("keyStore.location=@small.pem", "use RSA with 2048"),
        ("keyStore.location=@ca.crt", "no private key"),
        ("trustStore.location=@empty.p12", "keytool -importcert"),
    ] {
        let error = pki.load(settings).err().context(settings)?.to_string();
        ensure!(error.contains(remedy), "{error}");
    }
    Ok(())
}

#[test]
fn tls_p521_keys_work_in_both_protocols() -> Result<()> {
    let pki = Pki::new()?;
    let key = NEW_KEY.replace("P-256", "P-521");
    pki.run(&format!(
        "openssl req -x509 {key} -sha512 -subj /CN=large -keyout large.key -out large.crt
         openssl req {key} -subj /CN=leaf -keyout leaf.key -out leaf.csr"
    ))?;
    pki.sign("leaf", "large", LOCALHOST, 30)?;
    let (server, address) = pki.serve(
        "ssl.keyStore.location=leaf.pem ssl.trustStore.location=large.crt \
         ssl.enabledProtocols=TLSv1.2,TLSv1.3",
    )?;
    for protocol in ["TLSv1.3", "TLSv1.2"] {
        let stores = "keyStore.location=@leaf.pem trustStore.location=@large.crt";
        let client = pki.load(&format!("{stores} enabledProtocols={protocol}"))?;
        let answer = word(&client, address, "ruok");
        ensure!(answer.with_context(|| format!("{protocol}\n{}", server.log()))? == "imok");
    }
    Ok(())
}

#[test]
fn tls_crls_refuse_revoked_and_undetermined_certificates() -> Result<()> {
    let pki = Pki::new()?;
    let point = |file| format!("crlDistributionPoints=URI:file://{}", pki.path(file).display());
    issue_and_revoke(&pki, &point("ca.crl"))?;
    pki.issue("silent", "ca", "")?;
    pki.issue("misled", "ca", &point("forged.crl"))?;
    pki.self_sign("forger", "/CN=ca")?;
    pki.run(
        "openssl ca -config ca.cnf -gencrl -out ca.crl
         openssl ca -config ca.cnf -gencrl -cert forger.crt -keyfile forger.key -out forged.crl",
    )?;
    let (server, address) = pki.serve("ssl.crl=true")?;
    ensure!(word(&pki.client("good")?, address, "ruok")? == "imok");
    for (name, cause) in
        [("revoked", "is revoked"), ("silent", "names no source"), ("misled", "CRL is not signed")]
    {
        ensure!(word(&pki.client(name)?, address, "ruok").is_err(), "{name} is admitted");
        wait_for_log(&server, cause)?;
    }
    Ok(())
}

#[test]
fn tls_a_crl_is_downloaded_and_reused() -> Result<()> {
    let (pki, web) = (Pki::new()?, listen()?);
    let point = format!("crlDistributionPoints=URI:http://{}/pki/ca.crl", web.local_addr()?);
    issue_and_revoke(&pki, &point)?;
    pki.run("openssl ca -config ca.cnf -gencrl | openssl crl -outform DER -out ca.crl")?;
    let (server, address) = pki.serve("ssl.crl=true")?;
    for status in ["404 Not Found", "200 OK"] {
        let client = pki.client("good")?;
        let asking = thread::spawn(move || word(&client, address, "ruok").is_ok());
        let (mut socket, _) = web.accept()?;
        let lines = BufReader::new(&socket).lines().map_while(Result::ok);
        let request: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
        ensure!(request[0] == "GET /pki/ca.crl HTTP/1.1", "{request:?}");

        // As a proxy does, this sends chunks and keeps the connection open.
        let list = fs::read(pki.path("ca.crl"))?;
        let head =
            format!("HTTP/1.1 {status}\r\nTransfer-Encoding: chunked\r\n\r\n{:x}\r\n", list.len());
        socket.write_all(&[head.as_bytes(), &list, b"\r\n0\r\n\r\n"].concat())?;
        ensure!(asking.join().ok() == Some(status == "200 OK"), "{status}\n{}", server.log());
    }
    wait_for_log(&server, "status is not 200")?;
    drop(web);
    ensure!(word(&pki.client("revoked")?, address, "ruok").is_err());
    wait_for_log(&server, "is revoked").map(drop)
}

/// Answers one OCSP request with `openssl ocsp`, signed by `signer`.
fn answer_ocsp(pki: &Pki, listener: &TcpListener, signer: &str) -> Result<()> {
    let mut socket = BufReader::new(listener.accept()?.0);
    let mut length = 0;
    for line in socket.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()) {
        length = line.strip_prefix("content-length: ").map_or(Ok(length), str::parse)?;
    }
    let mut request = vec![0; length];
    socket.read_exact(&mut request)?;
    fs::write(pki.path("request"), request)?;
    pki.run(&format!(
        "openssl ocsp -index index -CA ca.crt -rsigner {signer}.crt -rkey {signer}.key \
         -reqin request -respout response"
    ))?;
    let reply = [b"HTTP/1.0 200 OK\r\n\r\n".to_vec(), fs::read(pki.path("response"))?].concat();
    Ok(socket.get_mut().write_all(&reply)?)
}

#[test]
fn tls_ocsp_is_believed_only_from_the_issuer_and_blocks_no_other_client() -> Result<()> {
    let (pki, responder) = (Pki::new()?, listen()?);
    let url = format!("http://{}/", responder.local_addr()?);
    issue_and_revoke(&pki, &format!("authorityInfoAccess=OCSP;URI:{url}"))?;
    pki.issue("delegate", "ca", "extendedKeyUsage=OCSPSigning")?;
    pki.run(&format!("openssl req {NEW_KEY} -subj /CN=any -keyout any.key -out any.csr"))?;
    pki.sign("any", "ca", "extendedKeyUsage=clientAuth", 30)?;
    let (server, address) = pki.serve("ssl.ocsp=true nio.numSelectorThreads=1")?;
    let ask = |name| {
        let client = pki.client(name)?;
        anyhow::Ok(thread::spawn(move || word(&client, address, "ruok").is_ok()))
    };
    for (name, signer, cause) in [
        ("good", "ca", None),
        ("good", "delegate", None),
        ("revoked", "ca", Some("is revoked")),
        ("good", "any", Some("not signed by the issuer")),
    ] {
        let client = ask(name)?;
        answer_ocsp(&pki, &responder, signer)?;
        ensure!(client.join().ok() == Some(cause.is_none()), "{name}, {signer}\n{}", server.log());
        cause.map(|cause| wait_for_log(&server, cause)).transpose()?;
    }
    let client = ask("good")?;
    let _unanswered = responder.accept()?;
    ensure!(server.four_letter("mntr")?.contains("outstanding_tls_handshake\t1\n"));
    ensure!(client.join().ok() == Some(false));
    wait_for_log(&server, "timed out").map(drop)
}
