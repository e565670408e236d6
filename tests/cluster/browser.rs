//! A real browser: Chromium's headless shell, controlled through W3C WebDriver.

mod keyboard;

use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use fantoccini::elements::Element;
use fantoccini::error::CmdError;
use fantoccini::wd::WebDriverCompatibleCommand;
use fantoccini::{Client, ClientBuilder, Locator};
use flotilla_local_cluster::{NetworkTurn, free_port, wait_until};
use hyper_util::client::legacy::connect::HttpConnector;
use reqwest::{Method, Url};
use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::{Value, json};

use crate::common::DEADLINE;

type ParseError = <Url as std::str::FromStr>::Err;

/// A browser with its own profile. It exits when this value is dropped.
pub(crate) struct Browser {
    client: Client,
    driver: Driver,
    /// Not needed by a browser in a network namespace.
    _turn: Option<NetworkTurn>,
}

/// chromedriver and its browser, in their own process group.
struct Driver(Child);

impl Drop for Driver {
    fn drop(&mut self) {
        // The processes may have exited already, and `drop` cannot report a failure.
        if let Some(group) = Pid::from_raw(self.0.id().cast_signed()) {
            let _ = kill_process_group(group, Signal::KILL);
        }
        let _ = self.0.wait();
    }
}

/// Chromium without its own windows and menus. Pages behave the same, and the tests need half the processor time.
fn headless_shell() -> Result<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut files = std::env::split_paths(&path).map(|folder| folder.join("chromium-headless-shell"));
    files.find(|file| file.exists()).context("chromium-headless-shell is not installed")
}

/// No test compares screenshots, so they are taken only on request.
pub(crate) fn wants_pictures() -> bool {
    std::env::var_os("ALL_PICTURES").is_some()
}

fn wishes(program: &Path, log: &str) -> Value {
    let mut arguments = vec!["--headless", "--disable-gpu", "--disable-dev-shm-usage", "--window-size=1440,900"];
    // Chromium refuses to use its sandbox as root.
    if rustix::process::geteuid().is_root() {
        arguments.push("--no-sandbox");
    }
    json!({
        // A cluster's certificates are issued by its own CAs.
        "acceptInsecureCerts": true,
        // On a busy machine, axe-core can need more than the default of 30 seconds for a page.
        "timeouts": {"script": 120_000},
        "goog:chromeOptions": {"binary": program, "args": arguments},
        "goog:loggingPrefs": {log: "ALL"},
    })
}

impl Browser {
    pub(crate) async fn start() -> Result<Self> {
        Self::start_logging("browser").await
    }

    /// With the log `performance`, the browser records its requests instead of its console.
    pub(crate) async fn start_logging(log: &str) -> Result<Self> {
        let turn = tokio::task::spawn_blocking(NetworkTurn::for_browser).await??;
        Ok(Self { _turn: Some(turn), ..Self::launch(Command::new("chromedriver"), "127.0.0.1", log).await? })
    }

    /// Starts a browser, using a command that runs chromedriver on `host`.
    pub(crate) async fn start_by(command: Command, host: &str) -> Result<Self> {
        Self::launch(command, host, "browser").await
    }

    async fn launch(mut command: Command, host: &str, log: &str) -> Result<Self> {
        let port = free_port()?;
        command.arg(format!("--port={port}")).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        command.process_group(0);
        let driver = Driver(command.spawn().context("cannot start chromedriver (Debian: chromium-driver)")?);
        let Value::Object(wishes) = wishes(&headless_shell()?, log) else { unreachable!("an object was written") };
        let address = format!("http://{host}:{port}");
        let client = wait_until("chromedriver accepts a session", DEADLINE, async || {
            let mut builder = ClientBuilder::new(HttpConnector::new());
            builder.capabilities(wishes.clone());
            Ok(builder.connect(&address).await.ok())
        })
        .await?;
        Ok(Self { client, driver, _turn: None })
    }

    pub(crate) async fn open(&self, url: &str) -> Result<()> {
        self.client.goto(url).await.with_context(|| format!("cannot open {url}"))
    }

