//! Saved rules of firewalls and of systemd that may limit who reaches a server.

use super::Host;
use crate::Options;
use crate::openssh::{ftp_servers, users};

const IPTABLES: &str = "/etc/iptables/rules.v4";
const NFTABLES: &str = "/etc/nftables.conf";
const ZONE: &str = "/etc/firewalld/zones/public.xml";
const POLICY: &str = "/etc/firewalld/policies/a.xml";
const DIRECT: &str = "/etc/firewalld/direct.xml";

/// Each case is a file with its text.
#[track_caller]
fn assert_enabled(expected: bool, cases: &[(&str, &str)]) {
    let is_wrong = |(path, text): &&(&str, &str)| {
        let host = Host::new().with("/opt/limit.nft", "ip saddr 192.0.2.1 accept").with(path, text);
        (host.ann(if expected { "" } else { "Port 2200" }).0["is_enabled"] != false) != expected
    };
    let wrong: Vec<_> = cases.iter().filter(is_wrong).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn limits_and_unknown_rules_of_iptables_disable_accounts() {
    let rules = [
        "-A INPUT -s 192.0.2.0/24 -p tcp --dport 20:25 -j ACCEPT",
        "-A INPUT -s 192.0.2.0/24 -p tcp -m multiport --dports 80,2000: -j ACCEPT",
        "-A INPUT -p tcp --dport 22 -m iprange --src-range 192.0.2.1-192.0.2.9 -j ACCEPT",
        "-A INPUT -i wg0 -p tcp --dport 22 -j ACCEPT",
        "-A INPUT -i lo -p tcp --dport 22 -j ACCEPT",
        "-A INPUT ! -s 127.0.0.1 -j DROP",
        "-A INPUT ! -s 192.0.2.0/24 -p tcp ! --dport 443 -j DROP",
        "-A INPUT -s 192.0.2.1 ! -p udp -j DROP",
        "-A INPUT -s 192.0.2.1 -m comment --comment \"not --dport 80\" -j DROP",
        "-A INPUT -m geoip --src-cc XX -j DROP",
        "-A INPUT -j NFQUEUE",
        "-A INPUT -j no-output\n-A no-output -s 192.0.2.1 -j DROP",
        "*nat\n-A PREROUTING -s 192.0.2.0/24 -p tcp --dport 2222 -j REDIRECT --to-ports 22",
        "something else",
    ];
    assert_enabled(false, &rules.map(|rule| (IPTABLES, rule)));
    assert_enabled(false, &[("/etc/ufw/before.rules", "-A ufw-before-input -s 192.0.2.1 -j DROP")]);
}

#[test]
fn limits_and_unknown_rules_of_nftables_disable_accounts() {
    let rules = [
        "ip saddr 192.0.2.1 tcp dport 20-25 accept",
        "ip saddr 192.0.2.1 tcp dport 20 - 25 accept",
        "ip saddr 192.0.2.1 tcp dport != 443 drop",
        "ip saddr 192.0.2.1 tcp dport > 21 drop",
        "ip saddr 192.0.2.1 tcp dport {\n443,\nssh\n} accept",
        "ip saddr . tcp dport { 192.0.2.1 . 22 } accept",
        "define P = 22\nip saddr 192.0.2.1 tcp dport $P accept",
        "ip saddr 192.0.2.1 tcp dport $UNKNOWN accept",
        "table t { set p { elements = { 443 } }\nchain c { ip saddr 192.0.2.1 tcp dport @p accept; }\n}\nadd element t p { 22 }",
        "tcp dport 443 accept; ip saddr 192.0.2.1 accept",
        "iifname \"wg0\" tcp dport 22 accept",
        "meta mark 1 accept",
        "ip saddr 192.0.2.1 tcp dport 2222 redirect to :22",
        "add chain t forward { type filter hook input priority 0; }\nadd rule t forward ip saddr 192.0.2.1 drop",
        "table t { chain c { type filter hook input priority 0; ct state vmap { new : jump output }; }\nchain output { iif eth0 drop; }; }",
        "include \"/opt/missing.nft\"",
        "include \"/gone/*.nft\"",
        "include \"/etc/nftables.conf\"",
        "flush ruleset; include \"/opt/limit.nft\"",
    ];
    assert_enabled(false, &rules.map(|rule| (NFTABLES, rule)));
}

#[test]
fn limits_of_firewalld_and_systemd_disable_accounts() {
    let cases = [
        (ZONE, "<zone><rule><source\n address='192.0.2.1'/><service name='ssh'/><accept/></rule></zone>"),
        (ZONE, "<zone><rule><source ipset='a'/><service name='own'/><accept/></rule></zone>"),
        (ZONE, "<zone><rule><source ipset='a'/><forward-port port='1' protocol='tcp' to-port='22'/></rule></zone>"),
        (ZONE, "<zone>"),
        ("/etc/firewalld/zones/internal.xml", "<zone><interface name='wg0'/><service name='ssh'/></zone>"),
        ("/etc/NetworkManager/system-connections/a", "[connection]\nzone=internal"),
        (POLICY, "<policy><rule><source address='192.0.2.1' invert='True'/><drop/></rule></policy>"),
        (POLICY, "<policy><ingress-zone name='a'/><egress-zone name='HOST'/><service name='ssh'/></policy>"),
        (DIRECT, "<direct><rule table='filter' chain='INPUT'>! -s 192.0.2.1 -j DROP</rule></direct>"),
        (DIRECT, "<direct><passthrough>-I INPUT 1 -i eth0 -j DROP</passthrough></direct>"),
        ("/etc/systemd/system/ssh.service.d/a.conf", "[Service]\nIPAddressDeny=any"),
        ("/etc/systemd/system/sshd.socket", "[Socket]\nBindToDevice = wg0"),
        ("/etc/systemd/system/system.slice.d/a.conf", "[Slice]\nIPAddressDeny=any"),
    ];
    assert_enabled(false, &cases);
}

#[test]
fn rules_for_everybody_or_for_other_traffic_leave_accounts_enabled() {
    let iptables = "*filter\n:INPUT DROP [0:0]\n:WATCH - [0:0]\n[1:2] -A INPUT -i lo -j ACCEPT
        -A INPUT ! -i lo -d 127.0.0.0/8 -j REJECT --reject-with icmp-port-unreachable
        -A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT\n-A INPUT -s 192.0.2.1 -p icmp -j ACCEPT
        -A INPUT -p tcp --dport 22 -m recent --update --seconds 30 --hitcount 6 -j DROP
        -A INPUT -p tcp -m tcp --dport 22 -m comment --comment \"-s all\" -j ACCEPT
        -A INPUT -p tcp --dport 9100:9200 -j WATCH\n-A WATCH -s 192.0.2.1 -j ACCEPT
        -A FORWARD -i eth0 -j ACCEPT\n-A DOCKER-USER -s 192.0.2.0/24 -j RETURN\nCOMMIT
        *nat\n-A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER\n-A DOCKER -i docker0 -j RETURN
        -A DOCKER ! -i docker0 -p tcp --dport 8080 -j DNAT --to-destination 172.17.0.2:80\nCOMMIT";
    let nftables = "#!/usr/sbin/nft -f\nflush ruleset\ndefine WATCH = { 9100, 9200-9300 }\ntable inet filter {
        set web { type inet_service; elements = { http,\n 443 } }
        chain input { type filter hook input priority filter; policy drop;
            iif \"lo\" accept # ip saddr\nct state established, related counter packets 0 bytes 0 accept
            ct state vmap { invalid : drop }\nmeta l4proto { icmp, ipv6-icmp } accept
            ip6 saddr fe80::/10 udp dport 546 accept\ntcp dport { 22, 80 } limit rate 5/minute accept comment \"a; b\"
            ip saddr 192.0.2.1 tcp dport $WATCH accept; iifname eth1 tcp dport @web accept
            log prefix \"refused\" reject with icmpx type port-unreachable\n}
        chain guests { type filter hook forward priority 0; include \"/opt/*.nft\"; }\n}";
    let zone = "<zone><short>A</short><interface name='eth0'/><service name='ssh'/><!-- <source address='a'/> -->
        <rule><source address='192.0.2.5'/><port port='9100' protocol='tcp'/><accept/></rule>
        <rule><source address='192.0.2.5'/><service name='https'/><accept/></rule>
        <rule><service name='ssh'/><accept><limit value='5/m'/></accept></rule><forward/></zone>";
    let cases = [
        (IPTABLES, iptables),
        (NFTABLES, nftables),
        (ZONE, zone),
        (POLICY, "<policy target='DROP'><ingress-zone name='a'/><egress-zone name='b'/></policy>"),
        (DIRECT, "<direct><rule table='filter' chain='FORWARD'>-s 192.0.2.1 -j DROP</rule></direct>"),
        ("/etc/systemd/system/ssh.service.d/a.conf", "[Service]\nIPAddressDeny=\nPrivateNetwork=no"),
    ];
    assert_enabled(true, &cases);
}

/// Each case has a file, its text, and whether it leaves port 22 open.
#[test]
fn a_port_that_is_not_provably_open_disables_accounts() {
    let chain = |rules: &str| format!("table inet t {{ chain c {{ type filter hook input priority 0; {rules}; }}; }}");
    let cases = [
        (IPTABLES, ":INPUT DROP [0:0]\n-A INPUT -p tcp --dport 443 -j ACCEPT".to_owned(), false),
        (IPTABLES, "-P INPUT DROP\n-A INPUT -i lo -j ACCEPT\n-A INPUT -p 47 -j ACCEPT".to_owned(), false),
        (IPTABLES, "-A INPUT -m state --state ESTABLISHED -j ACCEPT\n-A INPUT -j REJECT".to_owned(), false),
        (IPTABLES, "-A INPUT -p tcp --dport 22 -j DROP\n-A INPUT -p tcp --dport 22 -j ACCEPT".to_owned(), false),
        (IPTABLES, ":INPUT DROP\n-A INPUT -j A\n-A A -j RETURN\n-A A -j ACCEPT".to_owned(), false),
        (IPTABLES, ":INPUT DROP\n-A INPUT -g A\n-A INPUT -j ACCEPT\n-A A -j LOG".to_owned(), false),
        (IPTABLES, "-A INPUT -j A\n-A A -j A".to_owned(), false),
        (IPTABLES, "-A INPUT -m state --state NEW -p tcp --dport 22 -j ACCEPT\n-A INPUT -j REJECT".to_owned(), true),
        (IPTABLES, ":INPUT DROP\n-A INPUT -p tcp ! --syn -j DROP\n-A INPUT -j A\n-A A -j ACCEPT".to_owned(), true),
        (IPTABLES, ":FORWARD DROP [0:0]".to_owned(), true),
        ("/etc/iptables/rules.v6", ":INPUT DROP [0:0]".to_owned(), true),
        (NFTABLES, chain("policy drop; ct state established accept; tcp dport 443 accept"), false),
        (NFTABLES, chain("policy drop; tcp dport $UNKNOWN accept"), false),
        (NFTABLES, chain("tcp dport ssh reject"), false),
        (NFTABLES, chain("tcp dport vmap { 22 : drop, 80 : accept }"), false),
        (NFTABLES, chain("policy drop; tcp dport vmap { 22 : accept, 80 : drop }"), true),
        (NFTABLES, chain("policy drop; limit rate over 9/second drop; ct state new tcp dport 22 accept"), true),
        (ZONE, "<zone><service name='https'/></zone>".to_owned(), false),
        (ZONE, "<zone><service name='ssh'/><rule><service name='ssh'/><drop/></rule></zone>".to_owned(), false),
        (ZONE, "<zone><port port='20-25' protocol='tcp'/></zone>".to_owned(), true),
        (ZONE, "<zone target='ACCEPT'/>".to_owned(), true),
        (
            POLICY,
            "<policy target='DROP'><ingress-zone name='ANY'/><egress-zone name='HOST'/></policy>".to_owned(),
            false,
        ),
        (DIRECT, "<direct><rule table='filter' chain='INPUT'>-j DROP</rule></direct>".to_owned(), false),
        ("/etc/firewalld/firewalld.conf", "DefaultZone=drop".to_owned(), false),
        ("/etc/firewalld/firewalld.conf", "DefaultZone=public".to_owned(), true),
        ("/etc/ufw/ufw.conf", "ENABLED=yes".to_owned(), false),
        ("/etc/ufw/ufw.conf", "ENABLED=no".to_owned(), true),
    ];
    for (path, text, is_open) in cases {
        let (account, finding) = Host::new().with(path, &text).ann("");
        assert_eq!((account["is_enabled"] != false, !finding.contains("close port 22")), (is_open, is_open), "{text}");
    }

    let ufw = Host::new().with("/etc/ufw/ufw.conf", "ENABLED=yes");
    let ufw = ufw.with("/etc/ufw/user.rules", "-A ufw-user-input -p tcp --dport 2200 -j ACCEPT");
    assert_ne!(ufw.ann("Port 2200").0["is_enabled"], false);
    assert!(ufw.ann("ListenAddress 0.0.0.0:2201").1.contains("close port 2201"));
}

#[test]
fn the_order_and_the_family_of_rules_decide_whether_a_port_is_open() {
    let table = |family: &str, rules: &str| {
        format!("table {family} t {{ chain c {{ type filter hook input priority 0; {rules}; }}; }}\n")
    };
    let open = table("inet", "policy drop; tcp dport 22 accept");
    let direct = |first: &str, second: &str| {
        format!(
            "<direct><rule chain='INPUT' {first}>-p tcp --dport 22 -j ACCEPT</rule>\
             <rule chain='INPUT' {second}>-j DROP</rule></direct>"
        )
    };
    let jumps = |first: &str, second: &str| {
        format!(
            "<direct><rule chain='INPUT'>-j {first}</rule><rule chain='INPUT'>-j {second}</rule>\
             <rule chain='allow'>-j ACCEPT</rule><rule chain='block'>-j DROP</rule></direct>"
        )
    };
    let cases = [
        (IPTABLES, "-A INPUT -j ACCEPT\n-I INPUT -j DROP".to_owned(), false),
        (IPTABLES, "-A INPUT -j DROP\n-I INPUT 1 -j ACCEPT".to_owned(), true),
        (IPTABLES, "-A INPUT -j DROP\n-I INPUT 2 -j ACCEPT".to_owned(), false),
        (IPTABLES, ":INPUT DROP\n-A INPUT -j ACCEPT\n-F INPUT".to_owned(), false),
        (IPTABLES, "*filter\n-A INPUT -j ACCEPT\nCOMMIT\n*filter\n:INPUT DROP\nCOMMIT".to_owned(), false),
        (IPTABLES, ":INPUT DROP\n-A INPUT -6 -j ACCEPT".to_owned(), false),
        (IPTABLES, ":INPUT DROP\n-A INPUT -m socket -j ACCEPT".to_owned(), false),
        (IPTABLES, "-A INPUT -p tcp --tcp-flags ACK NONE -j DROP".to_owned(), false),
        (IPTABLES, "-A INPUT -p tcp --tcp-flags ALL NONE -j DROP".to_owned(), true),
        (IPTABLES, "-A INPUT -m addrtype --dst-type LOCAL,BROADCAST -j DROP".to_owned(), false),
        (IPTABLES, "-A INPUT -m recent --name bad --rcheck --hitcount 1 -j DROP".to_owned(), false),
        (NFTABLES, table("ip6", "accept") + &table("ip", "policy drop"), false),
        (NFTABLES, table("ip6", "policy drop") + &table("ip", "accept"), true),
        (NFTABLES, format!("{open}insert rule inet t c drop"), false),
        (NFTABLES, format!("{open}add rule inet t c drop"), true),
        (NFTABLES, format!("{open}flush chain inet t c"), false),
        (NFTABLES, format!("{open}table inet other\ndelete table inet other"), true),
        (NFTABLES, table("inet", "policy drop; ip6 nexthdr tcp accept"), false),
        (NFTABLES, table("inet", "ct state 0x8 drop"), false),
        (NFTABLES, table("inet", "ct state 0xa drop"), false),
        (NFTABLES, table("inet", "ct state != new,established drop"), false),
        (NFTABLES, table("inet", "policy drop; ct state == new,established accept"), false),
        (NFTABLES, table("inet", "ct state != { new, established } drop"), true),
        (NFTABLES, table("inet", "policy drop; ct state 0x2,0x8 accept"), true),
        (NFTABLES, table("inet", "tcp flags & fin|ack == ack drop"), false),
        (NFTABLES, table("inet", "ct state new|established drop"), false),
        (NFTABLES, table("inet", "ct state vmap { 0xa : drop }"), false),
        (NFTABLES, table("inet", "tcp flags & (syn|ack) == (syn) drop"), false),
        (NFTABLES, table("inet", "tcp flags & (syn|ack) == 0x02 drop"), false),
        (NFTABLES, table("inet", "tcp flags & (syn|ack) == $FLAGS drop"), false),
        (NFTABLES, table("inet", "tcp flags & (fin|syn) == (fin|syn) drop"), true),
        (NFTABLES, table("inet", "tcp flags == 0x0 drop"), true),
        ("/etc/nftables.nft", table("inet", "policy drop"), false),
        ("/etc/iptables/rules-save", ":INPUT DROP".to_owned(), false),
        ("/etc/iptables.up.rules", "-A INPUT -s 192.0.2.1 -j DROP".to_owned(), false),
        (DIRECT, direct("priority='0' ipv='eb'", "priority='1'"), false),
        (DIRECT, jumps("ACCEPT", "block"), false),
        (DIRECT, jumps("allow", "block"), false),
        (DIRECT, jumps("ACCEPT", "allow"), true),
        (NFTABLES, table("inet", "tcp flags syn,ack drop"), false),
        (NFTABLES, table("inet", "tcp flags & ack == 0 drop"), false),
        (NFTABLES, table("inet", "tcp flags & (fin|syn|rst|ack) != syn drop"), true),
        (NFTABLES, format!("define P = 22\ntable u {{ define P = 80; }}\n{}", table("ip", "tcp dport $P drop")), false),
        (ZONE, "<zone><rule family='ipv6'><service name='ssh'/><accept/></rule></zone>".to_owned(), false),
        (DIRECT, direct("priority='0'", "priority='1'"), true),
        (DIRECT, direct("priority='1'", "priority='0'"), false),
        (DIRECT, direct("priority='0'", "priority='0'"), false),
        (DIRECT, direct("priority='0' ipv='ipv6'", "priority='1'"), false),
    ];
    for is_open in [false, true] {
        let chosen = cases.iter().filter(|case| case.2 == is_open);
        let is_enabled = |path: &str, text: &str| Host::new().with(path, text).ann("").0["is_enabled"] != false;
        let wrong: Vec<_> = chosen.filter(|(path, text, _)| is_enabled(path, text) != is_open).collect();
        assert!(wrong.is_empty(), "{wrong:#?}");
    }

    let host = Host::new().with(NFTABLES, &table("inet", "policy drop")).with("/etc/nftables.nft", &open);
    assert_eq!(host.ann("").0["is_enabled"], false);

    let service = "<service><port port='22' protocol='tcp'/><destination ipv4='10.0.0.5'/></service>";
    let host = Host::new().with(ZONE, "<zone><service name='ssh'/></zone>");
    assert_eq!(host.with("/etc/firewalld/services/ssh.xml", service).ann("").0["is_enabled"], false);
}

#[test]
fn the_decision_about_one_address_names_the_remedy_and_hides_no_firewall() {
    let host = Host::new().with(IPTABLES, "-A INPUT -s 192.0.2.1 -j DROP").with("/etc/rc.local", "nft -f /opt/rules");
    let host = host.with("/etc/systemd/system/ssh.socket.d/a.conf", "ListenStream=10.0.0.6:22");
    let finding = host.ann("ListenAddress 10.0.0.5").1;
    for expected in ["10.0.0.6:22", "`networks`", "`is_enabled`", IPTABLES, "/etc/rc.local"] {
        assert!(finding.contains(expected), "{expected}: {finding}");
    }
}

#[test]
fn a_server_that_listens_on_one_address_disables_accounts() {
    for (address, is_limited) in [
        ("10.0.0.5", true),
        ("127.0.0.1:22", true),
        ("::1", true),
        ("[fd00::5]:22", true),
        ("intranet", true),
        ("0.0.0.0:22", false),
    ] {
        let socket = Host::new()
            .with("/etc/systemd/system/ssh.socket.d/a.conf", &format!("ListenStream=\nListenStream={address}"));
        for (account, finding) in [Host::new().ann(&format!("ListenAddress {address}")), socket.ann("")] {
            assert_eq!(account["is_enabled"] == false, is_limited, "{address}");
            assert_eq!(finding.contains("listen only on"), is_limited, "{address}");
        }
    }
    for (lines, is_limited) in [
        ("ListenAddress ::", true),
        ("ListenAddress [::]:22", true),
        ("AddressFamily inet6", true),
        ("ListenAddress ::\nListenAddress 0.0.0.0", false),
    ] {
        assert_eq!(Host::new().ann(lines).1.contains("listen only on"), is_limited, "{lines}");
    }
    let socket = Host::new().with("/etc/systemd/system/ssh.socket.d/a.conf", "ListenStream=[::]:22");
    assert_ne!(socket.ann("").0["is_enabled"], false);
    assert!(Host::new().ann("ListenAddress 0.0.0.0 rdomain inner").1.contains("listen only on"));
}

#[test]
fn other_firewalls_and_scripts_with_rules_disable_accounts() {
    let unit = "/etc/systemd/system/wall.service";
    for (path, text, is_limited) in [
        ("/etc/shorewall/rules", "SSH(ACCEPT) net:192.0.2.1 $FW", true),
        ("/etc/ferm/ferm.conf", "", true),
        ("/etc/rc.local", "/sbin/iptables -A INPUT -j DROP", true),
        ("/etc/network/interfaces", "  pre-up iptables-restore </etc/rules", true),
        ("/etc/init.d/wall", "IPT=\"/usr/sbin/ip6tables-legacy\"", true),
        ("/etc/cron.d/wall", "@reboot root /opt/wall", true),
        (unit, "ExecStart=-/opt/wall start", true),
        (unit, "ExecStart=/usr/local/sbin/missing", true),
        (unit, "After=iptables.service\nExecStart=/opt/other", false),
        ("/etc/shorewall/shorewall.conf", "STARTUP_ENABLED=Yes", false),
        ("/etc/init.d/nftables", "nft -f /etc/nftables.conf", false),
        ("/etc/rc.local", "# iptables -F\nPATH=/usr/local/bin:/bin\nexit 0", false),
    ] {
        let host = Host::new().with("/opt/wall", "nft -f /opt/rules").with("/opt/other", "exec /opt/other");
        let (account, finding) = host.with(path, text).ann("");
        assert_eq!((account["is_enabled"] == false, finding.contains("firewall")), (is_limited, is_limited), "{text}");
    }
}

#[test]
fn the_variables_of_proftpd_are_checked() {
    let defaults = "/etc/default/proftpd";
    let unit = "/etc/systemd/system/proftpd.service.d/a.conf";
    for (path, text, expected) in [
        (defaults, "# Defaults\nCONFIG_FILE=/etc/proftpd.conf\nOPTIONS=\"\"", "Ok"),
        (defaults, "CONFIG_FILE=\"/etc/bank.conf\"", "<limit"),
        (defaults, "OPTIONS=\"-c /etc/bank.conf\"", "other settings"),
        (defaults, ". /etc/more", "other settings"),
        ("/etc/sysconfig/proftpd", "PROFTPD_OPTIONS=-DREADONLY", "other settings"),
        (unit, "Environment=OPTIONS= CONFIG_FILE=/etc/bank.conf", "<limit"),
        (unit, "EnvironmentFile=-/opt/gone", "is missing"),
    ] {
        let host = Host::new().with("/etc/proftpd.conf", "AllowOverwrite on\nRequireValidShell off");
        let host = host.with("/etc/pam.d/proftpd", super::PAM).with("/etc/bank.conf", "<Limit WRITE>").with(path, text);
        let ann = users::read(&host).unwrap().into_iter().find(|user| user.name == "ann").unwrap();
        let result = format!("{:?}", ftp_servers::check(&host, &ann, "/home/ann"));
        assert!(result.contains(expected), "{text}: {result}");
    }
}

#[test]
fn the_port_of_a_socket_unit_counts_as_that_of_sshd() {
    let host = Host::new().with(IPTABLES, "-A INPUT -s 192.0.2.1 -p tcp --dport 2022 -j ACCEPT");
    let host = host.with("/etc/systemd/system/ssh.socket.d/a.conf", "ListenStream=0.0.0.0:2022");
    assert!(host.ann("").1.contains("reach sshd"));
}

#[test]
fn the_ports_and_the_unit_of_an_ftp_server_are_checked() {
    let unit = "/etc/systemd/system/vsftpd.service.d/a.conf";
    let settings = "local_enable=YES\nwrite_enable=YES\npam_service_name=sshd\npasv_min_port=4000\npasv_max_port=4100";
    for (path, text, expected) in [
        (IPTABLES, "-A INPUT -s 192.0.2.1 -p tcp --dport 9100 -j ACCEPT", "Ok"),
        (unit, "ExecStart=/usr/sbin/vsftpd /etc/vsftpd.conf", "Ok"),
        (IPTABLES, "-A INPUT -s 192.0.2.1 -p tcp --dport 21 -j ACCEPT", "reach the FTP server"),
        (IPTABLES, "-A INPUT -s 192.0.2.1 -p tcp --dport 4050 -j ACCEPT", "reach the FTP server"),
        (IPTABLES, ":INPUT DROP\n-A INPUT -p tcp --dport 22 -j ACCEPT", "close port 21"),
        ("/etc/vsftpd/a.conf", "local_enable=YES\nwrite_enable=YES\nlisten_address=10.0.0.5", "listen_address"),
        (unit, "IPAddressDeny=any", "reach the FTP server"),
        (unit, "ExecStart=\nExecStart=/usr/sbin/vsftpd \\\n /etc/bank.conf", "write_enable is off"),
        (unit, "ExecStart=/usr/sbin/vsftpd /etc/gone.conf", "is missing"),
        (unit, "ExecStart=/usr/sbin/vsftpd -owrite_enable=NO", "other settings"),
        ("/etc/systemd/system/bank.service", "ExecStart=/usr/sbin/vsftpd /etc/bank.conf", "write_enable is off"),
    ] {
        let host = Host::new().with("/etc/vsftpd.conf", settings).with("/etc/bank.conf", "local_enable=YES");
        let host = host.with(path, text);
        let ann = users::read(&host).unwrap().into_iter().find(|user| user.name == "ann").unwrap();
        let result = format!("{:?}", ftp_servers::check(&host, &ann, "/home/ann"));
        assert!(result.contains(expected), "{text}: {result}");
    }
}

#[test]
fn the_report_names_the_rule_files_that_were_read() {
    let report = |host: Host| host.translate("", &[], &Options::example()).unwrap().report.to_string();
    assert!(report(Host::new()).contains("No saved firewall rules were found"));
    let host = Host::new().with("/etc/iptables.rules", "-A INPUT -j ACCEPT").with(ZONE, "<zone/>");
    assert!(report(host).contains("read only from /etc/iptables.rules, /etc/firewalld."));
}

#[test]
fn rules_that_drop_the_replies_to_some_clients_disable_accounts() {
    let nft = |rules: &str| format!("table inet t {{ chain out {{ type filter hook output priority 0; {rules}\n}}\n}}");
    let limiting = [
        (IPTABLES, "-A OUTPUT ! -d 192.0.2.0/24 -p tcp --sport 22 -j DROP"),
        (IPTABLES, ":OUTPUT DROP [0:0]\n-A OUTPUT -d 192.0.2.0/24 -j ACCEPT"),
        (IPTABLES, ":OUTPUT DROP [0:0]\n-A OUTPUT -m state --state NEW -j ACCEPT"),
        ("/etc/iptables/rules.v6", "-A OUTPUT ! -d 2001:db8::/32 -j DROP"),
        (NFTABLES, &nft("ip daddr != 192.0.2.0/24 tcp sport 22 drop")),
        (NFTABLES, &nft("policy drop; ip daddr 192.0.2.0/24 accept")),
        (DIRECT, "<direct><rule table='filter' chain='OUTPUT'>! -d 192.0.2.1 -j DROP</rule></direct>"),
    ];
    assert_enabled(false, &limiting);

    let harmless = [
        (
            IPTABLES,
            ":OUTPUT DROP [0:0]\n-A OUTPUT -m state --state RELATED,ESTABLISHED -j ACCEPT\n-A OUTPUT -d 192.0.2.1 -j DROP",
        ),
        (
            IPTABLES,
            ":OUTPUT DROP [0:0]\n-A OUTPUT -o lo -j ACCEPT\n-A OUTPUT -p tcp --sport 22 --dport 1024: -j ACCEPT",
        ),
        (IPTABLES, "-A OUTPUT ! -d 192.0.2.1 -p tcp --dport 25 -j REJECT\n-A OUTPUT -m state --state NEW -j DROP"),
        (IPTABLES, "-A OUTPUT -d 169.254.169.254 -m owner ! --uid-owner 0 -j DROP"),
        ("/etc/iptables/rules.v6", ":OUTPUT DROP [0:0]"),
        (NFTABLES, &nft("policy drop; ct state { established, related } accept; ip daddr 192.0.2.1 accept")),
        (NFTABLES, &nft("ip daddr != 192.0.2.1 tcp dport 25 drop")),
    ];
    assert_enabled(true, &harmless);
}
