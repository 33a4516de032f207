// Searching a history that takes three requests to scan.
const assert = require('node:assert/strict');
const { click, liveState, openTab, see } = require('./harness');

exports.inSteps = async (browser, { base, cookies }) => {
  const page = await openTab(browser, base, { cookies, failures: /503/ });
  const rows = page.locator('main #task-rows > tr');
  const ended = () => page.locator('main #scan').waitFor({ state: 'hidden' });
  const search = async (text) => {
    await page.fill('main [name=q]', text);
    await page.keyboard.press('Enter');
  };
  await page.goto(`${base}/p/default/tasks`);
  await liveState(page, 'live');
  const held = new Promise((resolve) => page.route(/scan=rows/, resolve, { times: 1 }));
  await search('rar'); // part of a name, which no index finds
  const step = await held;
  await liveState(page, 'paused');
  await see(page, 'All 1+');
  await click(page, 'Stop');
  await step.continue();
  await see(page, 'Stopped.');
  assert.equal(await rows.count(), 1);

  await page.route(/scan=rows/, (route) => route.fulfill({ status: 503 }), { times: 1 });
  await click(page, 'Continue');
  await see(page, 'The last request failed');
  await click(page, 'Continue');
  await ended();
  assert.equal(await rows.count(), 4);
  assert.equal(await page.getByText('The latest').count(), 0);
  await see(page, /^All 4$/);

  await search('00000002-0000');
  await rows.filter({ hasText: 'app.task2' }).waitFor();
  assert.equal(await rows.count(), 1);
  await search('nothing');
  await see(page, 'No tasks match');
  await search('');
  await liveState(page, 'live');
};

exports.rankInSteps = async (browser, { base, cookies }) => {
  const page = await openTab(browser, base, { cookies });
  const rows = page.locator('main #task-rows > tr');
  const ranking = page.waitForRequest(/scan=rows/);
  await page.goto(`${base}/p/default/tasks?sort=slowest&search=rare&time=activity`);
  await ranking;
  await see(page, /^All 5$/);
  const times = (await rows.locator('td:nth-last-child(2)').allTextContents()).map((text) => parseInt(text));
  assert.equal(times.length, 5);
  assert.equal(times[0], 950); // the oldest task, which only the last step reaches
  assert.deepEqual(times, times.toSorted((a, b) => b - a));
};

exports.pickADay = async (browser, { base, cookies }) => {
  const page = await openTab(browser, base, { cookies, timezoneId: 'Europe/Berlin' });
  const query = () => Object.fromEntries(new URL(page.url()).searchParams);
  const pick = async (path, day) => {
    await page.goto(`${base}/p/default/${path}`);
    await page.getByLabel('First day').fill(day);
    await click(page, 'Apply');
    await page.waitForURL(/until=2/);
    assert.equal(await page.getByLabel('Last day').inputValue(), day);
  };
  await pick('tasks', '2026-03-29'); // which has 23 hours
  assert.deepEqual(query(), { since: '2026-03-28T23:00:00Z', until: '2026-03-29T22:00:00Z', time: 'activity' });

  const day = new Date(Date.now() - 2 * 3600e3).toLocaleDateString('sv', { timeZone: 'Europe/Berlin' });
  for (const path of ['tasks', 'failures', 'trends']) {
    await pick(path, day);
    await see(page, /00:00:00/);
    assert.equal(await page.locator('main td [data-ago]').count(), 0);
    await page.selectOption('main [name=since]', '7d');
    await page.waitForURL(/since=7d/);
    assert.ok(!query().until);
    assert.equal(await page.getByLabel('First day').inputValue(), '');
  }
};
