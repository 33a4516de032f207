// Retrying, which is what people come for.
const assert = require('node:assert/strict');
const { examine } = require('./axe');
const { ask, choose, click, liveState, see, visit } = require('./harness');

exports.byKeyboard = async (browser, { base, all }) => {
  await ask('report', 'keyboard.job', 'failure', 'keyboard-1', 'keyboard-2');
  const page = await visit(browser, base, 'operator', '/');
  await choose(page, 'Skip to content');
  await choose(page, 'keyboard.job');
  await page.waitForURL(/failures\//);
  await choose(page, 'Skip to content');
  await choose(page, 'Retry 2 failed tasks');
  await see(page, 'Retry 2 tasks?');
  await page.keyboard.press('Escape');
  await page.locator('#dialog > *').first().waitFor({ state: 'detached' });
  await page.keyboard.press('Enter'); // the focus is back on the button
  await see(page, 'Retry 2 tasks?');
  await examine(page, { all });
  await choose(page, 'Retry 2 tasks');
  await page.waitForURL(/bulk-retries\//);
  await page.locator('#bulk-task-rows .badge', { hasText: 'succeeded' }).nth(1).waitFor();
};

// This also takes a stream, a dialog and a redirect through a proxy.
exports.doubleClick = async (browser, { base, whole }) => {
  const made = async () => (await ask('call', 'GET', '/projects/default/bulk-retry-requests')).items.length;
  for (const javaScriptEnabled of whole ? [true, false] : [true]) {
    const name = `twice.${javaScriptEnabled}`, before = await made();
    const fail = () => ask('report', name, 'failure', ...Array.from({ length: 37 }, (_, i) => `${name}-${i}`));
    const page = await visit(browser, base, 'operator', null, { javaScriptEnabled });
    if (!javaScriptEnabled) await fail();
    await page.goto(`${base}/p/default/tasks?name=${name}`);
    if (javaScriptEnabled) await liveState(page, 'live').then(fail);
    await click(page, 'Retry all that match');
    const [sent] = await Promise.all([page.waitForRequest((r) => r.method() === 'POST'), page.getByRole('button', { name: 'Retry 37 tasks' }).dblclick()]);
    const arrived = () => page.waitForURL(/bulk-retries\/[0-9a-f-]{36}$/);
    // The second click may abort the navigation of the first, which Playwright takes for the end of the wait.
    await arrived().catch((error) => { if (!error.message.includes('ERR_ABORTED')) throw error; }).then(arrived);
    assert.ok(page.url().startsWith(base));
    if (javaScriptEnabled) { // the browser may have swallowed the second click, and the server must not depend on that
      const again = ([url, body]) => fetch(url, { method: 'POST', body: new URLSearchParams(body) }).then((answer) => answer.url);
      assert.equal(await page.evaluate(again, [sent.url(), sent.postData()]), page.url());
    }
    assert.equal(await made(), before + 1);
    await page.context().close();
  }
};
