//! Preflight checks before a node is created. All problems that would make it fail later are reported together, before anything changes.

use std::fmt;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use flotilla_http_client::HttpPeer;
use flotilla_tcp::{Dialler, listen, look_up};
use reqwest::Url;

use super::NodeLocation;
use flotilla_steps::refused_certificate;

/// The timeout for each address of the primary.
const CONNECT_DEADLINE: Duration = Duration::from_secs(5);
const ANSWER_DEADLINE: Duration = Duration::from_secs(10);
/// Certificates, leases and retry times depend on the clocks. The time in a response header has a resolution of one second.
const SKEW_MAX_S: u64 = 60;
/// Room for the log, snapshots and the first files.
const FREE_MIN_BYTES: u64 = 256 << 20;

/// A problem that prevents the node from being created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Obstacle {
    pub what: String,
    pub remedy: &'static str,
}

/// All problems that were found.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct Obstacles(pub Vec<Obstacle>);

impl fmt::Display for Obstacles {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "nothing was created, because")?;
        for Obstacle { what, remedy } in &self.0 {
            write!(formatter, "\n  {what}\n    fix: {remedy}")?;
        }
        Ok(())
    }
}

/// Checks the name and ports of a cluster's first node. Returns the place with its listen address filled in.
pub(super) async fn look_at_place(place: &NodeLocation) -> Result<NodeLocation, Obstacles> {
    let (place, unresolved) = look_up_name(place).await;
    let found: Vec<Obstacle> = same_ports(&place).into_iter().chain(unresolved).collect();
    if found.is_empty() { Ok(place) } else { Err(Obstacles(found)) }
}

/// Like `look_at_place`, but also checks the primary, which is verified with `tls`. `has_admin_port` is true if this process already
/// listens on that port.
pub(super) async fn look(
    place: &NodeLocation,
    has_admin_port: bool,
    primary: &str,
    tls: &rustls::ClientConfig,
) -> Result<NodeLocation, Obstacles> {
    let ((place, own_name), at_primary) = tokio::join!(look_up_name(place), primary_answers(primary, tls));
    let mut found: Vec<Obstacle> = same_ports(&place).into_iter().chain(ports(&place, has_admin_port)).collect();
    found.extend(own_name);
    found.extend(at_primary);
    found.extend(space(&place.dir));
    if found.is_empty() { Ok(place) } else { Err(Obstacles(found)) }
}

/// The other nodes will reach this node by this name.
async fn look_up_name(place: &NodeLocation) -> (NodeLocation, Option<Obstacle>) {
    let mut place = place.clone();
    let found = look_up(&place.name).await;
    place.listen_where_found(found.as_deref().unwrap_or_default());
    let obstacle = found.err().map(|reason| Obstacle {
        what: format!("{} does not resolve: {reason}", place.name),
        remedy: "add the name to DNS or to /etc/hosts, on this host and on the others",
    });
    (place, obstacle)
}

fn options(place: &NodeLocation) -> Vec<(u16, &'static str)> {
    let sftp = place.sftp_port.map(|port| (port, "--sftp-port"));
    let ftps = place.ftps_port.map(|port| (port, "--ftps-port"));
    let others = [
        (place.cluster_port, "--cluster-port"),
        (place.admin_port, "--admin-port"),
        (place.transfer_port, "--transfer-port"),
    ];
    others.into_iter().chain(sftp).chain(ftps).collect()
}

/// Finds options that use the same port. Port 0 is exempt, because the system picks a free port each time.
pub(super) fn same_ports(place: &NodeLocation) -> Vec<Obstacle> {
    let options = options(place);
    let pairs =
        options.iter().enumerate().flat_map(|(at, one)| options[at + 1..].iter().map(move |other| (*one, *other)));
    let same = pairs.filter(|((port, _), (other, _))| port == other && *port != 0);
    same.map(|((port, one), (_, other))| Obstacle {
        what: format!("{one} and {other} are both {port}"),
        remedy: "give each its own port",
    })
    .collect()
}

fn ports(place: &NodeLocation, has_admin_port: bool) -> Vec<Obstacle> {
    let mut found = Vec::new();
    for (port, option) in options(place).into_iter().filter(|(port, _)| !has_admin_port || *port != place.admin_port) {
        let address = place.listen(port);
        let Err(error) = listen(address, 1) else { continue };
        // The service that will run the node may have a permission that this user lacks.
        if error.kind() != ErrorKind::PermissionDenied {
            found.push(Obstacle {
                what: format!("{option}: cannot listen on {address}: {error}"),
                remedy: "stop the program that listens there, or choose another port or --bind address",
            });
        }
    }
    found
}

