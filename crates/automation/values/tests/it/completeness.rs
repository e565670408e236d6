//! A sum is complete, or the file fails.

use flotilla_values::FileFormat::{self, Xml};
use flotilla_values::{RowRemarks, SummedRows};

use crate::{CSV, LINES, check, ebcdic, outcome, reading};

#[track_caller]
fn fails(format: FileFormat, values: &str, file: &str, problem: &str) {
    let found = outcome(&reading(format, "", values), file.as_bytes());
    assert!(found.starts_with('!') && found.contains(problem), "{values} in {file}: {found}");
}

#[test]
fn an_equivalent_amount_is_added_or_fails_the_file() {
    let plain = "<CdtTrfTxInf><Amt><InstdAmt Ccy='EUR'>10</InstdAmt></Amt></CdtTrfTxInf>";
    let other = "<CdtTrfTxInf><Amt><EqvtAmt><Amt Ccy='EUR'>500</Amt><CcyOfTrf/></EqvtAmt></Amt></CdtTrfTxInf>";
    let file = format!("<r>{plain}{other}</r>");
    for values in ["a=sum(InstdAmt)", "a=sum(InstdAmt[@Ccy=EUR])|or:0", "a=InstdAmt/@Ccy"] {
        fails(Xml, values, &file, "a payment with EqvtAmt");
    }
    check(Xml, "", "a=sum(InstdAmt[@Ccy=EUR|USD]|EqvtAmt/Amt),b=CtrlSum|or-value:a", &file, "510 510");
    check(Xml, "", "a=(InstdAmt/@Ccy|EqvtAmt/Amt/@Ccy)", &file, "EUR");
    check(Xml, "", "a=sum(InstdAmt)|or:0,b=sum(EqvtAmt/Amt)|or:0", &file, "10 500");
    fails(Xml, "a=sum(InstdAmt|EqvtAmt/Amt)", &format!("<r>{other}<DrctDbtTxInf/></r>"), "finds no amount");
    fails(Xml, "a=sum(InstdAmt)", &plain.replace("10", "-10"), "negative");
}

#[test]
fn each_record_of_xml_needs_an_amount() {
    for (values, file, problem) in [
        ("a=sum(A)", "<r><T><B>2</B></T><T><A>1</A></T></r>", "column 4: the value a finds no amount"),
        ("a=sum(A)", "<r><T><I/><W><A>1</A></W></T><T><I/></T></r>", "finds no amount"),
        ("a=sum(T/@a)", "<r><T a='1'/><T b='2'/></r>", "finds no amount"),
        ("a=sum(T[@k=D]/A)", "<r><T k='D'><A>1</A></T><T k='D'/></r>", "finds no amount"),
        ("a=sum(T[@k=D]/A)", "<r><T k='D'><A>1</A></T><T><A>2</A></T></r>", "tested field"),
        ("a=count(T[S=BOOK])", "<T><S><Cd>BOOK</Cd></S></T>", "tested field"),
    ] {
        fails(Xml, values, file, problem);
    }
    check(Xml, "", "a=sum(A)|or:0,b=sum(T[@k=D]/A)", "<r><T k='H'/><T k='D'><A>1</A></T></r>", "1 1");
    check(Xml, "", "a=sum(S/N/A)", "<r><S><N><A>1</A><I/></N></S><S/></r>", "1");
    let names: Vec<_> = (0..20_002).map(|number| format!("<n{number}/>")).collect();
    check(Xml, "", "a=sum(A)", format!("<r>{}</r>", names.concat()), "! line 1");
}

#[test]
fn a_banks_csv_is_read_with_its_titles_groups_and_totals() {
    for title in ["", "Statement, January\n \n", "\"Account\";\"17\"\nBalance;;1.000,00\n;;\n"] {
        for amount in ["-1.234,50", "-1 234,50", "\u{2212}1\u{202F}234,50", "1'234,50-"] {
            for total in ["", "Total;;-1244,50", ";Summe EUR:;-1244,5", ";;-1244,50", "Subtotal;;-1244,5\nSUM;;-1244,5"]
            {
                let file = format!("{title}Date;Payee;Amount\n4.1.;A;{amount}\n5.1.;Total Energies;-10,00\n{total}");
                check(CSV, "comma", "a=count(),b=sum(Amount)", file, "2 -1244.50");
            }
        }
    }
    check(CSV, "", "a=sum(b),b=b[last],c=sum(b)|all-rows,d=sum(b[a=Total])", "a;b\nx;1\ny;2\nTotal;3", "3 3 6 3");
    check(CSV, "", "a=sum(b)", "a;b\nx;1\ny;2\nz;3\nTotal Energies;1,00,000.0", "100006.0");
}

