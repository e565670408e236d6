//! `xmlsec1` signs the responses, and judges the altered ones beside our verifier.

use std::fs;
use std::process::{Command, Output};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flotilla_saml::{Assertion, ExpectedLogin, IdentityProvider, MetadataSigners, SamlError, SamlResponse};
use tempfile::TempDir;

const LOGIN: ExpectedLogin<'_> = ExpectedLogin {
    audience: "urn:flotilla",
    recipient: "https://ft/callback",
    request_id: "_q",
    now_ms: 1_798_761_600_000,
};
const IDS: &str = "--id-attr:ID Assertion --id-attr:ID Response --enabled-reference-uris same-doc,empty";

struct Signer(TempDir);

impl Signer {
    fn new(key: &str) -> Self {
        let signer = Self(tempfile::tempdir().unwrap());
        assert!(
            signer
                .run(
                    &format!("openssl req -x509 -newkey {key} -nodes -subj /CN=p -keyout key -outform DER -out cert"),
                    ""
                )
                .status
                .success()
        );
        signer
    }

    fn run(&self, line: &str, document: &str) -> Output {
        fs::write(self.0.path().join("document"), document).unwrap();
        let mut words = line.split(' ');
        Command::new(words.next().unwrap()).args(words).current_dir(self.0.path()).output().unwrap()
    }

    fn metadata(&self) -> String {
        include_str!("metadata.xml")
            .replace("{certificate}", &STANDARD.encode(fs::read(self.0.path().join("cert")).unwrap()))
    }

    fn sign(&self, ids: &[&str]) -> String {
        self.sign_edited(ids, "", "")
    }

    /// Signs the elements with these ids, after a replacement in the templates.
    fn sign_edited(&self, ids: &[&str], old: &str, new: &str) -> String {
        let mut document = include_str!("response.xml").replace(old, new);
        for id in ["_a", "_r"] {
            let signature = include_str!("signature.xml").replace(old, new).replace("{id}", id);
            document = document.replace(&format!("{{{id}}}"), if ids.contains(&id) { signature.trim() } else { "" });
            if ids.contains(&id) {
                let signed = self.run(&format!("xmlsec1 sign --privkey-pem key {IDS} document"), &document);
                assert!(signed.status.success(), "{signed:?}");
                document = String::from_utf8(signed.stdout).unwrap();
            }
        }
        document
    }

    fn sign_metadata(&self, metadata: &str) -> String {
        let signature = include_str!("signature.xml").replace("{id}", "_m");
        let template = metadata.replace("urn:provider\">", &format!("urn:provider\" ID=\"_m\">{signature}"));
        let output = self.run("xmlsec1 sign --privkey-pem key --id-attr:ID EntityDescriptor document", &template);
        String::from_utf8(output.stdout).unwrap()
    }

    fn xmlsec_accepts(&self, document: &str) -> bool {
        self.run(&format!("xmlsec1 verify --pubkey-cert-der cert {IDS} document"), document).status.success()
    }

    fn verify(&self, document: &str) -> Result<Assertion, SamlError> {
        SamlResponse::decode(&STANDARD.encode(document))?.verify(&IdentityProvider::parse(&self.metadata())?, &LOGIN)
    }
}

fn ann() -> Assertion {
    let attributes = [("groups".to_owned(), vec!["R&D Köln".to_owned(), "ops".to_owned()])].into();
    Assertion {
        id: "_a".to_owned(),
        name_id: "ann@bank.example.evil".to_owned(),
        is_persistent: false,
        attributes,
        session_end_ms: None,
    }
}

fn element<'a>(document: &'a str, name: &str) -> &'a str {
    &document
        [document.find(&format!("<{name} ")).unwrap()..document.rfind(&format!("</{name}>")).unwrap() + name.len() + 3]
}

#[test]
fn altered_documents_get_the_verdict_of_xmlsec() {
    let signer = Signer::new("rsa:2048");
    for ids in [&["_a"][..], &["_r"], &["_a", "_r"]] {
        let signed = signer.sign(ids);
        assert_eq!(signer.verify(&signed), Ok(ann()));
        for (old, new) in [
            ("ann@", "eve@"),
            ("ann@", "&#97;nn@"),
            (".evil", "<![CDATA[.evil]]>"),
            (".evil", "<?cut?>.evil"),
            ("\n", "\r\n"),
            ("\"", "'"),
            ("<Subject>", "<Subject> "),
            ("<Subject>", "<Subject xmlns:unused=\"urn:x\">"),
            ("<Subject>", "<Subject xml:lang=\"en\">"),
            ("<AuthnStatement/>", "<AuthnStatement ></AuthnStatement>"),
            ("XMLSchema\"", "other\""),
            ("PrefixList=\"xs\"", "PrefixList=\"\""),
            ("<p:Status>", "<p:Extensions/><p:Status>"),
            ("<ds:DigestValue>", "<ds:DigestValue>AAAA"),
            ("<ds:SignatureValue>", "<ds:SignatureValue>AAAA"),
        ] {
            let altered = signed.replace(old, new);
            assert_ne!(altered, signed, "{old}");
            assert_eq!(signer.verify(&altered).ok(), signer.xmlsec_accepts(&altered).then(ann), "{ids:?}: {new}");
        }
    }
}

