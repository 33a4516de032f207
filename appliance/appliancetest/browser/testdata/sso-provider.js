// An OpenID Connect provider: oidc-provider, with a sign-in form that takes any name.
const { generateKeyPairSync, randomUUID } = require('node:crypto');
const { once } = require('node:events');
const http = require('node:http');
const { pathToFileURL } = require('node:url');
const { ask } = require('./harness');

// A scene may change these while the provider runs.
const users = {
  ada: { groups: ['admins'] },
  unverified: { email_verified: false },
  eve: { email_verified: undefined, groups: { contractors: { 1: 'example.org' } } },
};

const claimsOf = (name) => ({ sub: name, name, email: `${name}@example.org`, email_verified: true, groups: ['staff'], ...users[name] });

async function interact(provider, request, response) {
  const { params } = await provider.interactionDetails(request, response);
  const accountId = new URL(request.url, provider.issuer).searchParams.get('login');
  if (!accountId) {
    response.setHeader('Content-Type', 'text/html');
    return response.end('<!doctype html><link rel="icon" href="data:,"><main><form><input name="login"></form></main>');
  }
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  return provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
}

// Starts a provider with a new signing key. With wrongAudience, the token endpoint hands out ID tokens for the last client.
async function start(port, clients, { wrongAudience } = {}) {
  const server = http.createServer();
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const issuer = `http://127.0.0.1:${server.address().port}`;
  const { default: Provider } = await import(pathToFileURL(require.resolve('oidc-provider')));
  const key = generateKeyPairSync('rsa', { modulusLength: 2048, privateKeyEncoding: { format: 'jwk' } }).privateKey;
  const provider = new Provider(issuer, {
    clients,
    jwks: { keys: [{ ...key, kid: randomUUID() }] },
    cookies: { keys: [randomUUID()] },
    claims: { email: ['email', 'email_verified'], profile: ['name'], groups: ['groups'] },
    features: { devInteractions: { enabled: false } },
    pkce: { required: () => true },
    ttl: { AccessToken: 3600, AuthorizationCode: 600, Grant: 3600, IdToken: 3600, Interaction: 3600, Session: 3600 },
    findAccount: (_, accountId) => ({ accountId, claims: () => claimsOf(accountId) }),
  });
  provider.use(async (ctx, next) => {
    await next();
    if (!wrongAudience || !ctx.body?.id_token) return;
    const { accountId, nonce } = ctx.oidc.entities.AuthorizationCode;
    const token = new provider.IdToken({}, { ctx, client: await provider.Client.find(clients.at(-1).client_id) });
    token.set('sub', accountId);
    token.set('nonce', nonce);
    ctx.body.id_token = await token.issue({ use: 'idtoken' });
  });
  const serve = provider.callback();
  server.on('request', (request, response) => (request.url.startsWith('/interaction/')
    ? interact(provider, request, response) : serve(request, response)));
  return { issuer, stop: () => new Promise((resolve) => server.close(resolve).closeAllConnections()) };
}

// Keeps a provider running while the Go test checks it.
async function lend(_, client) {
  const { issuer, stop } = await start(0, [client]);
  await ask('check', issuer);
  await stop();
}

module.exports = { start, lend, users };