#[test]
fn an_unclear_row_of_csv_fails_the_file() {
    for label in ["Balance brought forward", "Alter Saldo EUR", "Kontostand am 31.01.", "Total credits"] {
        fails(CSV, "a=sum(c)", &format!("a;b;c\n1.1.;{label};9\n2.1.;x;1"), "line 2: the value a would include");
    }
    for last in ["Total;;4", ";;4", "DE3;Total;3", "Whole;;3", "4711;;3", "31.1.;Closing balance;9"] {
        fails(CSV, "a=sum(c)", &format!("a;b;c\nDE1;x;1\nDE2;y;2\n{last}"), "line 4: the value a would include");
    }
    fails(CSV, "a=sum(b)", "a;b\nx;5\nTotal;5\nTotal;5", "line 3: the value a would include");
    fails(CSV, "a=sum(b)", "x;5\na;b\ny;1", "line 1: the row looks like an entry");
    fails(CSV, "a=sum(b),b=c", "Title\na;b\ny;1", "line 2: the header has no column \"c\"");
    fails(CSV, "a=sum(b)", "a;b\nx;12 34", "not a number");
    for (last, problem) in [("2;d", "tested field"), ("2", "tested field"), ("2,D", "another delimiter")] {
        fails(CSV, "a=sum(a[b=D])", &format!("a;b\n1;D\n{last}"), problem);
    }
}

#[test]
fn a_unit_or_a_hidden_type_does_not_hide_a_payment() {
    for amount in ["5,250.00 EUR", "5,250.00€", "5,250.00-", "5,250.00 Euro", "5,250 kr", "5,250.-", "5,000/-"] {
        let file = format!("a,b,c\nAcme,{amount}\nBolt,80.45,x");
        fails(CSV, "a=sum(b)", &file, "line 2");
    }
    for reference in ["101A", "100 MAIN"] {
        check(CSV, "", "a=sum(b)", format!("a,b,c\nAcme,250,{reference}\nBolt,80.45,x"), "330.45");
    }
    for last in ["D,Dora;500", "\u{FEFF}D;Dora;500", "\u{1a}D;Dora;500", "'D;Dora;500", "D Dora 500"] {
        fails(CSV, "a=sum(c[a=D])", &format!("a;b;c\nD;Acme;10\n{last}"), "line 3");
    }
}

#[test]
fn records_are_found_in_any_layout_or_fail_the_file() {
    let fixed = FileFormat::Records { length_bytes: Some(8) };
    let records = ["H-------", "D0000001", "E0000002", "T-------"];
    let values = "a=sum(2-8[1=D|E])|or:0";
    for ending in ["", "\n", "\r\n"] {
        check(fixed, "", values, records.join(ending) + ending, "3");
    }
    check(fixed, "IBM273", values, ebcdic(&records.join("\u{85}")), "3");
    check(fixed, "", "a=count()", b"\n\0\r-----\r-\n-----", "2");
    fails(fixed, values, "H--\nD0000001\nT--", "a line ends within");
    let block = format!("{:94}", records[1]).repeat(10) + "\n";
    fails(LINES, values, &block.repeat(2), "seems to hold several");
    fails(LINES, values, &records.concat(), "seems to hold several");
    fails(LINES, values, "H-------\nD0000001E0000002\nT-------", "seems to hold several");
    fails(LINES, values, "D0000001\n\u{FEFF}D0000002", "other positions");
    fails(LINES, "a=count([1-4=:61:][11=D])", ":61:270104D1,NTRF\n:61:2701040104D2,NTRF", "other positions");
    fails(LINES, "a=sum(12-13[1-4=:61:])", ":20:1\n:61:270104D1000,NTRF", "other positions");
}

#[test]
fn syntax_that_the_previous_release_refuses_is_recognised() {
    for values in ["a=sum(x|y)", "a=(x)", "a=x[y=1|2]", "a=x,b=y|or-value:a"] {
        assert!(reading(Xml, "", values).has_new_syntax(), "{values}");
    }
    assert!(!reading(CSV, "", "a=sum(x (EUR)[y=1])|or:0,b=(z|number").has_new_syntax());
}

