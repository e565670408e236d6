use flotilla_values::{Decimal, FileFormat};

use crate::{CSV, LINES, check, ebcdic, utf_16};

#[test]
fn csv_is_read_as_spreadsheets_save_it() {
    let values = "a=count(),b=sum(amount),c=first(Name)";
    let excel = "Name;Amount\r\n\"Müller; \"\"M\"\"\";1.234,50\r\n\"two\r\nlines\";0,5-\r\n;\r\n\r\n\u{1A}";
    let expected = "2 1234.00 Müller; \"M\"";
    check(CSV, "comma", values, excel, expected);
    check(CSV, "comma", values, format!("\u{FEFF}sep=;\r\n{excel}"), expected);
    check(CSV, "comma", values, utf_16(&format!("\u{FEFF}{excel}"), u16::to_le_bytes), expected);
    check(CSV, "", values, "\"Name\"\tAmount\na\t\"1,234.50\"\nb\t-0.5", "2 1234.00 a");
    check(CSV, "", "a=sum(2)", b"M\xFCller,1\rb,2,\r", "3");
    check(CSV, "cp1252", "a=1", b"M\xFCller,1", "Müller");
    check(CSV, "comma", "a=sum(1)", "1,5\n2,25\n", "3.75");
    check(FileFormat::Csv { delimiter: Some(b':'), has_header: true }, "", "a=count(),b=2", "x,;:y\n1:2", "1 2");
}

#[test]
fn csv_that_could_give_a_wrong_total_fails_with_its_line() {
    for (values, file, expected) in [
        ("a=sum(b)", "a,b\nx,1\n\nx,1,50\n", "! line 4: the row has more columns than the header"),
        ("a=sum(b)", "a,b\nx,1\n\"x,2\nx,3\n", "! line 3: a quoted field is not closed"),
        ("a=sum(b)", "a,b\n\"A,1\nB,2\n\"C,3\nD,4\n", "! line 2: text follows the closing quote"),
        ("a=sum(b)", "a,b\n5\" disk,1\n\"x\" ,\"2\"", "3"),
        ("a=sum(b)", "a,b\nx,1\nx\n", "! line 3: the value a lies beyond the end of the row"),
        ("a=sum(b)", "a,b\nx,\n", "! line 2: the value a is not a number such as 1234.50"),
        ("a=sum(b)", "a;b\nx;1,234\n", "! line 2: the value a is not a number"),
        ("a=sum(2)", "a,b\nx,1\n", "! line 1: the value a is not a number"),
        ("a=b", "a,b\nx,1\nx,2\n", "! line 3: the value a differs from the one at line 2"),
        ("a=c", "a,b\n", "! line 1: the header has no column \"c\""),
        ("a=b", "", "! line 1: the header has no column"),
        ("a=b", "b,B\n", "! line 1: the header has the column \"b\" twice"),
        ("a=b", "a,b;c\n", "! line 1: the first line has several possible delimiters"),
        ("a=b", "a,b\n", "! the value a is missing"),
        ("a=sum(1)", "99999999999999999999\n1\n", "! line 2: the value a has a sum of more than 20 digits"),
    ] {
        check(CSV, "", values, file, expected);
    }
    check(CSV, "", "a=1", ",".repeat(10_000), "! line 1: the row has more than 10000 columns");
}

const RECORDS: [&str; 4] = ["HMÜLLER-7 ", "D000001050", "D00000025-", "T002001025"];

#[test]
fn records_give_their_header_their_trailer_and_their_totals() {
    let values = "a=2-10[first],b=count([1=D]),c=2-4[last]|number,d=sum(2-10[1=D])|decimals:2,e=5-10[1=T]|decimals:2,\
                  f=count([body][10!=-])";
    let expected = "MÜLLER-7 2 2 10.25 10.25 1";
    let fixed = FileFormat::Records { length_bytes: Some(10) };
    check(LINES, "", values, RECORDS.map(str::trim_end).join("\r\n") + "\r\n\r\n \n", expected);
    check(LINES, "IBM273", values, ebcdic(&RECORDS.join("\u{85}")), expected);
    check(fixed, "IBM273", values, ebcdic(&RECORDS.concat()), expected);
    check(fixed, "", "a=count(),b=1[last]", format!("\u{FEFF}{}\r\n", RECORDS[1..].concat()), "3 T");
    check(fixed, "", "a=1-2", b"AB\xFF\x00\x12\x3C....", "AB");
    check(fixed, "", "a=count()", "D000001050D00", "! record 2: the last record has only 3 bytes");
    check(LINES, "", "a=sum(2-10)", "D000001050\nD0000", "! line 2: the value a lies beyond the end");
    check(LINES, "", "a=2-5|decimals:2", "D1.50", "! line 1: the value a is not a number such as 0123450");
    check(LINES, "", "a=4-5", b"M\xFCller", "! line 1: the value a is not text in UTF-8");
}