#[test]
fn wrapped_documents_are_refused_although_their_signatures_are_valid() {
    let signer = Signer::new("rsa:2048");
    let signed = signer.sign(&["_a"]);
    let whole = signer.sign(&["_r"]);
    let genuine = element(&signed, "Assertion");
    let signature = element(&signed, "ds:Signature");
    let bare = genuine.replace(signature, "");
    let forged = bare.replace("ann@", "eve@").replace("\"_a\"", "\"_f\"");
    let holding = |inner: &str| forged.replace("<Subject>", &format!("{inner}<Subject>"));
    let replacements = [
        format!("{forged}{genuine}"),
        format!("{genuine}{forged}"),
        format!("<p:Extensions>{genuine}</p:Extensions>{forged}"),
        format!("<p:Extensions>{bare}</p:Extensions>{}", holding(signature)),
        format!("{signature}{bare}"),
        holding(genuine),
        genuine.replace("</ds:Signature>", &format!("<ds:Object>{forged}</ds:Object></ds:Signature>")),
        genuine.replace(".evil", "<!---->.evil"),
        genuine.replace("<ds:DigestValue>", "<ds:DigestValue><!--AAAA-->"),
    ];
    let around =
        signed.replace("\"_r\"", "\"_o\"").replace(genuine, &format!("{forged}{}", element(&whole, "p:Response")));
    let with_dtd = signed.replace("<p:Response", "<!DOCTYPE r><p:Response");
    for wrapped in replacements.iter().map(|new| signed.replace(genuine, new)).chain([around, with_dtd]) {
        assert!(signer.xmlsec_accepts(&wrapped) && signer.verify(&wrapped).is_err(), "{wrapped}");
    }
    assert!(signer.verify(&signed.replace(signature, "")).unwrap_err().to_string().contains("neither"));
}

#[test]
fn a_signed_response_for_another_login_is_refused_with_its_reason() {
    let signer = Signer::new("rsa:2048");
    for (old, new, reason) in [
        ("urn:provider", "urn:other", "issuer must be"),
        ("urn:flotilla", "urn:other", "audience must be"),
        ("AudienceRestriction", "OneTimeUse", "no audience"),
        ("</Conditions>", "<Condition/></Conditions>", "unknown condition"),
        ("https://ft/", "https://other/", "recipient must be"),
        ("ID=\"_r\"", "ID=\"_r\" Destination=\"x\"", "Destination must be"),
        ("\"_q\"", "\"_x\"", "another login"),
        ("InResponseTo=", "Other=", "no InResponseTo"),
        ("cm:bearer", "cm:holder-of-key", "no bearer"),
        ("2027-01-01T00:05", "2026-12-31T23:57", "expired"),
        ("2027-01-01T01:00", "2026-12-31T23:57", "expired"),
        ("T00:00:01", "T00:03:01", "valid only from"),
        ("<AuthnStatement/>", "<AuthnStatement SessionNotOnOrAfter=\"2027-01-01T00:00:00Z\"/>", "has ended"),
        ("status:Success", "status:Responder", "reports Responder"),
        ("<NameID>", "<NameID Format=\"urn:oasis:names:tc:SAML:2.0:nameid-format:transient\">", "transient"),
        ("NameID", "EncryptedID", "encrypted"),
        ("<Subject>", "<Subject ID=\"_r\">", "occurs twice"),
        ("2001/04/xmldsig-more#rsa-sha256", "2000/09/xmldsig#rsa-sha1", "sign with RSA and SHA-256"),
        ("2001/04/xmlenc#sha256", "2000/09/xmldsig#sha1", "digest SHA-256"),
        ("2001/10/xml-exc-c14n#\"/>", "2006/12/xml-c14n11\"/>", "exclusive"),
        ("ops", &"o".repeat(100_000), "send fewer groups"),
    ] {
        let refusal = signer.verify(&signer.sign_edited(&["_a"], old, new)).unwrap_err().to_string();
        assert!(refusal.contains(reason), "{reason}: {refusal}");
    }
}

#[test]
fn only_the_signing_keys_of_the_metadata_count() {
    let [old, new] = [(); 2].map(|()| Signer::new("ec -pkeyopt ec_paramgen_curve:P-256"));
    let signed = new.sign_edited(&["_a"], "rsa-sha256", "ecdsa-sha256");
    let signed = signed.replace("</ds:Signature>", &format!("{}</ds:Signature>", element(&new.metadata(), "KeyInfo")));
    for (purpose, expected) in [("signing", Some(ann())), ("encryption", None)] {
        let key = element(&new.metadata(), "KeyDescriptor").replace("signing", purpose);
        let both = IdentityProvider::parse(&old.metadata().replace("<Single", &format!("{key}<Single"))).unwrap();
        assert_eq!(SamlResponse::decode(&STANDARD.encode(&signed)).unwrap().verify(&both, &LOGIN).ok(), expected);
    }
    assert!(IdentityProvider::parse(&old.metadata().replace("https://provider", "javascript://provider")).is_err());
}

