//! The links to a file's signed receipt.

use flotilla_model::Release;

use crate::forms::Console;
use crate::harness::NOW_MS;
use crate::scenes::scene;

#[actix_web::test]
async fn the_page_of_a_file_links_to_its_receipt_once_the_cluster_can_sign() {
    let (harness, _) = scene().await;
    let dora = Console::of(&harness, "dora").await;
    let link = "/console/files/1/receipt";
    assert!(!dora.read("/console/files/1").await.contains(link));
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    harness.local().replace_audit_key().await.unwrap();
    assert!(dora.read("/console/files/1").await.contains(link));
    assert!(dora.read(link).await.contains("\"issued_to\": \"delegate\""));
    assert!(dora.read("/console/receipt-certificate").await.starts_with("-----BEGIN CERTIFICATE-----"));
    assert_eq!(dora.open("/console/files/2/receipt").await.status(), 404);
    harness.stop().await;
}
