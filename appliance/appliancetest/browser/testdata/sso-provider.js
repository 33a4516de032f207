// An OpenID Connect provider: oidc-provider, with a sign-in form that takes any name.
const { generateKeyPairSync, randomUUID } = require('node:crypto');
const { once } = require('node:events');
const http = require('node:http');
const { pathToFileURL } = require('node:url');

const claimsOf = (name) => ({
  sub: name, name, email: `${name}@example.org`, email_verified: name !== 'unverified', groups: name === 'ada' ? ['admins'] : ['staff'],
});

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

// Starts a provider with a new signing key, and returns the function that stops it. With wrongAudience, the token endpoint hands
// out ID tokens for the last client.
module.exports = async (issuer, clients, { wrongAudience } = {}) => {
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
  const server = http.createServer((request, response) => (request.url.startsWith('/interaction/')
    ? interact(provider, request, response) : serve(request, response)));
  await once(server.listen(new URL(issuer).port, '127.0.0.1'), 'listening');
  return () => new Promise((resolve) => server.close(resolve).closeAllConnections());
};