#[test]
fn the_earliest_end_of_the_session_counts() {
    let signer = Signer::new("rsa:2048");
    let ends = [9, 1].map(|minute| format!("<AuthnStatement SessionNotOnOrAfter=\"2027-01-01T00:0{minute}:00Z\"/>"));
    let endless = "<AuthnStatement SessionNotOnOrAfter=\"9999-12-31T23:59:59.9999999Z\"/>";
    let signed = signer.sign_edited(&["_a"], "<AuthnStatement/>", &format!("{endless}{}", ends.concat()));
    assert_eq!(signer.verify(&signed).unwrap().session_end_ms, Some(LOGIN.now_ms + 60_000));
}

#[test]
fn metadata_that_was_changed_after_signing_is_refused() {
    let signer = Signer::new("rsa:2048");
    let signed = signer.sign_metadata(&signer.metadata());
    assert_eq!(IdentityProvider::parse_verified(&signed), IdentityProvider::parse(&signer.metadata()));
    let refusal = IdentityProvider::parse_verified(&signed.replace("provider.example", "other.example")).unwrap_err();
    assert!(refusal.to_string().contains("changed after it was signed"), "{refusal}");
}

#[test]
fn signed_metadata_is_only_followed_by_that_of_a_known_key() {
    let [old, new] = ["rsa:2048"; 2].map(Signer::new);
    let [of_old, of_new] = [&old, &new].map(Signer::metadata);
    let mut signers = MetadataSigners::default();
    signers.accept(&of_old).unwrap();
    signers.accept(&old.sign_metadata(&of_old)).unwrap();
    for refused in [&of_old, &new.sign_metadata(&of_new)] {
        assert!(signers.accept(refused).unwrap_err().to_string().contains("no longer signed with a known key"));
    }
    let new_key = &of_new[of_new.find("<KeyDescriptor").unwrap()..of_new.find("<SingleSignOn").unwrap()];
    signers.accept(&old.sign_metadata(&of_old.replace("<SingleSignOn", &format!("{new_key}<SingleSignOn")))).unwrap();
    signers.accept(&new.sign_metadata(&of_new)).unwrap();
    assert!(signers.accept(&old.sign_metadata(&of_old)).is_err());
}

#[test]
fn short_metadata_keeps_the_binding_the_keys_and_their_dates() {
    let metadata = Signer::new("ec -pkeyopt ec_paramgen_curve:P-256").metadata().replace("/login", "/login?a&amp;b");
    for binding in ["HTTP-Redirect", "HTTP-POST"] {
        let provider = IdentityProvider::parse(&metadata.replace("HTTP-Redirect", binding)).unwrap();
        assert_eq!(IdentityProvider::parse_verified(&provider.short_metadata()).unwrap(), provider);
        assert_eq!(provider.needs_post, binding == "HTTP-POST");
        assert_eq!(provider.date_warning(provider.certified_until_ms), None);
        assert!(provider.date_warning(provider.certified_until_ms + 1).unwrap().contains("expired at"));
        assert!(provider.date_warning(0).unwrap().contains("valid only from"));
    }
}

#[test]
fn a_key_is_current_only_within_the_dates_of_its_certificate() {
    let provider = IdentityProvider::parse(&Signer::new("ec -pkeyopt ec_paramgen_curve:P-256").metadata()).unwrap();
    let end_ms = provider.certified_until_ms;
    for (now_ms, is_current) in [(0, false), (end_ms, true), (end_ms + 1, false)] {
        let mut checked = provider.clone();
        assert_eq!(checked.keep_current_keys(now_ms).is_ok(), is_current);
        assert_eq!(checked == provider, is_current);
    }
}

#[test]
fn metadata_counts_only_until_its_own_end() {
    let metadata = Signer::new("ec -pkeyopt ec_paramgen_curve:P-256").metadata();
    let end_ms = IdentityProvider::parse(&metadata).unwrap().certified_until_ms - 60_000;
    let end = jiff::Timestamp::from_millisecond(end_ms.cast_signed()).unwrap();
    let provider =
        IdentityProvider::parse(&metadata.replace("entityID=", &format!("validUntil=\"{end}\" entityID="))).unwrap();

    assert_eq!(IdentityProvider::parse(&provider.short_metadata()).unwrap(), provider);
    assert_eq!([end_ms, end_ms + 1].map(|now_ms| provider.clone().keep_current_keys(now_ms).is_ok()), [true, false]);
    assert!(provider.date_warning(end_ms + 1).unwrap().starts_with("the metadata expired at"));
    let until_midnight = metadata.replace("entityID=", "validUntil=\"2999-12-31T24:00:00Z\" entityID=");
    assert!(IdentityProvider::parse(&until_midnight).unwrap().keep_current_keys(end_ms).is_ok());
    for end in [" 2020-01-01T00:00:00Z ", "2020-01-01", "tomorrow"] {
        let dated = metadata.replace("entityID=", &format!("validUntil=\"{end}\" entityID="));
        assert!(IdentityProvider::parse(&dated).unwrap().keep_current_keys(end_ms).is_err(), "{end}");
    }
}
