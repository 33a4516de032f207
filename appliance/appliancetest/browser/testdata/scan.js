// Searching a history that takes three requests to scan.
const assert = require('node:assert/strict');
const { click, liveState, openTab, see } = require('./harness');

exports.inSteps = async (browser, { base, cookies }) => {
  const page = await openTab(browser, base, { cookies, failures: /503/ });
  const rows = page.locator('main #task-rows > tr');
  const ended = () => page.locator('main #scan').waitFor({ state: 'hidden' });
  const search = async (text) => {
    await page.fill('main [name=search]', text);
    await page.keyboard.press('Enter');
  };
  await page.goto(`${base}/p/default/tasks`);
  await liveState(page, 'live');
  const held = new Promise((resolve) => page.route(/scan=rows/, resolve, { times: 1 }));
  await search('rare');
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
  await click(page, 'Count all');
  await see(page, /^All 4$/);

  await search('00000002-0000');
  await rows.filter({ hasText: 'app.task2' }).waitFor();
  assert.equal(await rows.count(), 1);
  await search('nothing');
  await see(page, 'No tasks match');
  await search('');
  await liveState(page, 'live');
};