async fn primary_answers(primary: &str, tls: &rustls::ClientConfig) -> Option<Obstacle> {
    let unreached = |reason: String| {
        Some(Obstacle {
            what: format!("the primary {primary} cannot be reached: {reason}"),
            remedy: "use the admin URL that 'flotilla join-token add' printed, and allow this host to reach port 8444 in the firewall",
        })
    };
    let Some((host, port)) = place_of(primary) else { return unreached("this is not a URL".to_owned()) };
    // Connect separately first, to distinguish name, port and certificate problems.
    let address = match Dialler::default().dial(&host, port, CONNECT_DEADLINE).await.and_then(|one| one.peer_addr()) {
        Ok(address) => address,
        Err(error) => return unreached(error.to_string()),
    };
    let client = flotilla_http_client::builder(HttpPeer::Node, tls.clone()).timeout(ANSWER_DEADLINE);
    // Reuse the resolved address instead of looking it up again.
    let client = client.resolve(&host, SocketAddr::new(address.ip(), 0));
    let asked = async { client.build()?.get(format!("{}/livez", primary.trim_end_matches('/'))).send().await };
    let answer = match asked.await {
        Ok(answer) => answer,
        Err(error) if refused_certificate(&error) == Some(&rustls::CertificateError::UnknownIssuer) => {
            return Some(Obstacle {
                what: format!(
                    "{primary} presents a certificate from a CA other than the one that this host was told to trust"
                ),
                remedy: "a token is valid only at the node that created it: use the admin URL that 'flotilla join-token add' printed with it; to \
                       join by hand, import that node's CA first",
            });
        }
        // The join itself reports this error in more detail.
        Err(_) => return None,
    };
    // The admin port answers `/livez` without authentication.
    if answer.status().is_client_error() {
        return unreached("a different service responds at this address, possibly the partner port".to_owned());
    }
    let theirs = answer.headers().get(reqwest::header::DATE)?.to_str().ok()?;
    skew(httpdate::parse_http_date(theirs).ok()?, flotilla_clock::machine_time())
}

fn place_of(url: &str) -> Option<(String, u16)> {
    let url = Url::parse(url).ok()?;
    Some((url.host_str()?.trim_matches(['[', ']']).to_owned(), url.port_or_known_default()?))
}

fn skew(theirs: SystemTime, ours: SystemTime) -> Option<Obstacle> {
    let seconds = |time: SystemTime| time.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let skew_s = seconds(theirs).abs_diff(seconds(ours));
    (skew_s > SKEW_MAX_S).then(|| Obstacle {
        what: format!("this host's clock differs from the primary's by {skew_s} s"),
        remedy: "run chrony or another NTP client on both",
    })
}

/// Checks the free space of `dir`, or of its nearest ancestor that exists.
fn space(dir: &Path) -> Option<Obstacle> {
    let existing = std::path::absolute(dir).ok()?;
    let existing = existing.ancestors().find(|folder| folder.exists())?;
    let disk = rustix::fs::statvfs(existing).ok()?;
    let free = disk.f_bavail * disk.f_frsize;
    (free < FREE_MIN_BYTES).then(|| Obstacle {
        what: format!("only {} MiB are free for {}", free >> 20, dir.display()),
        remedy: "free up space, or choose another --dir: log and snapshots alone need 256 MiB",
    })
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    fn place(cluster_port: u16) -> NodeLocation {
        NodeLocation {
            dir: "/nowhere/at/all".into(),
            name: "127.0.0.1".to_owned(),
            bind: Some([127, 0, 0, 1].into()),
            cluster_port,
            admin_port: 0,
            transfer_port: 0,
            sftp_port: None,
            ftps_port: None,
            zone: None,
            root_key: None,
            other_names: Vec::new(),
        }
    }

    fn tls() -> rustls::ClientConfig {
        flotilla_pki::trusting_client_config(&flotilla_pki::TrustStore::new()).unwrap()
    }

    #[tokio::test]
    async fn all_problems_are_reported_together() {
        let taken = TcpListener::bind(("127.0.0.1", 0)).unwrap();
        let mut place = place(taken.local_addr().unwrap().port());
        place.name = "no-such-name.invalid".to_owned();
        let free = flotilla_free_ports::free_port().unwrap();
        let refused = look(&place, false, &format!("https://127.0.0.1:{free}"), &tls()).await.unwrap_err();
        let text = refused.to_string();
        for part in ["--cluster-port", "no-such-name.invalid does not resolve", "cannot be reached", "fix:"] {
            assert!(text.contains(part), "{part} is missing in {text}");
        }
        assert_eq!(refused.0.len(), 3, "{text}");
    }

    #[test]
    fn no_port_may_be_used_twice() {
        let mut place = place(44431);
        assert_eq!(same_ports(&place), []);
        place.admin_port = 8443;
        place.transfer_port = 8443;
        let found = same_ports(&place);
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].what, "--admin-port and --transfer-port are both 8443");
    }

    #[test]
    fn clocks_may_differ_by_up_to_a_minute() {
        let at = |seconds| UNIX_EPOCH + Duration::from_secs(seconds);
        assert_eq!(skew(at(1_000), at(1_060)), None);
        assert!(skew(at(1_000), at(1_061)).unwrap().what.contains("by 61 s"));
        assert!(skew(at(2_000), at(1_000)).unwrap().what.contains("by 1000 s"));
    }

    #[test]
    fn free_space_for_a_missing_folder_is_measured_at_its_nearest_ancestor() {
        assert_eq!(space(Path::new("/tmp/not/there/yet")), None);
    }
}