#[test]
fn a_doubtful_row_is_named() {
    let short_trailer = "D0000001ANNA------------\nD0000002DORA------------\nT0000002";
    fails(LINES, "a=count([1=D])", short_trailer, "seems to hold several");
    for (format, values, file, value, remark) in [
        (CSV, "a=sum(b)", "a;b\nx;1\ny;2\nWhole;3", "6", Some("line 4: counted, but equal to the sum above")),
        (CSV, "a=sum(b)", "a;b\nx;1\ny;2\nTotal;3", "3", Some("line 4: left out as a total")),
        (CSV, "a=count()", "a;b\nx;1", "2", Some("line 1: counted from here, with any titles")),
        (
            CSV,
            "a=sum(c)",
            "a;b;c\nx;y;1\nz;Saldo fattura;9",
            "10",
            Some("line 3: counted, but worded like a total or a balance"),
        ),
        (CSV, "a=sum(c)", "a;b;c\n4.1.;Ann;1\n;Bob;9", "10", Some("line 3: counted, but unlike the other entries")),
        (CSV, "a=count()|all-rows", "x;1\nTotal;1", "2", None),
        (CSV, "a=sum(b)", "a;b\nx;1\ny;1\nz;5", "7", None),
        (LINES, "a=count([1=D])", short_trailer, "2", Some("line 2: read as one record, but may hold several")),
    ] {
        let mut remarks = RowRemarks::lenient();
        let found = reading(format, "", values).read_with_remarks(&mut file.as_bytes(), &mut remarks).unwrap();
        assert_eq!(found["a"], value, "{file}");
        assert_eq!(remarks.in_words().as_deref(), remark, "{file}");
    }
}

#[test]
fn the_rows_of_a_sum_are_named_on_request() {
    let file = "a;b\nx;1\ny;2\nq;4\nz;9";
    let mut remarks = RowRemarks::lenient();
    remarks.summed = Some(SummedRows::default());
    reading(CSV, "", "a=sum(b[a!=q])").read_with_remarks(&mut file.as_bytes(), &mut remarks).unwrap();
    assert_eq!(remarks.summed.unwrap().in_words().unwrap(), "a adds up line 2 to line 3, line 5");
}

#[test]
fn ordinary_files_are_not_taken_for_incomplete() {
    check(CSV, "", "a=count()", "1;Ann;rent\n2;Bob;rent\n3;Eve;", "3");
    check(CSV, "", "a=count()", "Ann;0.00\nBob;0.00\nBalance transfer;0.00", "3");
    check(CSV, "", "a=sum(2)", "Total Energies;50\nTotal Energies;50", "100");
    let entries = "<r><Ntry><Amt>1</Amt><RvslInd>true</RvslInd></Ntry><Ntry><Amt>2</Amt></Ntry></r>";
    check(Xml, "", "a=sum(Ntry[RvslInd=true]/Amt)", entries, "1");
    let balance = |kind: &str| format!("<Bal><Tp><CdOrPrtry>{kind}</CdOrPrtry></Tp><Amt>5</Amt></Bal>");
    let balances = format!("<r>{}{}</r>", balance("<Cd>CLBD</Cd>"), balance("<Prtry>LIMIT</Prtry>"));
    check(Xml, "", "a=sum(Bal[Tp/CdOrPrtry/Cd=CLBD]/Amt)", balances, "5");
}

#[test]
fn a_balance_is_recognised_by_its_form_or_its_amount() {
    for (rows, line) in [
        ("4.1.;Ann;1\n5.1.;Bob;2\n31.1.;Saldo;9", 4),
        ("4.1.;Ann;1\n4.1.;Total;7\n5.1.;Bob;2", 3),
        ("4.1.;Ann;1\n5.1.;Bob;2\n;Stav;9", 4),
        ("Stav;;9\n4.1.;Ann;1\nStav;;12", 2),
        ("4.1.;Ann;1\n;Stav;9\n5.1.;Bob;2", 3),
        ("1;Ann;10\n2;Bob;14\n;Endbestand;77", 4),
        ("1;Ann;10\n2;Bob;14\n;Stav;77", 4),
        ("4.1.;Ann;12.34\n5.1.;Bob;56.78\n31.1.;Kokku;69.12", 4),
        ("31.1.;Kokku;69.12\n4.1.;Ann;12.34\n5.1.;Bob;56.78", 2),
        ("1.1.;Stav;1000\n4.1.;Ann;-100\n31.1.;Stav;900", 4),
        ("Ann;DE00000000000000000001;1\nBob;DE00000000000000000002;2\nStav;;9", 4),
    ] {
        let file = format!("a;b;c\n{rows}");
        fails(CSV, "a=sum(c)", &file, &format!("line {line}: the value a would include"));
        check(CSV, "", "a=count([c!=])|all-rows", &file, "3");
    }
    check(CSV, "", "a=sum(c[b!=Stav])", "a;b;c\n;Stav;9\n4.1.;Ann;1", "1");
    fails(CSV, "a=count()", "Statement\na;b\nx;1", "line 1: the value a would include");
}