    /// The key exchange of the connection that brought the last response. Needs the log `performance`.
    pub(crate) async fn key_exchange(&self) -> Result<String> {
        let entries = self.client.issue_cmd(BrowserLog("performance")).await?;
        let group = |entry: &Value| {
            let event: Value = serde_json::from_str(entry["message"].as_str()?).ok()?;
            event.pointer("/message/params/response/securityDetails/keyExchangeGroup")?.as_str().map(str::to_owned)
        };
        entries.as_array().into_iter().flatten().rev().find_map(group).context("no response came over TLS")
    }

    pub(crate) async fn address(&self) -> Result<String> {
        Ok(self.client.current_url().await?.to_string())
    }

    pub(crate) async fn path(&self) -> Result<String> {
        Ok(self.client.current_url().await?.path().to_owned())
    }

    /// Waits for the element, because the page that a click leads to may still be loading.
    pub(crate) async fn find(&self, css: &str) -> Result<Element> {
        match self.client.wait().at_most(DEADLINE).for_element(Locator::Css(css)).await {
            Ok(found) => Ok(found),
            Err(error) => Err(error).context(format!("nothing is {css} on {}", self.shown().await)),
        }
    }

    /// The page's URL and text, for error messages.
    async fn shown(&self) -> String {
        let text = self.run("return `${location.href}: ${document.body?.innerText.slice(0, 1000)}`").await;
        text.map_or_else(|error| format!("a page that cannot be read: {error}"), |text| text.to_string())
    }

    pub(crate) async fn has(&self, css: &str) -> Result<bool> {
        Ok(!self.client.find_all(Locator::Css(css)).await?.is_empty())
    }

    pub(crate) async fn fill(&self, css: &str, text: &str) -> Result<()> {
        let field = self.find(css).await?;
        field.clear().await?;
        Ok(field.send_keys(text).await?)
    }

    /// The element that has the keyboard focus.
    pub(crate) async fn focused(&self) -> Result<Element> {
        Ok(self.client.active_element().await?)
    }

    pub(crate) async fn click(&self, css: &str) -> Result<()> {
        loop {
            let clicked = self.find(css).await?.click().await;
            // A live page may replace the element between the search and the click.
            if !clicked.as_ref().is_err_and(CmdError::is_stale_element_reference) {
                return match clicked {
                    Ok(()) => Ok(()),
                    Err(error) => Err(error).context(format!("cannot click on {css} on {}", self.shown().await)),
                };
            }
        }
    }

    /// Accepts a form's confirmation prompt and returns its text.
    pub(crate) async fn confirm(&self) -> Result<String> {
        wait_until("a confirmation prompt appears", DEADLINE, async || {
            // The partner page uses the browser's native prompt. The console uses its own dialog.
            if let Ok(question) = self.client.get_alert_text().await {
                self.client.accept_alert().await?;
                return Ok(Some(question));
            }
            let Ok(dialog) = self.client.find(Locator::Css("dialog[open]")).await else { return Ok(None) };
            let question = dialog.find(Locator::Css("p")).await?.text().await?;
            dialog.find(Locator::Css("button[value=yes]")).await?.click().await?;
            Ok(Some(question))
        })
        .await
    }

    /// Text of the page.
    pub(crate) async fn text(&self) -> Result<String> {
        Ok(self.find("body").await?.text().await?)
    }

    /// Waits until an element contains the text, without reloading the page.
    pub(crate) async fn reads(&self, css: &str, wanted: &str) -> Result<()> {
        let what = format!("{css} reads {wanted:?}");
        let found = wait_until(&what, DEADLINE, async || {
            // Part of the page may be replaced between finding the element and reading it.
            let Ok(element) = self.client.find(Locator::Css(css)).await else { return Ok(None) };
            let text = element.text().await.unwrap_or_default();
            Ok(text.contains(wanted).then_some(()))
        })
        .await;
        if let Err(error) = found {
            let path = self.path().await?;
            let text = self.text().await?;
            return Err(error.context(format!("{path} reads:\n{text}")));
        }
        Ok(())
    }

    /// Waits until the browser is at this path.
    pub(crate) async fn arrives_at(&self, path: &str) -> Result<()> {
        let what = format!("the browser is at {path}");
        match wait_until(&what, DEADLINE, async || Ok((self.path().await? == path).then_some(()))).await {
            Ok(()) => Ok(()),
            Err(error) => Err(error.context(format!("the browser shows {}", self.shown().await))),
        }
    }