#[test]
fn a_header_alone_leaves_the_rest_unread() {
    let fixed = FileFormat::Records { length_bytes: Some(2) };
    check(fixed, "", "a=2[first]", "H1D2D3x", "1");
    check(fixed, "", "a=2[1=H]", "H1D2D3x", "! record 4");
}

#[test]
fn decimals_are_exact() {
    let number = |text: &str| text.parse::<Decimal>().unwrap();
    assert!(number("1.50") == number("+001.5") && number("-2") < number("-1.99") && number("10") > number("9.999"));
    for text in ["-0.05", "0", "99999999999999999999.999999999999999999"] {
        assert_eq!(number(text).to_string(), text);
    }
    for text in ["", ".", "-", "1,5", "1e3", "--1", "1-", "1 000", "100000000000000000000", "0.0000000000000000001"] {
        assert!(text.parse::<Decimal>().is_err(), "{text}");
    }
    check(CSV, "", "a=sum(1)", "9007199254740992.01\n0.01\n1\n", "9007199254740993.02");
    check(CSV, "", "a=1|decimals:3", "-5", "-0.005");
}

#[test]
fn an_empty_last_column_does_not_hide_a_shifted_row() {
    let shifted = "the row has more columns than the header; a field with a delimiter needs quotes";
    check(CSV, "", "a=sum(b)", "a,b,c\nx,1,234.50,\ny,10.00,\n", &format!("! line 2: {shifted}"));
    check(CSV, "", "a=sum(b)", "a,b,c\ny,10.00,\nx,1,234.50,\n", &format!("! line 3: {shifted}"));
    check(CSV, "", "a=sum(b)", "a,b\nx,1,\ny,4,\nTotal,5\n", "5");
}

#[test]
fn rows_that_are_all_shifted_fail_if_their_numbers_show_it() {
    for (column, file) in [
        ("b", "a,b,c\nx,1,234.50,\ny,2,000.00,\n"),
        ("c", "a,b,c,d\nAcme, Inc,4712,5000.00,\n"),
        ("c", "a,b,c,d\nAcme, Inc,1.25,5000.00,\n"),
        ("b", "a,b,c\nx,5,000,\n"),
        ("b", "a,b,c,\nx,5,000.00,fuel\n"),
        ("b", "a,b,c,\nx,5,000,fuel\n"),
        ("a[c=D]", "a,b,c,\n5000.00,Acme, Inc,D\n10.00,Ann,D,\n"),
        ("3[1=D]", "H,20270104\nD,Bob,5,000.00,fuel\n"),
    ] {
        let values = format!("a=sum({column})");
        let error = crate::reading(CSV, "", &values).read(&mut file.as_bytes()).unwrap_err().to_string();
        assert!(error.starts_with("line 2: ") && error.contains("|all-rows"), "{file}: {error}");
    }
    check(CSV, "", "a=sum(b)|all-rows", "a,b,c\nx,3,234.50,\n", "3");
    check(CSV, "", "a=sum(b)|all-rows", "a,b,c,\nx,3,234.50,fuel\n", "3");
    check(CSV, "", "a=sum(b)", "a,b,c,d\nx,1.25,debit,234.50,\n", "1.25");
    check(CSV, "", "a=sum(b)", "a,b,c,\nx,1.25,234.50,\n", "1.25");
}

#[test]
fn a_lenient_reading_fails_uneven_rows_only_if_a_shift_can_change_the_sum() {
    for (file, is_read, is_named) in [
        ("a,b,c\nx,1,rent,\ny,4,fuel\n", true, true),
        ("a,b,c\nx,1,rent,\ny,4,fuel,\n", true, false),
        ("a,b,c\nx,1,234.50,\n", true, true),
        ("a,b,c,\nx,1,234.50,rent\n", true, true),
        ("a,b,c,\nx,1.00,234.50,\n", true, false),
        ("a,b,c\nx,1,234.50,\ny,4,\n", false, false),
    ] {
        let mut remarks = flotilla_values::RowRemarks::lenient();
        let read = crate::reading(CSV, "", "a=sum(b)").read_with_remarks(&mut file.as_bytes(), &mut remarks);
        assert_eq!((read.is_ok(), remarks.in_words().is_some()), (is_read, is_named), "{file}");
    }
}