#[test]
fn payments_that_add_up_by_chance_or_lack_a_reference_are_summed() {
    for (rows, sum) in [
        ("4.1.;Ann;10\n4.1.;Bob;10\n4.1.;Eve;20", "40"),
        ("4.1.;Ann;100\n4.1.;Bob;25\n4.1.;Eve;125", "250"),
        ("4.1.;Ann;19.99\n4.1.;Bob;19.99\n4.1.;Eve;39.98", "79.96"),
        ("Ann;Deposit;1\nBob;Balance;5", "6"),
        ("Ann;rent;1\nBob;rent;2\nEve;;9", "12"),
        ("Ann;11111111;12.34\nBob;22222222;56.78\nEve;33333333;69.12", "138.24"),
        ("Ann;11111111;1\nTotal;22222222;5", "6"),
    ] {
        check(CSV, "", "a=sum(c)", format!("a;b;c\n{rows}"), sum);
    }
}

#[test]
fn a_statement_may_end_with_a_card_payment_or_a_fee() {
    let entries = "a;b;c;d;e\n4.1.;Ann;11111111;10;rent\n4.1.;Bob;22222222;25;rent\n";
    for last in ["5.1.;Shop;;-2;Card", "5.1.;;;-2;Account fee"] {
        check(CSV, "", "a=sum(d)", format!("{entries}{last}"), "33");
    }
    for last in ["5.1.;;;900;Stav", "5.1.;;;900;Balance after fees", "5.1.;;;900;Endsaldo nach Zinsen"] {
        let file = format!("{entries}{last}");
        fails(CSV, "a=sum(d)", &file, "line 4: the value a would include");
    }
}

#[test]
fn a_plain_list_of_dates_payees_and_amounts_needs_no_declaration() {
    check(CSV, "", "a=sum(c)", "a;b;c\n4.1.;Ann;10\n5.1.;Bob;900", "910");
    check(CSV, "", "a=sum(c)", "a;b;c\n4.1.;Ann;-10\n4.1.;Bob;900", "890");
}

#[test]
fn a_sum_across_currencies_gets_a_remark() {
    for (values, second, has_remark) in
        [("a=sum(Amt)", "USD", true), ("a=sum(Amt)", "EUR", false), ("a=sum(Amt[@Ccy=EUR])", "USD", false)]
    {
        let file = format!("<r><Amt Ccy='EUR'>1</Amt><Amt Ccy='{second}'>2</Amt></r>");
        let mut remarks = RowRemarks::default();
        reading(Xml, "", values).read_with_remarks(&mut file.as_bytes(), &mut remarks).unwrap();
        assert_eq!(remarks.in_words().is_some(), has_remark, "{values} in {file}");
    }
}

#[test]
fn a_sum_across_currencies_in_csv_gets_a_remark() {
    for (values, second, has_remark) in
        [("a=sum(c)", "USD", true), ("a=sum(c)", "EUR", false), ("a=sum(c[b=EUR])", "USD", false)]
    {
        let file = format!("a;b;c\nANN;EUR;10\nBOB;{second};900");
        let mut remarks = RowRemarks::lenient();
        reading(CSV, "", values).read_with_remarks(&mut file.as_bytes(), &mut remarks).unwrap();
        let words = remarks.in_words().unwrap_or_default();
        assert_eq!(words.contains("another currency"), has_remark, "{values} in {file}");
    }
}

