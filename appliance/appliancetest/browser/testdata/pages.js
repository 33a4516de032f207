// What must hold on every page.
const assert = require('node:assert/strict');
const { examine, findings } = require('./axe');
const { ask, click, fault, openTab, see, submit, visit } = require('./harness');

// In the page. A locator would cost more than loading the page.
const becomesLive = () => new Promise((resolve) => {
  const live = document.querySelector('#live'), check = () => (!live || live.dataset.state === 'live') && resolve(true);
  check();
  if (live) new MutationObserver(check).observe(live, { attributes: true });
  setTimeout(resolve, 300e3, false);
});

exports.look = async (browser, { base, cookies, paths, axe, all }) => {
  const page = await openTab(browser, base, { cookies });
  for (const path of paths) {
    assert.equal((await page.goto(base + path)).status(), 200, path);
    assert.ok(await page.evaluate(becomesLive), `${path} does not become live`);
    // The frame is the same on every page.
    await examine(page, { axe, all, checked: path !== paths[0] && '.top > :not(.skip), #side > :not([aria-current]), dialog' });
  }
};

// What lies over a page.
exports.overlays = async (browser, { base, all }) => {
  const page = await visit(browser, base, 'admin', '/p/default/failures');
  await page.keyboard.press('Control+k');
  await page.keyboard.type('billing');
  await see(page.locator('#palette-hits'), 'billing.charge');
  await examine(page, { all });
  await page.keyboard.press('Escape');
  await page.locator('.menu.end summary').click();
  await examine(page, { all, checked: 'main > *, #side' });
  await click(page, 'Shortcuts and time zone');
  await see(page, 'Use keyboard shortcuts');
  await examine(page, { all });

  // So much is left out to save time that the check has to prove itself.
  await page.goto(base + '/sessions');
  await page.evaluate(() => {
    document.querySelector('main').append(document.createElement('input'));
    document.querySelector('h1').style.color = 'light-dark(#eee, #222)';
    document.body.style.minWidth = '400px';
  });
  const found = (await findings(page, { checked: '#side, .top' })).join('\n');
  for (const planted of [/: label/, /light: color-contrast/, /dark: color-contrast/, /390 px.*sideways/]) assert.match(found, planted);
};

exports.readWithoutScripts = async (browser, { base, cookies, paths }) => {
  const page = await openTab(browser, base, { cookies, javaScriptEnabled: false });
  for (const path of paths) {
    await page.goto(base + path);
    const wrong = await page.evaluate(() => {
      const shown = (selector) => [...document.querySelectorAll(selector)].filter((e) => e.checkVisibility());
      const dead = shown('button').filter((b) => !b.popoverTargetElement && (b.type === 'button' || !b.form));
      return [
        ...shown('main h1').length === 1 ? [] : ['there is no title'],
        ...dead.map((b) => `${b.outerHTML} does nothing`),
        ...shown('time').filter((t) => !t.textContent).map((t) => `${t.outerHTML} is empty`),
      ];
    });
    if (wrong.length) fault(`${path} without scripts: ${wrong[0]}`);
  }
};

// One form of each kind: filters, buttons that act at once, ticked rows, a dialog as a page, an editor with a preview.
exports.formsWithoutScripts = async (browser, { base }) => {
  await ask('report', 'plain.job', 'failure', 'plain-1', 'plain-2');
  const page = await openTab(browser, base, { javaScriptEnabled: false, failures: /status of 422/ });
  await page.goto(base + '/in');
  await click(page, 'Paste a link');
  await submit(page, { code: await ask('link') });
  await click(page.locator('#side'), 'Failures');
  await click(page, 'plain.job');
  await click(page, 'Resolve');
  await click(page, 'Undo');
  await see(page.locator('h1'), 'open');

  await page.goto(base + '/p/default/tasks');
  await page.locator('#filters [name=state]').selectOption('failure');
  await page.locator('#filters [name=name]').fill('plain.job');
  await click(page.locator('#filters'), 'Filter');
  await page.waitForURL(/name=plain.job/);
  await page.locator('[name=task]').first().check();
  await click(page, 'Retry selected');
  await click(page, 'Retry 1 task');
  await page.waitForURL(/bulk-retries\/[0-9a-f-]{36}$/);

  await page.goto(base + '/p/default/schedules/new');
  for (const [name, value] of Object.entries({ name: 'plain', task_name: 'plain.job', engine: 'celery', expression: '61 2 * * *' })) {
    await page.locator(`main [name=${name}]`).fill(value);
  }
  await page.locator('main .primary').click();
  await page.locator('[name=expression][aria-invalid]').fill('30 2 * * *');
  await page.locator('main .primary').click();
  await see(page, 'Saved plain');

  await page.setViewportSize({ width: 390, height: 844 });
  await page.getByLabel('Menu').click();
  await click(page.locator('#side'), 'Overview');
  await page.waitForURL(base + '/');
  await page.locator('.menu.end summary').click();
  await click(page, 'Sign out');
  await page.waitForURL(base + '/in');
};
