//! Addresses and networks from which partners may log in.

use ipnet::IpNet;

/// Parses an address, a network, or an address that ends in `*` wildcards.
pub fn parse_network(pattern: &str) -> Option<String> {
    if pattern.parse::<std::net::IpAddr>().is_ok() || pattern.parse::<IpNet>().is_ok() {
        return Some(pattern.to_owned());
    }
    let numbers: Vec<&str> = pattern.split('.').collect();
    let fixed = numbers.iter().take_while(|number| **number != "*").count();
    let is_network = numbers.len() <= 4 && fixed < numbers.len() && numbers[fixed..].iter().all(|part| *part == "*");
    if !is_network {
        return None;
    }
    let fixed_numbers: Vec<&str> = numbers[..fixed].iter().copied().chain(std::iter::repeat("0")).take(4).collect();
    let network = format!("{}/{}", fixed_numbers.join("."), fixed * 8);
    network.parse::<IpNet>().ok().map(|_| network)
}
