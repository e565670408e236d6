//! PKCS#12 in BER, from the two families of programs that write it.

use flotilla_pki::{Bundle, KeyAlgorithm, Pkcs12Error, Pkcs12Profile};

use super::programs::{Bench, certificate, now_ms};

const PASSWORD: &str = "changeit-7";
const OPEN_LENGTH: u8 = 0x80;

/// Checks that `written.p12` contains `local`, and that it is rejected with another password or after a modification.
fn check(bench: &Bench, local: &flotilla_pki::LocalCertificate) {
    let file = bench.read("written.p12");
    assert_eq!(file[1], OPEN_LENGTH, "the program writes BER");
    let bundle = Bundle::read(&file, Some(PASSWORD)).unwrap();
    assert_eq!(bundle.name.as_deref(), Some("mesh-2026"));
    let read = bundle.into_local(local.alias.clone(), now_ms()).unwrap();
    assert_eq!(read.chain[0], local.chain[0]);
    assert_eq!(read.key.to_pem(), local.key.to_pem());
    assert_eq!(Bundle::read(&file, Some("changeit-8")).unwrap_err(), Pkcs12Error::WrongPassword.into());
    // Modify the encrypted certificates, a change that only the MAC detects. The pieces of the ciphertext are interleaved with length
    // fields.
    let altered = |position: usize| {
        let mut altered = file.clone();
        altered[position] ^= 1;
        Bundle::read(&altered, Some(PASSWORD)).unwrap_err()
    };
    let refusal = (file.len() / 2..).map(altered).find(|refusal| *refusal != Pkcs12Error::Damaged.into());
    assert_eq!(refusal, Some(Pkcs12Error::WrongPassword.into()));
    assert!(Bundle::read(&file[..file.len() - 3], Some(PASSWORD)).is_err());
}

#[test]
fn files_exported_by_nss_can_be_read() {
    for algorithm in [KeyAlgorithm::EcdsaP256, KeyAlgorithm::Rsa2048] {
        let (_, local) = certificate(algorithm);
        let bench = Bench::new();
        bench.write("in.pem", local.to_pem(None).unwrap().as_bytes());
        bench.openssl("pkcs12 -export -in in.pem -name mesh-2026 -out in.p12 -passout pass:changeit-7");
        std::fs::create_dir(bench.path("db")).unwrap();
        bench.run("certutil", "libnss3-tools", &["-N", "-d", "sql:db", "--empty-password"]);
        bench.run("pk12util", "libnss3-tools", &["-i", "in.p12", "-d", "sql:db", "-W", PASSWORD]);
        for ciphers in [&[][..], &["-c", "AES-256-CBC", "-C", "AES-128-CBC"]] {
            let export = ["-o", "written.p12", "-n", "mesh-2026", "-d", "sql:db", "-W", PASSWORD];
            bench.run("pk12util", "libnss3-tools", &[&export, ciphers].concat());
            check(&bench, &local);
        }
    }
}

#[test]
fn files_exported_by_bouncy_castle_can_be_read() {
    for algorithm in [KeyAlgorithm::EcdsaP256, KeyAlgorithm::Rsa2048] {
        let (_, local) = certificate(algorithm);
        let bench = Bench::new();
        bench.write("in.p12", &local.to_pkcs12(PASSWORD, Pkcs12Profile::Modern).unwrap());
        bench.keytool(
            "-importkeystore -srckeystore in.p12 -srcstorepass changeit-7 \
             -destkeystore written.p12 -deststoretype PKCS12 -deststorepass changeit-7 -destprovidername BC \
             -providerpath /usr/share/java/bcprov.jar -providerclass org.bouncycastle.jce.provider.BouncyCastleProvider",
        );
        check(&bench, &local);
    }
}
