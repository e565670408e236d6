//! The manual on the admin port, and the console's links to it.

use std::io::Read;

use flate2::read::GzDecoder;
use reqwest::StatusCode;

use crate::forms::{Console, quoted};
use crate::harness::Harness;
use crate::scenes::upgraded;

#[actix_web::test]
async fn the_manual_is_served_without_a_login() {
    let harness = Harness::start().await;
    let http = harness.raw();
    let url = |path: &str| format!("{}/manual/{path}", harness.url());
    for (path, media_type) in [
        ("", "text/html; charset=utf-8"),
        ("runbooks/no-primary.html", "text/html; charset=utf-8"),
        ("assets/manual.css", "text/css; charset=utf-8"),
        ("images/console-overview.png", "image/png"),
        ("observability/alerts.yml", "text/plain; charset=utf-8"),
    ] {
        let response = http.get(url(path)).send().await.unwrap();
        let headers = response.headers().clone();
        assert_eq!(response.status(), StatusCode::OK, "{path}");
        assert_eq!(headers["content-type"], media_type);
        assert_eq!(headers["cache-control"], "no-cache");
        assert!(headers["content-security-policy"].to_str().unwrap().starts_with("default-src 'none'"), "{path}");
        let length = response.bytes().await.unwrap().len();

        let head = http.head(url(path)).send().await.unwrap();
        assert_eq!(head.headers()["content-length"], length.to_string().as_str());
        for (tag, status) in [(headers["etag"].to_str().unwrap(), StatusCode::NOT_MODIFIED), ("\"0\"", StatusCode::OK)]
        {
            assert_eq!(
                http.get(url(path)).header("if-none-match", tag).send().await.unwrap().status(),
                status,
                "{path}"
            );
        }
    }
    for name in ["how-to/sftp", "how-to/sftp.md"] {
        assert_eq!(http.get(url(name)).send().await.unwrap().url().path(), "/manual/how-to/sftp.html");
    }
    let login = http.get(format!("{}/console/login", harness.url())).send().await.unwrap().text().await.unwrap();
    assert!(login.contains("href=\"/manual/\""), "{login}");
    assert_eq!(http.post(url("")).send().await.unwrap().status(), StatusCode::METHOD_NOT_ALLOWED);
    harness.stop().await;
}

#[actix_web::test]
async fn a_large_file_is_compressed_for_clients_that_accept_it() {
    let harness = Harness::start().await;
    let url = format!("{}/manual/observability/grafana.json", harness.url());
    let get = async |accepted: &str| harness.raw().get(&url).header("accept-encoding", accepted).send().await.unwrap();
    let plain = get("gzip;q=0").await;
    let packed = get("gzip, deflate, br, zstd").await;
    assert!(!plain.headers().contains_key("content-encoding"));
    assert_eq!(packed.headers()["content-encoding"], "gzip");
    let mut unpacked = String::new();
    GzDecoder::new(&packed.bytes().await.unwrap()[..]).read_to_string(&mut unpacked).unwrap();
    assert_eq!(unpacked, plain.text().await.unwrap());
    harness.stop().await;
}

#[actix_web::test]
async fn only_the_files_of_the_site_are_served() {
    let harness = Harness::start().await;
    for path in ["nothing.html", "runbooks/", "..%2FCargo.toml", "%2Fetc%2Fhostname", "%00"] {
        let response = harness.raw().get(format!("{}/manual/{path}", harness.url())).send().await.unwrap();
        assert_eq!(response.status(), StatusCode::NOT_FOUND, "{path}");
        assert!(!response.headers().contains_key("etag"), "{path}");
        let page = response.text().await.unwrap();
        assert!(page.contains("Page not found") && page.contains("href=\"/manual/index.html\""), "{path}: {page}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_page_links_to_its_page_of_the_manual() {
    let harness = upgraded().await;
    let root = Console::of(&harness, "root").await;
    for (path, wanted) in [("accounts", "how-to/set-up-a-partner.html"), ("groups", "how-to/groups.html")] {
        let page = root.read(&format!("/console/{path}")).await;
        assert_eq!(quoted(&page, "class=\"manual\" href=\"/manual/"), [wanted]);
        root.read(&format!("/manual/{wanted}")).await;
    }
    harness.stop().await;
}