#[test]
fn a_row_that_may_be_read_in_two_ways_needs_a_decision() {
    for (rows, is_doubted) in [
        ("Ann,10.50,\"x\nBob,5000,pipe 3\"", true),
        ("Ann,10.50,\"first line\nsecond, last\"", false),
        ("Ann,10.50,x\nBob,5.000,y", true),
        ("Ann,10.125,x\nBob,5.000,y", false),
        ("Ann,10.50,\"\nBob,5000,\"", true),
        ("Ann,10.50,x\nBob,5000,5", true),
        ("Ann,10.50,x\nBob,1500,12 JAN", false),
        ("Ann,10.50,x\nBob,5000,75 EUR", true),
    ] {
        let mut remarks = RowRemarks::default();
        let file = format!("a,b,c\n{rows}\n");
        reading(CSV, "", "a=sum(b)").read_with_remarks(&mut file.as_bytes(), &mut remarks).unwrap();
        assert_eq!(remarks.needs_decision(), is_doubted, "{rows}");
    }
}

#[test]
fn an_amount_that_no_value_chooses_is_named_or_needs_a_decision() {
    for (values, last, is_named, is_doubted) in [
        ("a=sum(c[a=D])", "D1;Cem;5000", true, true),
        ("a=sum(c[a=D])", ";Cem;5000", true, true),
        ("a=sum(c[a=D])", "C;Cem;5000", true, false),
        ("a=sum(c[a=D])", "DE;Cem;5000", true, true),
        ("a=sum(c[a=D])", "D1;Cem;0", false, false),
        ("a=sum(c[a=D][a!=D1])", "D1;Cem;5000", false, false),
        ("a=sum(c[a=D]),b=sum(c[a=D1])", "D1;Cem;5000", false, false),
        ("a=sum(c[a=D]),b=count()", "D1;Cem;5000", true, true),
        ("a=sum(c[a=D]),b=count([a!=T])", "D1;Cem;5000", true, true),
        ("a=sum(c[a=D]),b=last(c)", "D1;Cem;5000", true, true),
        ("a=sum(c[a=D])", "D1;Cem;5000 EUR", true, true),
        ("a=sum(c[a=D])", ";;Invoice 4711", false, false),
        ("a=sum(c[a=D]),b=sum(c)", "D1;Cem;5000", false, false),
        ("a=sum(c[a=D]),b=sum(b[a=C])|or:0", "D1;;5000", true, true),
    ] {
        let mut remarks = RowRemarks::default();
        let file = format!("a;b;c\nD;Ann;10\n{last}\nD;Bob;25\n");
        let found = reading(CSV, "", values).read_with_remarks(&mut file.as_bytes(), &mut remarks).unwrap();
        let words = remarks.in_words().unwrap_or_default();
        assert_eq!(found["a"], "35");
        assert_eq!(words.contains("line 3: has an amount"), is_named, "{values}, {last}: {words}");
        assert_eq!(remarks.needs_decision(), is_doubted, "{values}, {last}");
    }
}

#[test]
fn an_indented_record_of_a_fixed_length_fails_the_sum() {
    let fixed = FileFormat::Records { length_bytes: Some(8) };
    fails(fixed, "a=sum(2-5[1=6])", "60010abc 60500ab", "the value a");
    check(fixed, "", "a=sum(2-5[1=6])", "60010abc        ", "10");
}

#[test]
fn a_record_of_an_unknown_type_needs_a_decision_if_it_has_an_amount() {
    for (values, middle, is_doubted) in [
        ("a=sum(2-5[1=D])", "X0500", true),
        ("a=sum(2-5[1=D])", "Xnote", false),
        ("a=sum(2-5[1=D]),b=sum(2-5[1=X])", "X0500", false),
        ("a=sum(2-5[1=D]),b=count([1!=H|D|X|T])", "X0500", false),
        ("a=sum(2-5[1=D]),b=count([1!=H|D|T])", "X0500", true),
    ] {
        let file = format!("H2027\nD0100\n{middle}\nT0600\n");
        let mut remarks = RowRemarks::default();
        reading(LINES, "", values).read_with_remarks(&mut file.as_bytes(), &mut remarks).unwrap();
        let is_named = remarks.in_words().unwrap_or_default().contains("line 3: has an amount");
        assert_eq!((is_named, remarks.needs_decision()), (is_doubted, is_doubted), "{values}: {middle}");
    }
}

