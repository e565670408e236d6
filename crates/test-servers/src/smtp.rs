//! aiosmtpd. Recipients that begin with `busy` get 451, with `nobody` 550; mail to `silent` is stored but not acknowledged.

use std::fs;
use std::net::UdpSocket;

use anyhow::Result;
use tempfile::TempDir;

use crate::process::{Daemon, python, reserve_port, write_certificates};

pub const USER: &str = "flotilla";
pub const PASSWORD: &str = "mail-password";

const SCRIPT: &str = r#"
import asyncio, itertools, os, ssl, sys
from aiosmtpd.smtp import SMTP, AuthResult
user, password, plain, starttls, smtps = sys.argv[1:]
numbers = itertools.count()
class Handler:
    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith('busy'): return '451 try again later'
        if address.startswith('nobody'): return '550 no such user'
        envelope.rcpt_tos.append(address)
        return '250 OK'
    async def handle_DATA(self, server, session, envelope):
        with open('new', 'wb') as file: file.write(envelope.content)
        os.rename('new', f'{next(numbers)}.eml')
        if envelope.rcpt_tos[0].startswith('silent'): await asyncio.Future()
        return '250 queued'
def check(server, session, envelope, mechanism, data):
    return AuthResult(success=(data.login.decode(), data.password.decode()) == (user, password), handled=False)
async def listen(port, tls, **options):
    factory = lambda: SMTP(Handler(), hostname='test', authenticator=check, **options)
    return await asyncio.get_running_loop().create_server(factory, '127.0.0.1', int(port), ssl=tls)
async def main():
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain('server.pem', 'server.key')
    await listen(smtps, tls, auth_required=True, auth_require_tls=False)
    await listen(starttls, None, auth_required=True, tls_context=tls, require_starttls=True)
    await (await listen(plain, None)).serve_forever()
asyncio.run(main())
"#;

pub struct SmtpServer {
    _daemon: Daemon,
    /// Offers neither TLS nor a login. The other two addresses require both.
    pub plain_url: String,
    pub starttls_url: String,
    pub smtps_url: String,
    pub authority_pem: String,
    _ports: [(u16, UdpSocket); 3],
    folder: TempDir,
}

impl SmtpServer {
    pub async fn start() -> Result<Self> {
        let (folder, ports) = (tempfile::tempdir()?, [reserve_port()?, reserve_port()?, reserve_port()?]);
        let [plain, starttls, smtps] = ports.each_ref().map(|(port, _)| port.to_string());
        let authority_pem = write_certificates(folder.path())?;
        let mut command = python();
        command.current_dir(&folder).args(["-c", SCRIPT, USER, PASSWORD, &plain, &starttls, &smtps]);
        Ok(Self {
            _daemon: Daemon::on_port(&mut command, ports[0].0, &folder.path().join("log")).await?,
            plain_url: format!("smtp://127.0.0.1:{plain}"),
            starttls_url: format!("smtp://127.0.0.1:{starttls}"),
            smtps_url: format!("smtps://127.0.0.1:{smtps}"),
            authority_pem,
            _ports: ports,
            folder,
        })
    }

    /// Mails with their headers, in order of arrival.
    pub fn mails(&self) -> Vec<String> {
        (0..).map_while(|number| fs::read_to_string(self.folder.path().join(format!("{number}.eml"))).ok()).collect()
    }
}
