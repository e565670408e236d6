//! The manual's example bank, with a dozen customers and with the demo's own sites and mail server.

use anyhow::{Context, Result};
use flotilla_api::MERGE_PATCH;
use flotilla_local_cluster::LocalCluster;
use reqwest::Method;
use reqwest::header::CONTENT_TYPE;
use serde_json::{Map, Value, json};

use super::ports::Ports;
use super::{Bank, nodes};

const EXAMPLE: &str = include_str!("../../../../../../docs/examples/bank.toml");
const CHANGES: &str = include_str!("changes.toml");

pub(super) struct Customer {
    pub(super) account: &'static str,
    pub(super) name: &'static str,
    pub(super) number: u32,
}

/// The customers that send payments.
pub(super) static CUSTOMERS: [Customer; 11] = [
    Customer { account: "northwind", name: "Northwind Ltd", number: 470_001 },
    Customer { account: "alder", name: "Alder Logistics", number: 470_002 },
    Customer { account: "birchwood", name: "Birchwood Hotels", number: 470_003 },
    Customer { account: "calloway", name: "Calloway Foods", number: 470_004 },
    Customer { account: "dunmore", name: "Dunmore Energy", number: 470_005 },
    Customer { account: "eastgate", name: "Eastgate Clinics", number: 470_006 },
    Customer { account: "fenwick", name: "Fenwick Tools", number: 470_007 },
    Customer { account: "granite", name: "Granite Insurance", number: 470_008 },
    Customer { account: "halden", name: "Halden Shipping", number: 470_009 },
    Customer { account: "ivory", name: "Ivory Paper", number: 470_010 },
    Customer { account: "juniper", name: "Juniper Retail", number: 470_011 },
];
static INVITED: Customer = Customer { account: "kestrel", name: "Kestrel Aviation", number: 470_012 };

/// An account that a visitor has added keeps its own name.
pub(super) fn display_name(account: &str) -> &str {
    if account == "core" {
        return "Core banking system";
    }
    let customer = CUSTOMERS.iter().chain([&INVITED]).find(|customer| customer.account == account);
    customer.map_or(account, |customer| customer.name)
}

/// Configures the cluster in the first run only, so that a visitor's changes outlive a restart.
pub(super) async fn apply_once(bank: &Bank, cluster: &LocalCluster) -> Result<()> {
    let applied = bank.folder.join("bank.toml");
    if applied.exists() {
        return Ok(());
    }
    let request = bank.nodes.request(Method::PATCH, &format!("administrators/{}", bank.administrator))?;
    nodes::send(request.header(CONTENT_TYPE, MERGE_PATCH).body(r#"{"must_change_password":false}"#)).await?;

    let values = bank.folder.join("values.toml");
    let secrets = json!({ "PARTNER": bank.identity.partner_password, "RECEIVER": bank.identity.receiver_token });
    flotilla_pki::write_private(&values, as_toml(&secrets)?.as_bytes())?;
    let text = as_toml(&adapted(&bank.ports, &bank.identity.fingerprint()?)?)?;
    cluster.command_with_input(0, &["apply", "-", "--values", &values.to_string_lossy()], &text).await?;
    std::fs::write(&applied, text).with_context(|| format!("cannot write {}", applied.display()))
}

fn as_toml(value: &Value) -> Result<String> {
    let table: toml::Table = serde_json::from_str(&value.to_string())?;
    Ok(toml::to_string(&table)?)
}

fn adapted(ports: &Ports, fingerprint: &str) -> Result<Value> {
    let changes = CHANGES
        .replace("@PARTNERS@", &ports.partners.to_string())
        .replace("@CORE@", display_name("core"))
        .replace("@MAIL@", &ports.mail.to_string())
        .replace("@HOST@", &ports.host.to_string())
        .replace("@WAREHOUSE@", &ports.warehouse.to_string())
        .replace("@CERTIFICATE@", fingerprint);
    let mut sections: Map<String, Value> = toml::from_str(EXAMPLE)?;
    sections.extend(toml::from_str::<Map<String, Value>>(&changes)?);
    let mut bank = Value::Object(sections);

    // No customer of the demo has a server of its own.
    remove(&mut bank, &["public_keys"])?;
    remove(&mut bank["groups"], &["own-server"])?;
    remove(&mut bank["shared_routes"], &["statements-by-sftp"])?;
    for step in bank["shared_routes"]["payments"]["steps"].as_array_mut().context("the example has no payments")? {
        if step["type"] == "guard" {
            // The cut-off would hold every payment in the evening and at weekends.
            remove(step, &["cut_off", "days", "calendar", "time_zone"])?;
        } else if step["type"] == "send" {
            // The demo's host has no data sets.
            remove(step, &["names"])?;
        }
    }
    for customer in &CUSTOMERS {
        bank["accounts"][customer.account] = account(customer);
        bank["accounts"][customer.account]["password"] = json!("${secret:PARTNER}");
    }
    bank["accounts"][INVITED.account] = account(&INVITED);
    bank["accounts"][INVITED.account]["invite"] = json!(true);
    Ok(bank)
}

fn account(customer: &Customer) -> Value {
    json!({
        "display_name": customer.name,
        "contact": format!("treasury@{}.example", customer.account),
        "groups": ["customers", "download"],
        "variables": [format!("number={}", customer.number)],
    })
}

fn remove(table: &mut Value, keys: &[&str]) -> Result<()> {
    for key in keys {
        let removed = table.as_object_mut().and_then(|table| table.remove(*key));
        removed.with_context(|| format!("the example bank has no {key}"))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_adapted_example_needs_no_further_values() {
        let bank = adapted(&Ports::of(8440), "00").unwrap();
        assert_eq!(bank["accounts"].as_object().unwrap().len(), 13);
        let text = as_toml(&bank).unwrap();
        assert!(text.starts_with("version = 1\n") && !text.contains("${value:"), "{text}");
    }
}
