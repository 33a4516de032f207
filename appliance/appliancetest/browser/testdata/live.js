// Open pages, while things happen.
const assert = require('node:assert/strict');
const { ask, click, liveState, see, visit } = require('./harness');

const tasksNamed = (name) => `/p/default/tasks?name=${name}`;
const row = (page, id) => page.locator(`#task-rows tr:has(a[href$="/${id}"])`);
const isStream = (url) => new URL(url).pathname.endsWith('/live');

// outage opens a list of one running task. Its function `kill` kills the server, and lets the page find it again only after
// `meanwhile`, so that all of that is missed.
async function outage(browser, base, name) {
  await ask('report', name, 'started', `${name}-1`);
  const page = await visit(browser, base, 'viewer', null, { failures: /net::ERR_|status of 502|network error|Failed to fetch/ });
  await page.clock.install();
  await page.goto(base + tasksNamed(name));
  await liveState(page, 'live');
  await page.evaluate(() => window.neverReloaded = true);
  const kill = async (meanwhile) => {
    let down = true;
    await page.route(isStream, (route) => down ? route.abort() : route.continue());
    await Promise.all([page.waitForRequest((r) => isStream(r.url())), ask('kill')]);
    await page.clock.fastForward(20e3);
    assert.match(await page.locator('#banner:not([hidden])').textContent(), /Not live since \d\d:\d\d:\d\d, trying again/);
    await meanwhile();
    down = false;
    await page.clock.fastForward(6e3);
    await liveState(page, 'live');
    assert.equal(await page.locator('#banner').isVisible(), false);
    assert.ok(await page.evaluate(() => window.neverReloaded));
  };
  return { page, kill };
}

exports.killed = async (browser, { base }) => {
  const { page, kill } = await outage(browser, base, 'killed');
  await kill(async () => {
    await ask('start');
    await ask('report', 'killed', 'success', 'killed-1', 'killed-2');
  });
  await see(row(page, 'killed-1'), 'success');
  await see(page, '1 newer');
};

exports.restored = async (browser, { base }) => {
  const { page, kill } = await outage(browser, base, 'restored');
  await ask('backup');
  await ask('report', 'restored', 'success', 'restored-1', 'restored-lost');
  await see(row(page, 'restored-1'), 'success');
  await see(page, '1 newer');
  await kill(async () => {
    await ask('restore');
    await ask('start');
  });
  await see(row(page, 'restored-1'), 'started');
  assert.equal(await page.locator('#newer a').count(), 0);
  await ask('report', 'restored', 'failure', 'restored-1', 'restored-2', 'restored-3');
  await see(row(page, 'restored-1'), 'failure');
  await see(page, '2 newer');
};

// A server that hangs, or a network that has gone, closes no connection. Only the silence tells.
exports.silent = async (browser, { base }) => {
  const { page } = await outage(browser, base, 'silent');
  await ask('freeze');
  try {
    await page.clock.fastForward(20e3);
    await see(page, 'Not live since');
  } finally {
    await ask('thaw');
  }
  await liveState(page, 'live');
};

exports.sevenTabs = async (browser, { base }) => {
  await ask('report', 'tabs', 'started', 'tabs-1');
  const tabs = [await visit(browser, base, 'auditor')];
  while (tabs.length < 7) tabs.push(await tabs[0].context().newPage());
  for (const tab of tabs) {
    await tab.goto(base + tasksNamed('tabs'));
    await liveState(tab, 'live');
  }
  for (const tab of tabs.slice(0, 3)) await see(tab, 'Live in a newer tab');
  await ask('report', 'tabs', 'success', 'tabs-1');
  for (const tab of tabs.slice(3)) await see(row(tab, 'tabs-1'), 'success');
  await see(row(tabs[0], 'tabs-1'), 'started');
  await tabs[0].locator('#live').click();
  await see(row(tabs[0], 'tabs-1'), 'success');
  await see(tabs[3], 'Live in a newer tab');
};

exports.updatesDisturbNothing = async (browser, { base }) => {
  await ask('report', 'calm', 'started', 'calm-1', 'calm-2', 'calm-3');
  await ask('report', 'calm', 'failure', 'calm-4');
  const page = await visit(browser, base, 'operator', tasksNamed('calm'));
  await liveState(page, 'live');
  const focused = () => page.evaluate(() => document.activeElement.href ?? document.activeElement.name);
  await row(page, 'calm-4').getByRole('checkbox').check();
  await row(page, 'calm-1').getByRole('link').focus();
  await ask('report', 'calm', 'success', 'calm-1');
  await see(row(page, 'calm-1'), 'success');
  assert.match(await focused(), /calm-1$/);
  assert.ok(await row(page, 'calm-4').getByRole('checkbox').isChecked());

  await click(page, 'Save view');
  await page.locator('#dialog [name=name]').fill('half a na');
  await ask('report', 'calm', 'success', 'calm-2');
  await see(row(page, 'calm-2'), 'success');
  await page.keyboard.type('me');
  assert.equal(await page.locator('#dialog[open] [name=name]').inputValue(), 'half a name');

  // A row that no longer matches stays while it has the focus.
  await ask('report', 'calm', 'started', 'calm-5');
  await page.goto(base + tasksNamed('calm') + '&state=started');
  await row(page, 'calm-3').getByRole('link').focus();
  await ask('report', 'calm', 'success', 'calm-3');
  await row(page, 'calm-3').and(page.locator('.gone')).waitFor();
  assert.match(await focused(), /calm-3$/);
};

exports.backAndForward = async (browser, { base }) => {
  await ask('report', 'place', 'success', ...Array.from({ length: 40 }, (_, i) => `place-${i}`));
  const page = await visit(browser, base, 'viewer', tasksNamed('place'));
  const state = page.locator('#filters [name=state]'), filtered = base + '/p/default/tasks?state=success&name=place';
  await state.selectOption('success');
  await page.waitForURL(filtered);
  const link = page.locator('#task-rows a.name').nth(30);
  await link.scrollIntoViewIfNeeded();
  const place = await link.evaluate((a) => ({ href: a.href, top: a.getBoundingClientRect().top, scrolled: scrollY }));
  assert.ok(place.scrolled > 0);
  await link.click();
  await page.waitForURL(place.href);
  await ask('report', 'place', 'success', 'place-new');

  await page.goBack();
  await page.waitForURL(filtered);
  await see(page, '1 newer');
  await page.waitForFunction(({ href, top }) => document.activeElement.href === href &&
    Math.abs(document.activeElement.getBoundingClientRect().top - top) < 2, place);
  assert.equal(await state.inputValue(), 'success');

  const shows = (value) => page.waitForFunction((value) => document.readyState === 'complete' &&
    document.querySelector('#filters [name=state]').value === value, value);
  await page.goBack();
  await shows('');
  await page.goForward();
  await shows('success');
  await page.goForward();
  await page.waitForURL(place.href);
};