    pub(crate) async fn run(&self, script: &str) -> Result<Value> {
        Ok(self.client.execute(script, Vec::new()).await?)
    }

    /// Saves a screenshot with the build artefacts, if pictures are wanted.
    pub(crate) async fn picture(&self, name: &str) -> Result<()> {
        if !wants_pictures() {
            return Ok(());
        }
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("console");
        std::fs::create_dir_all(&folder)?;
        let file = folder.join(format!("{name}.png"));
        Ok(std::fs::write(file, self.client.screenshot().await?)?)
    }

    /// Emulates a phone or desktop width, and the user's preferred colour scheme: `light` or `dark`.
    pub(crate) async fn looks(&self, is_narrow: bool, scheme: &str) -> Result<()> {
        let (width, height) = if is_narrow { (390, 844) } else { (1440, 900) };
        let parameters = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": is_narrow});
        self.develop("Emulation.setDeviceMetricsOverride", parameters).await?;
        let parameters = json!({"features": [
            {"name": "prefers-color-scheme", "value": scheme},
            // Buttons would fade to their new colours while axe-core measures the contrast.
            {"name": "prefers-reduced-motion", "value": "reduce"},
        ]});
        self.develop("Emulation.setEmulatedMedia", parameters).await
    }

    /// On a phone, `innerWidth` grows with a page that is too wide, but `clientWidth` does not.
    pub(crate) async fn scrolls_sideways(&self) -> Result<bool> {
        Ok(self.run("const page = document.documentElement; return page.scrollWidth > page.clientWidth").await? == true)
    }

    pub(crate) async fn gets_no_scripts(&self) -> Result<()> {
        self.develop("Network.enable", json!({})).await?;
        self.develop("Network.setBlockedURLs", json!({"urls": ["*.js*"]})).await
    }

    pub(crate) async fn is_in_zone(&self, zone: &str) -> Result<()> {
        self.develop("Emulation.setTimezoneOverride", json!({"timezoneId": zone})).await
    }

    /// Limits the upload bandwidth. `None` removes the limit.
    pub(crate) async fn sends(&self, bytes_per_second: Option<u32>) -> Result<()> {
        let unbounded = -1;
        let upload = bytes_per_second.map_or(json!(unbounded), |rate| json!(rate));
        let parameters =
            json!({"offline": false, "latency": 0, "downloadThroughput": unbounded, "uploadThroughput": upload});
        self.develop("Network.enable", json!({})).await?;
        self.develop("Network.emulateNetworkConditions", parameters).await
    }

    /// Saves downloads to `folder` without prompting.
    pub(crate) async fn downloads_to(&self, folder: &Path) -> Result<()> {
        let parameters = json!({"behavior": "allow", "downloadPath": folder.display().to_string()});
        self.develop("Browser.setDownloadBehavior", parameters).await
    }

    async fn develop(&self, command: &'static str, parameters: Value) -> Result<()> {
        self.client.issue_cmd(DevTools { command, parameters }).await?;
        Ok(())
    }

    /// Expands all collapsed forms.
    pub(crate) async fn unfold(&self) -> Result<()> {
        self.run("document.querySelectorAll('details').forEach((part) => { part.open = true; })").await.map(drop)
    }

    /// Selects a file in a form's file input.
    pub(crate) async fn choose_file(&self, css: &str, file: &Path) -> Result<()> {
        Ok(self.find(css).await?.send_keys(&file.display().to_string()).await?)
    }

    /// Drags a file onto a part of the page and drops it. If no handler accepts it, the browser would leave the page and show the file.
    pub(crate) async fn drop_file(&self, css: &str, name: &str, contents: &[u8]) -> Result<()> {
        let script = "const [part, name, bytes] = arguments; \
            const carried = new DataTransfer(); \
            carried.items.add(new File([new Uint8Array(bytes)], name)); \
            return ['dragenter', 'dragover', 'drop'].map((kind) => \
                part.dispatchEvent(new DragEvent(kind, {dataTransfer: carried, bubbles: true, cancelable: true})));";
        let part = serde_json::to_value(self.find(css).await?)?;
        let is_free = self.client.execute(script, vec![part, json!(name), json!(contents)]).await?;
        ensure!(is_free == json!([true, false, false]), "the page does not take what is dropped on {css}: {is_free}");
        Ok(())
    }