#[test]
fn an_entry_that_is_wider_than_others_fails_if_its_amount_looks_shifted() {
    for (values, file, line) in [
        ("a=sum(2)", "Ann,10.00,rent\nBob,5,000,000.00,fuel\n", 2),
        ("a=sum(3)", "Acme, Inc,4712,5000.00\nAnn,4711,10.00\n", 1),
        ("a=sum(3[1=D])", "H,20270104\nD,Ann,10.00,rent\nD,Bob,5,000.00,fuel\n", 3),
        ("a=sum(3[2=D])", "Ann,D,10.00\nAcme, Inc,D,5000.00\n", 2),
        ("a=sum(b)", "a,b,c,d\nAnn,10.00,rent\nBob,5,000.00,fuel\n", 3),
        ("a=sum(2)", "Ann,10,rent\nBob,5,000,fuel\n", 2),
        ("a=sum(1[3=D])", "10.00,Ann,D\n5000.00,Acme, Inc,D\n", 2),
        ("a=sum(3)", "Ann,1.25,10\nAcme, Inc,1.25,5000\n", 2),
    ] {
        check(CSV, "", values, file, &format!("! line {line}: the row has more columns than other entries"));

        let mut remarks = flotilla_values::RowRemarks::lenient();
        crate::reading(CSV, "", values).read_with_remarks(&mut file.as_bytes(), &mut remarks).unwrap();
        assert!(remarks.in_words().unwrap().contains("may be shifted"), "{file}");
    }
    check(CSV, "", "a=sum(2)", "Ann,10.00,rent\nBob,5,fuel,urgent\n", "15.00");
    check(CSV, "", "a=sum(2)", "Ann,10,0.50\nBob,5,0.25\n", "15");
    check(CSV, "", "a=sum(3[1=D])", "D,Ann,10.00\nD,Bob,5.00\nT,D,2,15.00\n", "15.00");
    check(CSV, "", "a=sum(2)|all-rows", "Ann,10.00\nBob,5,0.25\n", "15.00");
}

#[test]
fn a_row_that_is_no_wider_than_others_fails_if_its_fields_show_a_shift() {
    for (values, file) in [
        ("a=sum(3[1=D])", "H,20270104\nD,Bob,5,000,010.00\nT,1\n"),
        ("a=sum(2)", "Bob,1,23,456.50\n"),
        ("a=sum(2)", "Bob,+5,250.00\n"),
        ("a=sum(2)", "Bob,5,250\n"),
        ("a=sum(2)", "Bob,1,23,456\n"),
        ("a=sum(2)", "Bob,5,250.5\n"),
        ("a=sum(b)", "a,b,c\nAnn,10,4711\nBob,5,000\n"),
        ("a=sum(b[c=EUR])", "a,b,c,d\nAnn,10,EUR,rent\nBob,2000,75,EUR\n"),
        ("a=sum(b)", "a,b,c\nAnn,10,rent\nBob,5,000\n"),
        ("a=sum(b[c=EUR])", "a,b,c,d\nAnn,10.00,EUR,rent\nBob,5,250.00,EUR\n"),
        ("a=sum(2[3=22])", "Ann,10.00,22\nBob,5,000.00,22\n"),
        ("a=sum(b)", "a,b,c\nAnn,10.00,rent\nBob,5,250.00\n"),
        ("a=sum(b)", "a,b,c\nAnn,10.00,4711\nBob,5,000.00\n"),
        ("a=sum(c[b=D])", "a,b,c,d\nAnn,D,10.00,rent\nSmith, John,D,5000.00\n"),
    ] {
        let error = crate::reading(CSV, "", values).read(&mut file.as_bytes()).unwrap_err().to_string();
        assert!(error.contains("|all-rows"), "{file}: {error}");
    }
}

