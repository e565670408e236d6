// A certified OpenID provider (oidc-provider) on HTTPS. Any name logs in with any password; the groups follow from the name.
//
// PROVIDER: its package; PORT; CERT, KEY; CLIENT: JSON of the client's registration.
// With LIKE_AD_FS, the ID token has all claims and UserInfo refuses every request.
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';

const { Provider } = await import(process.env.PROVIDER);
const issuer = `https://localhost:${process.env.PORT}`;
const groups = { olga: ['ft-ops', 'all'], ann: ['ft-partners'], "o'brien": ['ft-partners'], eve: ['visitors'] };
const isLikeAdFs = Boolean(process.env.LIKE_AD_FS);
const client = JSON.parse(process.env.CLIENT);
const provider = new Provider(issuer, {
  clients: [client],
  // By default, a client with a secret may omit PKCE, so the tests would not notice if Flotilla did.
  pkce: { required: () => true },
  conformIdTokenClaims: !isLikeAdFs,
  claims: { openid: ['sub'], profile: ['preferred_username', 'groups'], email: ['email'] },
  features: { devInteractions: { enabled: true }, backchannelLogout: { enabled: true }, rpInitiatedLogout: { enabled: true } },
  // The provider's own dispatcher refuses loopback addresses, where the test's node receives the logout.
  // A busy test machine may also need more than the usual 2.5 s.
  fetch: (url, options) =>
    String(url) === client.backchannel_logout_uri
      ? fetch(url, { ...options, dispatcher: undefined, signal: AbortSignal.timeout(30000) })
      : fetch(url, options),
  findAccount: async (_context, id) => ({
    accountId: id,
    claims: async () => ({ sub: id, preferred_username: id, groups: groups[id] ?? [], email: `${id}@example.org` }),
  }),
});
const files = { cert: readFileSync(process.env.CERT), key: readFileSync(process.env.KEY) };
const answer = provider.callback();
createServer(files, (request, response) =>
  isLikeAdFs && request.url === '/me' ? response.writeHead(401).end() : answer(request, response),
).listen(Number(process.env.PORT), '127.0.0.1');