    pub(crate) async fn choose(&self, css: &str, value: &str) -> Result<()> {
        Ok(self.find(css).await?.select_by_value(value).await?)
    }

    pub(crate) async fn text_of(&self, css: &str) -> Result<String> {
        loop {
            let text = self.find(css).await?.text().await;
            // A live page may replace the element between finding it and reading it.
            if !text.as_ref().is_err_and(CmdError::is_stale_element_reference) {
                return text.with_context(|| format!("cannot read {css}"));
            }
        }
    }

    /// The WCAG 2.1 AA violations that axe-core finds on the page: rule, impact and location.
    pub(crate) async fn barriers(&self) -> Result<Vec<String>> {
        const AXE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/target/tools/axe/node_modules/axe-core/axe.min.js");
        // The console's script shows the answer to a form in the same document, which then still has axe-core.
        if self.run("return 'axe' in window").await? == false {
            let axe = std::fs::read_to_string(AXE);
            self.run(&axe.with_context(|| format!("{AXE} is missing: 'cargo xtask test' fetches it"))?).await?;
        }
        let script = "const done = arguments[0]; \
            axe.run(document, {runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa'], resultTypes: ['violations']})\
            .then((found) => done({violations: found.violations, passed: found.passes.length}), (error) => done(String(error)));";
        let found = self.client.execute_async(script, Vec::new()).await?;
        let violations = found["violations"].as_array().with_context(|| format!("axe-core failed: {found}"))?;
        ensure!(found["passed"].as_u64().unwrap_or(0) > 5, "axe-core has hardly looked: {found}");
        let describe = |one: &Value| {
            let places = one["nodes"].as_array().into_iter().flatten().map(|node| node["html"].to_string());
            format!("{}, {}: {}", one["id"], one["impact"], places.collect::<Vec<_>>().join(" "))
        };
        Ok(violations.iter().map(describe).collect())
    }

    /// Closes the browser. Fails if any page violated the content security policy or had a script error.
    pub(crate) async fn close(self) -> Result<()> {
        let complaints = self.complaints().await?;
        ensure!(complaints.is_empty(), "the browser complains: {complaints:#?}");
        let Self { client, driver, _turn } = self;
        client.close().await?;
        drop(driver);
        Ok(())
    }

    async fn complaints(&self) -> Result<Vec<String>> {
        let entries = self.client.issue_cmd(BrowserLog("browser")).await?;
        let entries = entries.as_array().cloned().unwrap_or_default();
        let is_ours = |entry: &Value| {
            let message = entry["message"].as_str().unwrap_or_default();
            // Failed requests are expected here: killed nodes do not respond, and refused pages have an error status.
            entry["level"] == "SEVERE" && !message.contains("Failed to load resource")
        };
        Ok(entries.iter().filter(|entry| is_ours(entry)).map(ToString::to_string).collect())
    }
}

/// A chromedriver extension command that fetches one of the browser's logs.
#[derive(Debug)]
struct BrowserLog(&'static str);

impl WebDriverCompatibleCommand for BrowserLog {
    fn endpoint(&self, base: &Url, session: Option<&str>) -> Result<Url, ParseError> {
        base.join(&format!("session/{}/se/log", session.unwrap_or_default()))
    }

    fn method_and_body(&self, _: &Url) -> (Method, Option<String>) {
        (Method::POST, Some(json!({"type": self.0}).to_string()))
    }
}

/// A DevTools protocol command, sent through a chromedriver extension, for features that WebDriver lacks.
#[derive(Debug)]
struct DevTools {
    command: &'static str,
    parameters: Value,
}

impl WebDriverCompatibleCommand for DevTools {
    fn endpoint(&self, base: &Url, session: Option<&str>) -> Result<Url, ParseError> {
        base.join(&format!("session/{}/goog/cdp/execute", session.unwrap_or_default()))
    }

    fn method_and_body(&self, _: &Url) -> (Method, Option<String>) {
        (Method::POST, Some(json!({"cmd": self.command, "params": self.parameters}).to_string()))
    }
}