#[test]
fn an_unquoted_decimal_comma_fails_although_the_row_is_no_wider() {
    for (values, rows) in [
        ("a=sum(b)", "Ann,\"10,50\",rent\nBob,2000,75\n"),
        ("a=sum(b)", "Ann,2000,0\nBob,1500,5\n"),
        ("a=sum(b)", "Ann,10,rent\nBob,5,250.00\n"),
        ("a=sum(b)", "Bob,2000,75 EUR\n"),
        ("a=sum(b)", "Bob,2000,75 kr\n"),
        ("a=sum(b)", "Bob,2000,75 Fr.\n"),
        ("a=sum(b[c=D])", "Ann,10,D,rent\nBob,2000,75 EUR,D\n"),
        ("a=sum(b[c=EUR])", "Ann,\"10,50\",EUR,rent\nBob,1.250.000,00,EUR\n"),
    ] {
        let file = format!("a,b,c,d\n{rows}");
        let error = crate::reading(CSV, "comma", values).read(&mut file.as_bytes()).unwrap_err().to_string();
        assert!(error.contains("unquoted comma"), "{file}: {error}");
    }
    check(CSV, "comma", "a=sum(b)", "a,b,c\nAnn,\"10,50\",05\nBob,2000,05\n", "2010.50");
    check(CSV, "comma", "a=sum(b)", "a,b,c\nAnn,1500,0\nBob,2000,978\n", "3500");
    check(CSV, "comma", "a=sum(3[1=D])", "H,20270104\nD,Bob,\"1250,50\"\nT,1\n", "1250.50");
    check(CSV, "comma", "a=sum(b)", "a,b,c\nAnn,\"10,50\",RE1; RE2\nBob,2000,13. Gehalt\n", "2010.50");
    check(CSV, "comma", "a=sum(b)", "a,b,c\nAnn,10,4711\nBob,2000,17\n", "2010");
    check(CSV, "comma", "a=sum(b[a=Acme])", "a;b\nAcme;10,50\nAcme, Inc;5,00\n", "10.50");
    check(CSV, "comma", "a=sum(b)", "a,b\n\"A; B\",\"10,50\"\n", "10.50");
    check(CSV, "comma", "a=sum(b[b!=])", "a;b;c;d\nrent;500,00;;1.500,00\nAnn;;300,00;1.800,00\n", "500.00");
    check(CSV, "comma", "a=sum(b[b!=])", "a;b;c\ninvoices 1, 2, 3;;\nAnn;10,50;\n", "10.50");
    check(CSV, "comma", "a=sum(2[1!=H])", "H;12,50\nD;10,50\n", "10.50");
    check(CSV, "comma", "a=sum(b)", "a,b,c\nAnn,\"10,50\",\"rent\nRE1; RE2\"\n", "10.50");
    check(CSV, "comma", "a=sum(2[1=D])", "Statement, January\nD;1250,50\n", "1250.50");
}

#[test]
fn a_row_that_another_delimiter_would_bring_into_a_sum_fails() {
    for (options, values, file) in [
        ("", "a=sum(3[1=D])|or:0", "HDR20270104\nD;Bob;1250000.50\n"),
        ("", "a=sum(3[1=D])|or:0", "H,20270104\nD;Bob;1250000,50\n"),
        ("", "a=sum(2[3=EUR])|or:0", "Ann,10.50,EUR\nBob;1250000,50;EUR\n"),
        ("comma", "a=sum(3[2=D])|or:0", "Statement, January\nSmith, Bob;D;1250000,50\n"),
        ("comma", "a=count([1=D])", "H,20270104\nD,Bob,\"10,50\"\n"),
        ("", "a=sum(3[3!=])|or:0", "H,20270104\nD;Bob;1250000.50\n"),
        ("comma", "a=sum(2[3=EUR])", "Ann;10,50;EUR\nBob,\"1250000,50\",EUR\n"),
        ("comma", "a=sum(b[b!=])", "a;b;c\nAnn;10,50;\nBob,\"1250000,50\";;\n"),
        ("comma", "a=sum(b[b!=])", "a;b;c\nAnn;10,50;\n\"Bob,\"\"1250000,50\"\",\";;\n"),
        ("comma", "a=sum(b[b!=])", "a;b;c\nAnn;10,50;\n\"Bob;1250000,50;\";;\n"),
        ("comma", "a=sum(b[b!=])", "a;b;c\nAnn;10,50;\nBob,12,;;\n"),
        ("", "a=sum(c[c!=])", "a,b,c,d\n1/4,Ann,10.50,\n1/4;Smith, J;9000.00;,,\n"),
        ("", "a=sum(c[c!=])", "a,b,c,d\n1/4,Ann,10.50,\n1/4;Wages;9,000.00;,,\n"),
        ("comma", "a=sum(c[c!=])", "a;b;c;d\n4.1.;Ann;10,50;\n4.1.,Lohn; Jan,9000.00,;;\n"),
        ("comma", "a=sum(c[c!=])", "a;b;c;d\n4.1.;Ann;10,50;\n\"4.1.;Lohn;9\u{a0}000,00;\";;;\n"),
        ("comma", "a=sum(c[c!=])", "a;b;c;d\n4.1.;Ann;10,50;\n4.1.,\"Meier\nBasel\",9000.00\n"),
        ("comma", "a=sum(c[c!=])", "a;b;c;d\n4.1.;Ann;10,50;\n\tBob\t9000,00;;;\n"),
        ("comma", "a=sum(b[b!=])", "a;b;c\n4.1.;10,50;\n04.01.2027,125.50,;;\n"),
        ("comma", "a=sum(c[c!=])", "a;b;c;d\n4.1.;Ann;10,50;\n4.1.,Rechnung 4711,950.00,;;\n"),
        ("comma", "a=count([b!=])", "a;b;c\nAnn;10,50;\nBob,1250,;;\n"),
        ("comma", "a=count([1=D])", "D;Ann;10,50\nD,Bob,1250;;\n"),
        ("", "a=sum(2[3=EUR])", "Ann,10.50,EUR\n\"Bob,1250.50,EUR\",,\n"),
        ("comma", "a=count([1=D])", "D,Ann,\"10,50\"\nD;Bob;1250000,50\n"),
        ("comma", "a=sum(2[1!=T])", "Ann,\"10,50\"\nBob;1250000,50\n"),
    ] {
        let error = crate::reading(CSV, options, values).read(&mut file.as_bytes()).unwrap_err().to_string();
        assert!(error.contains("delimiter"), "{file}: {error}");
    }
}

