use flotilla_values::FileFormat::Xml;

use crate::{check, ebcdic, utf_16};

const PAIN: &str = r#"<?xml version="1.0" encoding="UTF-8"?>
<p:Document xmlns:p="urn:iso:std:iso:20022:tech:xsd:pain.001.001.09"><p:CstmrCdtTrfInitn>
  <p:GrpHdr><p:MsgId>
    A&amp;B-<![CDATA[<7>]]>&#228;
  </p:MsgId><p:NbOfTxs>3</p:NbOfTxs><p:CtrlSum>0.60</p:CtrlSum></p:GrpHdr>
  <p:PmtInf><p:NbOfTxs>2</p:NbOfTxs><!-- <p:NbOfTxs>9</p:NbOfTxs> -->
    <p:CdtTrfTxInf><p:Amt><p:InstdAmt Ccy="EUR">0.1</p:InstdAmt></p:Amt></p:CdtTrfTxInf>
    <p:CdtTrfTxInf><p:Amt><p:InstdAmt Ccy='EUR'>0.20</p:InstdAmt></p:Amt><p:Ustrd/></p:CdtTrfTxInf>
  </p:PmtInf>
  <p:PmtInf><p:CdtTrfTxInf><p:Amt><p:InstdAmt Ccy="EUR">.3</p:InstdAmt></p:Amt></p:CdtTrfTxInf></p:PmtInf>
</p:CstmrCdtTrfInitn></p:Document>
"#;

const CAMT: &str = r#"<Document xmlns="urn:camt.053.001.08"><BkToCstmrStmt><Stmt><Acct><Id><IBAN>DE02</IBAN></Id></Acct>
<Bal><Tp><CdOrPrtry><Cd>OPBD</Cd></CdOrPrtry></Tp><Amt Ccy="EUR">100.00</Amt></Bal>
<Bal><Tp><CdOrPrtry><Cd>CLBD</Cd></CdOrPrtry></Tp><Amt Ccy="EUR">104.50</Amt></Bal>
<Ntry><Amt Ccy="EUR">7.00</Amt><CdtDbtInd>CRDT</CdtDbtInd><TxDtls><Amt>7.00</Amt><CdtDbtInd>DBIT</CdtDbtInd></TxDtls></Ntry>
<Ntry><Amt Ccy="USD">2.50</Amt><CdtDbtInd>DBIT</CdtDbtInd></Ntry>
</Stmt></BkToCstmrStmt></Document>"#;

#[test]
fn a_payment_gives_its_header_and_its_totals() {
    for (values, expected) in [
        ("a=GrpHdr/MsgId", "A&B-<7>ä"),
        ("a=GrpHdr/NbOfTxs,b=count(CdtTrfTxInf),c=CtrlSum,d=sum(InstdAmt)", "3 3 0.60 0.60"),
        ("a=InstdAmt/@Ccy,b=/Document/CstmrCdtTrfInitn/x:GrpHdr/NbOfTxs,c=//GrpHdr/NbOfTxs", "EUR 3 3"),
        ("a=first(NbOfTxs),b=last(NbOfTxs),c=count(Nothing),d=Nothing|or:none,e=Ustrd|or:-", "3 2 0 none -"),
        ("a=NbOfTxs", "! line 6, column 13: the value a differs from the one at line 5, column 13"),
        ("a=/GrpHdr/MsgId", "! the value a is missing: the file has no /GrpHdr/MsgId"),
        ("a=sum(Nothing)", "! the value a is missing"),
        ("a=Ustrd", "! line 8, column 74: the value a is empty"),
        ("a=GrpHdr", "! line 5, column 64: the value a is an element that contains other elements"),
        ("a=sum(MsgId)", "! line 3, column 13: the value a is not a number"),
    ] {
        check(Xml, "", values, PAIN, expected);
    }
}

