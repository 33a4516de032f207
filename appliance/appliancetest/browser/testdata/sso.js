// Single sign-on. The console is on localhost and the provider on 127.0.0.1: two sites, so SameSite applies as it does for users.
const assert = require('node:assert/strict');
const { ask, click, openTab, see, submit } = require('./harness');
const { start, users } = require('./sso-provider');

async function authenticate(page, name) {
  await page.locator('[name=login]').fill(name);
  await page.locator('[name=login]').press('Enter');
}

async function signInAgain(page, base) {
  await page.goto(`${base}/keys`);
  await page.locator('a[href*="/keys/new"]').first().click();
  await click(page, 'Sign in again with Acme');
  await authenticate(page, 'ada'); // although the provider still has her session
  await page.waitForURL(`${base}/keys/new*`);
  await submit(page, { name: 'laptop' });
  await see(page, 'is ready');
}

async function linkAccount(page, password) {
  await submit(page, { email: 'ben@example.org', password });
  await page.locator('a[href$="/link/oidc"]').waitFor();
  await page.waitForLoadState();
  await page.locator('a[href$="/link/oidc"]').click();
  await submit(page, { current_password: password });
  await click(page, 'Sign in with Acme');
  await authenticate(page, 'ben');
  await see(page, 'Your account is linked');
}

async function joinAndLeave(signIn) {
  const suspension = async () => (await ask('call', 'GET', '/people')).find((user) => user.name === 'eve').suspension;
  await signIn('eve', 'until an admin verifies eve@example.org');
  await ask('cli', 'users', 'verify', 'eve', 'eve@example.org');
  users.eve.groups = ['/contractors'];
  await signIn('eve', '/contractors');
  assert.equal(await suspension(), 'not_allowed');
  users.eve.groups = ['contractors'];
  await signIn('eve', 'You are signed in as eve (eve@example.org)');
  assert.equal(await suspension(), undefined);
}

async function throughProxy(page) {
  await authenticate(page, 'dee');
  await see(page, 'You are signed in as dee@example.org');
  await see(page, 'viewer in all projects');
  await page.context().clearCookies({ name: /^_/ }); // the proxy's and the provider's; the console's stays
  await page.reload();
  await authenticate(page, 'eli');
  await see(page, 'You are signed in as eli@example.org');
  assert.ok(!(await ask('call', 'GET', '/sessions')).some((session) => session.email === 'dee@example.org'));
}

module.exports = async (browser, { base, issuer, proxy, secret, password }) => {
  const clients = [
    { client_id: 'signalbox', client_secret: secret, redirect_uris: [`${base}/in/sso/callback`] },
    { client_id: 'proxy', client_secret: secret, redirect_uris: [`${proxy}/oauth2/callback`] },
  ];
  const page = await openTab(browser, base, { failures: /401|403|503/, otherHost: new URL(issuer).hostname });
  const startProvider = async (options) => (await start(new URL(issuer).port, clients, options)).stop;
  const arrive = async (at = base) => {
    await page.context().clearCookies();
    await page.goto(`${at}/account`);
  };
  const signIn = async (name, outcome) => {
    await arrive();
    await click(page, 'Sign in with Acme');
    if (name) await authenticate(page, name);
    await see(page, outcome);
  };

  await signIn(null, 'The discovery request to the provider failed');
  let stop = await startProvider();
  await signIn('ada', 'admin in all projects');
  await signInAgain(page, base);
  await signIn('unverified', 'no verified email address');
  await joinAndLeave(signIn);
  await arrive();
  await linkAccount(page, password);

  await stop();
  stop = await startProvider({ wrongAudience: true });
  await signIn('ada', 'has the wrong audience');
  await stop();
  stop = await startProvider(); // the key has rotated
  await signIn('ben', 'You are signed in as Ben');
  await ask('cli', 'users', 'unlink', 'ben@example.org');
  await signIn('ben', 'is not linked');
  await ask('cli', 'users', 'link', 'ben@example.org');
  await signIn('ben', 'You are signed in as Ben');

  await ask('proxy');
  await page.setExtraHTTPHeaders({ 'X-Forwarded-User': 'ada', 'X-Forwarded-Groups': 'admins' }); // the proxy must replace them
  await arrive(proxy + new URL(base).pathname);
  await throughProxy(page);
  await arrive(); // nginx has the proxy's address, but not its secret
  await see(page, 'its secret is missing or wrong');
  await stop();
};
