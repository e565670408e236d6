//! aiosmtpd as a mail server. Recipients that begin with `busy` get 451, and those that begin with `nobody` get 550. Mail to `silent` is
//! stored but not acknowledged.
//!
//! The server also acts as an OAuth token provider, and accepts its tokens through XOAUTH2. Tokens for the client `brief` must be renewed
//! immediately, and the client `down` gets 503. The user `modern` cannot log in with a password.

use std::fs;

use anyhow::Result;
use flotilla_free_ports::free_port;
use tempfile::TempDir;

use crate::process::{Daemon, python, write_certificates};

pub const USER: &str = "flotilla";
pub const PASSWORD: &str = "mail-password";
pub const CLIENT_SECRET: &str = "client+secret~1";
pub const REFRESH_TOKEN: &str = "1//refresh";

const SCRIPT: &str = r#"
import asyncio, base64, http.server, itertools, json, os, ssl, sys, threading, urllib.parse
from aiosmtpd.smtp import SMTP, AuthResult
user, password, client_secret, refresh_token, plain, starttls, smtps, https = sys.argv[1:]
numbers, token_numbers = itertools.count(), itertools.count()
def issue(form):
    refreshes = form['grant_type'] == 'refresh_token'
    if form['client_id'] == 'down': return 503, {}
    if form['client_secret'] != client_secret:
        return 401, {'error': 'invalid_client', 'error_description': f"wrong secret {form['client_secret']}\r\nTrace ID: 1"}
    if refreshes and form['refresh_token'] != refresh_token: return 400, {'error': 'invalid_grant'}
    if not refreshes and form['grant_type'] != 'client_credentials': return 400, {'error': 'unsupported_grant_type'}
    if form.get('scope') != (None if refreshes else 'https://outlook.office365.com/.default'): return 400, {'error': 'invalid_scope'}
    token = f'{next(token_numbers)}.token'
    with open(token, 'w') as file: file.write('valid')
    return 200, {'token_type': 'Bearer', 'access_token': token, 'expires_in': '0' if form['client_id'] == 'brief' else 3599}
class Tokens(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        status, answer = issue(dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers['Content-Length'])).decode())))
        body = json.dumps(answer).encode()
        self.send_response(status)
        self.send_header('Content-Length', len(body))
        self.end_headers()
        self.wfile.write(body)
class Handler:
    async def auth_XOAUTH2(self, server, arguments):
        name, bearer, *rest = base64.b64decode(arguments[1]).decode().split('\x01')
        with open(bearer.split('auth=Bearer ')[1]) as file:
            if (name, rest, file.read()) == (f'user={user}', ['', ''], 'valid'): return AuthResult(success=True)
        await server.challenge_auth('{"status":"401"}')
        return AuthResult(success=False, handled=False, message='535 5.7.3 token not accepted')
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
    if data.login == b'modern': return AuthResult(success=False, handled=False, message='535 5.7.139 basic authentication is disabled')
    return AuthResult(success=(data.login.decode(), data.password.decode()) == (user, password), handled=False)
async def listen(port, tls, **options):
    factory = lambda: SMTP(Handler(), hostname='test', authenticator=check, **options)
    return await asyncio.get_running_loop().create_server(factory, '127.0.0.1', int(port), ssl=tls)
async def main():
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain('server.pem', 'server.key')
    provider = http.server.ThreadingHTTPServer(('127.0.0.1', int(https)), Tokens)
    provider.socket = tls.wrap_socket(provider.socket, server_side=True)
    threading.Thread(target=provider.serve_forever, daemon=True).start()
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
    pub token_url: String,
    pub authority_pem: String,
    folder: TempDir,
}

impl SmtpServer {
    pub async fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let ports = [free_port()?, free_port()?, free_port()?, free_port()?];
        let [plain, starttls, smtps, https] = ports.map(|port| port.to_string());
        let authority_pem = write_certificates(folder.path())?;
        let mut command = python();
        command.current_dir(&folder).args(["-c", SCRIPT, USER, PASSWORD, CLIENT_SECRET, REFRESH_TOKEN]);
        command.args([&plain, &starttls, &smtps, &https]);
        Ok(Self {
            _daemon: Daemon::on_port(&mut command, ports[0], &folder.path().join("log")).await?,
            plain_url: format!("smtp://127.0.0.1:{plain}"),
            starttls_url: format!("smtp://127.0.0.1:{starttls}"),
            smtps_url: format!("smtps://127.0.0.1:{smtps}"),
            token_url: format!("https://127.0.0.1:{https}/token"),
            authority_pem,
            folder,
        })
    }

    pub fn tokens_issued(&self) -> usize {
        (0..).take_while(|number| self.folder.path().join(format!("{number}.token")).exists()).count()
    }

    /// Makes the server refuse the tokens that were issued so far.
    pub fn revoke_tokens(&self) -> Result<()> {
        (0..self.tokens_issued())
            .try_for_each(|number| Ok(fs::write(self.folder.path().join(format!("{number}.token")), "")?))
    }

    /// Mails with their headers, in order of arrival.
    pub fn mails(&self) -> Vec<String> {
        (0..).map_while(|number| fs::read_to_string(self.folder.path().join(format!("{number}.eml"))).ok()).collect()
    }
}