#[test]
fn conditions_choose_the_balances_and_entries_of_a_statement() {
    for (values, expected) in [
        ("a=Acct/Id/IBAN,b=Document/@xmlns", "DE02 urn:camt.053.001.08"),
        ("a=Bal[Tp/CdOrPrtry/Cd=CLBD]/Amt,b=Bal[Tp/CdOrPrtry/Cd='OPBD']/Amt/@Ccy", "104.50 EUR"),
        (
            "a=sum(Ntry[CdtDbtInd=CRDT]/Amt),b=sum(Ntry[CdtDbtInd!=CRDT]/Amt),c=count(Ntry[CdtDbtInd=DBIT])",
            "7.00 2.50 1",
        ),
        ("a=sum(Ntry/Amt[@Ccy=USD]),b=sum(Ntry[CdtDbtInd=X]/CdtDbtInd)|or:0", "2.50 0"),
        ("a=Bal/Amt", "! line 3"),
    ] {
        check(Xml, "", values, CAMT, expected);
    }
}

#[test]
fn the_mark_or_the_declaration_gives_the_character_set() {
    let declaring = |name: &str| format!("<?xml version=\"1.0\" encoding=\"{name}\"?>\r\n<a>Müller</a>");
    let latin = |text: String| text.chars().map(|one| one as u8).collect::<Vec<_>>();
    for (charset, file, expected) in [
        ("", format!("\u{FEFF}{}", declaring("UTF-8")).into_bytes(), "Müller"),
        ("", utf_16(&format!("\u{FEFF}{}", declaring("UTF-16")), u16::to_le_bytes), "Müller"),
        ("", utf_16(&declaring("UTF-16"), u16::to_be_bytes), "Müller"),
        ("", declaring("utf-16").into_bytes(), "Müller"),
        ("", latin(declaring("ISO-8859-1")), "Müller"),
        ("", ebcdic(&declaring("IBM273")), "Müller"),
        ("cp1252", latin(declaring("UTF-8")), "Müller"),
        ("", latin(declaring("UTF-8")), "! line 2, column 4: the bytes are not text in UTF-8"),
        ("", latin(declaring("US-ASCII")), "! line 2, column 5: the bytes are not text in US-ASCII"),
        ("", declaring("Klingon").into_bytes(), "! line 1: the file declares an unknown character set"),
    ] {
        check(Xml, charset, "a=a", file, expected);
    }
}

#[test]
fn a_broken_or_excessive_document_fails_with_its_position() {
    let malformed = "the XML is not well-formed";
    for (file, expected) in [
        ("".to_owned(), format!("! line 1, column 1: {malformed}: the file has no element")),
        ("id;sum".to_owned(), format!("! line 1, column 1: {malformed}: there is text outside")),
        ("<r><a>1</a>\n<b>".to_owned(), format!("! line 2, column 4: {malformed}: the file ends inside")),
        ("<r><a>1</b></r>".to_owned(), format!("! line 1, column 8: {malformed}: an end tag")),
        ("<r><a>1</a></r><r/>".to_owned(), format!("! line 1, column 16: {malformed}: a second document")),
        ("<r><a>&x;</a></r>".to_owned(), format!("! line 1, column 7: {malformed}: an entity is unknown")),
        ("<!DOCTYPE r [<!ENTITY x 'y'>]><r/>".to_owned(), "! line 1, column 1: the XML has a DOCTYPE".to_owned()),
        ("<r>".repeat(101), "! line 1, column 301: the XML nests more than 100".to_owned()),
        ("<a>x&#10;y</a>".to_owned(), "! line 1, column 1: the value a contains a line break".to_owned()),
        (format!("<a>{}</a>", "x".repeat(256)), "! line 1, column 1: the value a exceeds 255".to_owned()),
        (format!("<a>1<![CDATA[{}]]></a>", "x".repeat(5000)), "! line 1, column 1: the value a exceeds".to_owned()),
    ] {
        check(Xml, "", "a=a", file, &expected);
    }
}

#[test]
fn reading_stops_only_when_no_value_can_change() {
    check(Xml, "", "a=first(a)", "<r><a>1</a><broken", "1");
    check(Xml, "", "a=a", "<r><a>1</a><broken", "! line 1, column 12");
}