#[test]
fn an_unknown_type_needs_a_decision_in_any_place() {
    let fixed = FileFormat::Records { length_bytes: Some(5) };
    for (format, values, file) in [
        (fixed, "a=sum(2-5[1=D])", "X0500D0100T0600"),
        (fixed, "a=sum(2-5[1=D])", "H2027D0100X0500"),
        (LINES, "a=sum(2-5[1=D])", "D0100\nX0100"),
        (LINES, "a=sum(2-5[1=D])", "D0100\nT0500\nD0100"),
        (LINES, "a=sum(2-5[1=D])|or:0", "X0500"),
        (LINES, "a=sum(2-5[body][1=D])", "H2027\nD0100\nX0500\nT0600"),
        (CSV, "a=sum(c[a=D])", "a;b;c\nX;Cem;500\nD;Ann;10"),
        (CSV, "a=sum(c[a=D])", "a;b;c\nD;Ann;10\nD;Bob;25\nX;Cem;35"),
        (CSV, "a=sum(c[a=D][b=EUR])", "a;b;c\nD;EUR;10\nX;EUR;500"),
    ] {
        for (mut remarks, is_held) in [(RowRemarks::default(), true), (RowRemarks::lenient(), false)] {
            reading(format, "", values).read_with_remarks(&mut file.as_bytes(), &mut remarks).unwrap();
            assert_eq!(remarks.needs_decision(), is_held, "{values} in {file}");
            assert!(remarks.in_words().unwrap().contains("an unknown type"), "{values} in {file}");
        }
    }
}

#[test]
fn headers_trailers_and_the_other_side_of_a_statement_need_no_decision() {
    for (format, values, file) in [
        (LINES, "a=sum(2-5[1=D])", "H2027\nD0100\nC0500\nT0002"),
        (LINES, "a=sum(2-5[1=6])", "12027\n60100\n90001"),
        (LINES, "a=sum(2-5[1=C])", "Aname\nC0060\nC0040\nE0100"),
        (LINES, "a=sum(2-5[1=D]),b=2-5[first],c=2-5[last]", "V2027\nD0100\nN0001"),
        (LINES, "a=sum(2-5[1=D][1!=V|N])", "V2027\nD0100\nN0001"),
        (LINES, "a=sum(12-14[1-4=:61:])", ":20:1\n:25:1234567890123\n:61:270104D100NTRF\n:62F:"),
        (CSV, "a=sum(3[1=D])", "HDR;Bank;20270104\nD;Ann;100\nTRL;Bank;1"),
        (CSV, "a=sum(c[a=Debit])", "a;b;c\n;Opening balance;900\nDebit;Ann;100\nCredit;Bob;7\nBalance;;807"),
        (CSV, "a=sum(c[a=S])", "a;b;c\nS;Ann;100\nH;Bob;7\nH;Eve;8"),
        (CSV, "a=sum(c[b=EUR])", "a;b;c\nAnn;EUR;100\nBob;USD;7"),
    ] {
        let mut remarks = RowRemarks::default();
        let found = reading(format, "", values).read_with_remarks(&mut file.as_bytes(), &mut remarks).unwrap();
        assert_eq!((found["a"].as_str(), remarks.needs_decision()), ("100", false), "{values} in {file}");
    }
}

#[test]
fn a_row_that_may_be_a_lost_payment_needs_a_decision() {
    const IBAN: &str = "DE02120300000000202051";
    for (values, file, is_doubted) in [
        ("a=sum(d[a=D])", format!("a;b;c;d\nD;Ann;DE89370400440532013000;900.00\n;Cy;{IBAN};900.00"), true),
        ("a=sum(c[a=D])", "a;b;c\nD;Ann;900.00\n;Cy;900.00".to_owned(), true),
        ("a=sum(d[a=D])", format!("a;b;c;d\nD;Ann;{IBAN};900.00\n;;;900.00"), false),
        ("a=sum(c[c!=])", format!("a;b;c;d\nAnn;{IBAN};100.10;\nBob;40.00;\nCy;{IBAN};5.00;"), true),
        ("a=sum(c[c!=])", "a;b;c\nAnn;;100.10\nBob;40.00\nCy;;5.00".to_owned(), false),
        ("a=sum(c[c!=])", format!("a;b;c;d\nAnn;{IBAN};100.10;\nBob;{IBAN};;40.00"), false),
    ] {
        let mut remarks = RowRemarks::default();
        reading(CSV, "", values).read_with_remarks(&mut file.as_bytes(), &mut remarks).unwrap();
        assert_eq!(remarks.needs_decision(), is_doubted, "{values} in {file}");
    }
}
