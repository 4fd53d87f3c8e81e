//! The library against the test vectors of the RFCs, and the limits of this module.

use std::fs;
use std::path::Path;

use kerbcore::crypto::{aes_cts_decrypt, aes_cts_encrypt, dk, nfold};

use super::{ENCTYPES, Key, decode, encode, fuzz};

fn hex(text: &str) -> Vec<u8> {
    hex::decode(text).unwrap()
}

/// RFC 3961, appendix A.1.
#[test]
fn n_fold_matches_rfc_3961() {
    for (input, folded) in [
        ("012345", "be072631276b1955"),
        ("password", "78a07b6caf85fa"),
        ("Rough Consensus, and Running Code", "bb6ed30870b7f0e0"),
        ("password", "59e4a8ca7c0385c3c37b3f6d2000247cb6e6bd5b3e"),
        ("kerberos", "6b65726265726f737b9b5b2b93132b93"),
    ] {
        assert_eq!(nfold(input.as_bytes(), folded.len() * 4), hex(folded), "{input}");
    }
}

/// RFC 3962, appendix B: from the output of PBKDF2 to the key.
#[test]
fn key_derivation_matches_rfc_3962() {
    let base = hex("cdedb5281bb2f801565a1122b25635150ad1f7a04bb9f3a333ecc0e2e1f70837");
    for key in [
        "42263c6e89f4fc28b8df68ee09799f15",
        "fe697b52bc0d3ce14432ba036a92e65bbb52280990a2fa27883998d72af30161",
    ] {
        assert_eq!(dk(&base[..key.len() / 2], b"kerberos"), hex(key));
    }
}

/// RFC 3962, appendix B.
#[test]
fn ciphertext_stealing_matches_rfc_3962() {
    let (key, text) = (b"chicken teriyaki", b"I would like the General Gau's Chicken, please, ");
    for cipher in [
        "c6353568f2bf8cb4d8a580362da7ff7f97",
        "fc00783e0efdb2c1d445d4c8eff7ed2297687268d6ecccc0c07b25e25ecfe5",
        "39312523a78662d5be7fcbcc98ebf5a897687268d6ecccc0c07b25e25ecfe584",
        "97687268d6ecccc0c07b25e25ecfe584b3fffd940c16a18c1b5549d2f838029e\
         39312523a78662d5be7fcbcc98ebf5",
        "97687268d6ecccc0c07b25e25ecfe5849dad8bbb96c4cdc03bc103e1a194bbd8\
         39312523a78662d5be7fcbcc98ebf5a8",
    ] {
        let plain = &text[..cipher.len() / 2];
        assert_eq!(aes_cts_encrypt(key, &[0; 16], plain), hex(cipher));
        assert_eq!(aes_cts_decrypt(key, &[0; 16], &hex(cipher)), plain);
    }
}

/// Checks the samples of RFC 8009, appendix A. Their plaintexts count up from 0.
fn check_rfc_8009(enctype: i32, key: &str, checksum: &str, ciphers: [&str; 4]) {
    let key = Key::new(enctype, &hex(key), &ENCTYPES).unwrap();
    for (length, cipher) in [0, 6, 16, 21].into_iter().zip(ciphers) {
        assert_eq!(key.decrypt(2, &hex(cipher)), Some((0..length).collect()));
    }
    assert_eq!(key.checksum(2, &(0..21).collect::<Vec<_>>()), hex(checksum));
}

#[test]
fn type_19_matches_rfc_8009() {
    let ciphers = [
        "ef85fb890bb8472f4dab20394dca781dad877eda39d50c870c0d5a0a8e48c718",
        "84d7f30754ed987bab0bf3506beb09cfb55402cef7e6877ce99e247e52d16ed4421dfdf8976c",
        "3517d640f50ddc8ad3628722b3569d2ae07493fa8263254080ea65c1008e8fc2\
         95fb4852e7d83e1e7c48c37eebe6b0d3",
        "720f73b18d9859cd6ccb4346115cd336c70f58edc0c4437c5573544c31c813bc\
         e1e6d072c186b39a413c2f92ca9b8334a287ffcbfc",
    ];
    let key = "3705d96080c17728a0e800eab6e0d23c";
    check_rfc_8009(19, key, "d78367186643d67b411cba9139fc1dee", ciphers);
}

#[test]
fn type_20_matches_rfc_8009() {
    let ciphers = [
        "41f53fa5bfe7026d91faf9be959195a058707273a96a40f0a01960621ac612748b9bbfbe7eb4ce3c",
        "4ed7b37c2bcac8f74f23c1cf07e62bc7b75fb3f637b9f559c7f664f69eab7b60\
         92237526ea0d1f61cb20d69d10f2",
        "bc47ffec7998eb91e8115cf8d19dac4bbbe2e163e87dd37f49beca92027764f6\
         8cf51f14d798c2273f35df574d1f932e40c4ff255b36a266",
        "40013e2df58e8751957d2878bcd2d6fe101ccfd556cb1eae79db3c3ee86429f2\
         b2a602ac86fef6ecb647d6295fae077a1feb517508d2c16b4192e01f62",
    ];
    let key = "6d404d37faf79f9df0d33568d320669800eb4836472ea8a026d16b7182460c52";
    check_rfc_8009(20, key, "45ee791567eefca37f4ac1e0222de80d43c3bfa06699672a", ciphers);
}

#[test]
fn an_altered_or_truncated_ciphertext_is_rejected() {
    for key in fuzz::example_keys() {
        let cipher = key.encrypt(2, b"plain").cipher;
        assert!(key.decrypt(2, &cipher).is_some() && key.decrypt(3, &cipher).is_none());
        for at in 0..cipher.len() {
            let mut altered = cipher.clone();
            altered[at] ^= 1;
            assert_eq!((key.decrypt(2, &altered), key.decrypt(2, &cipher[..at])), (None, None));
        }
    }
}

#[test]
fn a_large_key_version_is_sent_as_negative_and_read_in_both_forms() {
    let ticket = fuzz::example_ticket();
    let sent = encode::ticket(&ticket);
    assert!(sent.windows(8).any(|field| field == hex("a10602049c400001")));
    assert_eq!(decode::ticket(&sent).unwrap(), ticket);
    assert_eq!(decode::ticket(&ticket.encode()).unwrap(), ticket);
    assert_eq!(decode::kdc_reply(&fuzz::kdc_reply_examples()[0]).unwrap().ticket, ticket);
}

#[test]
fn the_fuzz_examples_are_valid() {
    decode::ticket_part(&fuzz::ticket_examples()[1]).unwrap();
    decode::kdc_reply_part(&fuzz::kdc_reply_examples()[1], 1).unwrap();
    let authenticator = decode::authenticator(&fuzz::authenticator_examples()[0]).unwrap();
    assert_eq!(authenticator.seq_number, Some(u32::MAX));
    let error = decode::kdc_error(&fuzz::kdc_error_examples()[0]).unwrap();
    assert_eq!(decode::preauth_enctypes(&error.e_data.unwrap()), Some(vec![18]));
}

#[test]
fn no_other_module_calls_the_library() {
    let mut paths = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("src")];
    while let Some(path) = paths.pop() {
        if path.is_file() {
            let text = fs::read_to_string(&path).unwrap();
            let calls = ["kerbcore", "::decode(", ".encode()"];
            assert!(!calls.iter().any(|call| text.contains(call)), "{}", path.display());
        } else if !path.ends_with("kerberos/codec") {
            paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
        }
    }
}