#[test]
fn a_row_with_another_delimiter_that_does_not_fail_the_file_is_named() {
    for (values, file, sum) in [
        ("a=sum(b[b!=])", "a;b;c\nJanuary 4, 2027, page 1;;\nAnn;10,50;\n", "10.50"),
        ("a=sum(b[b!=])", "a;b;c\nSaldo 1.234,56;;\nAnn;10,50;\n", "10.50"),
        ("a=sum(b[b!=])", "a;b;c\nOpening balance -1,234,567.89;;\nAnn;10,50;\n", "10.50"),
        ("a=sum(c[c!=])", "a;b;c\nSollzins 9,75 Habenzins 0,25;;\nAnn;x;10,50\nSmith, John;300,00;\n", "10.50"),
        ("a=sum(b[c=EUR])", "a;b;c\nBob,9000,00,EUR,x;;\nAnn;10,50;EUR\n", "10.50"),
        ("a=sum(c[c!=])", "a;b;c\n\"4.1.,\"\"Lohn\";\" Jan\"\",9000.00,\";\nAnn;x;10,50\n", "10.50"),
        ("a=sum(3[1=D])|all-rows|or:0", "H;20270104\nD,Bob,1250000\n", "0"),
    ] {
        let mut remarks = flotilla_values::RowRemarks::default();
        let found = crate::reading(CSV, "comma", values).read_with_remarks(&mut file.as_bytes(), &mut remarks).unwrap();

        assert_eq!(found["a"], sum);
        assert!(remarks.in_words().unwrap().starts_with("line 2: may be an entry with another delimiter"), "{file}");
    }
}

#[test]
fn quotes_semicolons_and_second_currencies_are_no_signs_of_a_shift() {
    check(CSV, "", "a=sum(a[2=S])", "\"a\";\" \"\n\"4\";\"S\"\n\"3\";\"H\"\n", "4");
    check(CSV, "", "a=sum(c[c!=])", "a;b;c\nSmith, John;1,200,300.00;\nAnn;;4\n", "4");
    check(CSV, "comma", "a=sum(c[c!=])", "a;b;c;d\nx;y;4;\nZinssatz 1,5 %, Dispo 9,75 %\n", "4");
    check(CSV, "comma", "a=sum(c[c!=])|all-rows", "a;b;c\nx;y;4\nInvoices, 100231, 100232\n", "4");
    check(CSV, "", "a=sum(b)", "a;b;c\nrent;-500;734.56\n", "-500");
    check(CSV, "", "a=sum(b)", "a,b,c\nrent,\"-500\",\"734.56\"\n", "-500");
    check(CSV, "", "a=sum(b)", "a,b,c\nrent,500,978\nfuel,20.5,840\n", "520.5");
    check(CSV, "", "a=sum(b[c=EUR])|or:0", "a,b,c,d,e\nAnn,85.10,GBP,100.00,EUR\n", "0");
}
