// Getting in, and being put out.
const assert = require('node:assert/strict');
const { ask, click, liveState, openTab, see, submit, visit } = require('./harness');

exports.firstRun = async (browser, { base, whole }) => {
  const home = new URL(base.replace(/console$/, ''));
  const page = await openTab(browser, base, { failures: /status of (401|410|429)/ });
  await page.goto(home.href);
  await see(page, 'Welcome to Signalbox');
  const link = await ask('link');
  await page.goto(link);
  await see(page, 'Create your admin account');
  const email = 'first@shop.example', password = 'a first long password';
  await submit(page, { name: 'Fay First', email, password });
  await liveState(page, 'live');
  assert.equal(page.url(), base + '/');
  const sessionCookies = async () => (await page.context().cookies()).filter(({ name }) => name !== 'signalbox_zone');
  const cookies = (await sessionCookies()).map(({ path, secure, httpOnly, sameSite }) => ({ path, secure, httpOnly, sameSite }));
  assert.deepEqual(cookies, [{ path: home.pathname, secure: home.protocol === 'https:', httpOnly: true, sameSite: 'Lax' }]);

  const signOut = async () => {
    await click(page, 'Fay First');
    await click(page, 'Sign out');
    await page.waitForURL(base + '/in');
    assert.deepEqual(await sessionCookies(), []);
  };
  await signOut();
  await page.goto(link);
  await see(page, 'Ask the sender for a new link');
  const wanted = base + '/p/default/tasks?state=failure';
  await page.goto(wanted);
  await submit(page, { email, password });
  await page.waitForURL(wanted);
  if (!whole) return;

  await signOut();
  const signIn = async (password) => {
    const [answer] = await Promise.all([submit(page, { email, password }), page.waitForEvent('load')]);
    return answer.status();
  };
  for (let i = 0; i < 10; i++) assert.equal(await signIn('a guess'), 401);
  await see(page, 'Wrong');
  assert.equal(await signIn(password), 429);
  await see(page, 'Too many');
};

// openRetry has a task fail, and opens the dialog that would retry it.
async function openRetry(page, base, name) {
  await ask('report', name, 'failure', name);
  await page.goto(`${base}/p/default/tasks?name=${name}`);
  await liveState(page, 'live');
  await click(page, 'Retry all that match');
  await see(page, 'Retry 1 task?');
}

// A page whose session has ended asks to sign in at once, and again at the next action.
async function retrySignedOut(page) {
  const asked = () => see(page.locator('#sign-in'), 'Your session has ended');
  await see(page, 'You are signed out');
  await asked();
  await page.locator('#sign-in .close').click();
  await click(page.locator('#dialog'), 'Retry 1 task');
  await asked();
}

const bulkRetries = async () => (await ask('call', 'GET', '/projects/default/bulk-retry-requests')).items.length;

exports.keyRevoked = async (browser, { base }) => {
  const makeKey = (name) => ask('call', 'POST', '/api-keys', JSON.stringify({ name, role: 'operator' }));
  const key = await makeKey('revoked'), before = await bulkRetries();
  const page = await openTab(browser, base, { failures: /status of 401/ });
  await page.goto(base + '/in/key');
  await submit(page, { key: key.token });
  await page.waitForURL(base + '/');
  await openRetry(page, base, 'revoked.job');
  await page.locator('[name=recorded_arguments]').check();
  await ask('call', 'DELETE', `/api-keys/${key.id}`);
  await retrySignedOut(page);
  assert.equal(await bulkRetries(), before);

  // Signing in on top brings the page back, with the form as it was left.
  await click(page.locator('#sign-in'), 'Use an API key');
  await submit(page, { key: (await makeKey('second')).token });
  await liveState(page, 'live');
  assert.equal(await page.locator('[name=recorded_arguments]').isChecked(), true);
  await click(page.locator('#dialog'), 'Retry 1 task');
  await page.waitForURL(/bulk-retries\/[0-9a-f-]{36}$/);
};

exports.rightsTakenAway = async (browser, { base }) => {
  const page = await visit(browser, base, 'mia', null, { failures: /status of 40[134]/ });
  const before = await bulkRetries();
  const mia = (await ask('call', 'GET', '/people')).find((p) => p.email.startsWith('mia@'));
  const grant = (role) => ask('call', 'POST', '/projects/default/memberships', JSON.stringify({ person: mia.id, role }));

  await openRetry(page, base, 'demoted.job');
  await grant('viewer');
  await page.getByText('Retry all that match').waitFor({ state: 'detached' });
  await click(page.locator('#dialog'), 'Retry 1 task');
  await see(page.locator('#dialog'), 'Your role does not allow this');
  await page.keyboard.press('Escape');

  await ask('call', 'DELETE', `/projects/default/memberships/${mia.id}`);
  await see(page, 'This page is no longer live');
  await click(page, 'Reload');
  await see(page, 'Go back');
  assert.equal(await page.locator('#task-rows').count(), 0);

  await grant('operator');
  await openRetry(page, base, 'disabled.job');
  await ask('call', 'POST', `/people/${mia.id}/disable`);
  await retrySignedOut(page);
  assert.equal(await bulkRetries(), before);
};

// The other origin differs only in its port, so the browser sends the cookie along.
exports.otherOrigin = async (browser, { base, elsewhere }) => {
  const page = await visit(browser, base, 'admin', null, { failures: /status of 403/ });
  await page.goto(elsewhere);
  const answer = await submit(page, { anything: 'at all' });
  assert.equal(answer.status(), 403);
  assert.ok((await answer.request().allHeaders()).cookie);
  await see(page, `Origin is "${elsewhere}"`);
  await page.goto(base + '/');
  await liveState(page, 'live');
};
