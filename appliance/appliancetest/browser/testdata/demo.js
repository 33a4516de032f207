// A newcomer opens the demo's link and follows its three suggestions.
const assert = require('node:assert/strict');
const { examine } = require('./axe');
const { ask, click, liveState, openTab, see } = require('./harness');

module.exports = async (browser, { link, pictures }) => {
  const page = await openTab(browser, link, { failures: /404/ });
  const banner = page.locator('#demo');
  const main = page.locator('main');
  const check = async (name) => {
    await see(banner, 'This is a demo.');
    for (const width of pictures ? [390, 1280] : []) {
      await page.setViewportSize({ width, height: 850 });
      await page.screenshot({ path: `${pictures}/demo-${name}-${width}.png` });
    }
  };

  await page.goto(link);
  await see(main, 'billing.charge');
  await examine(page, { axe: true });
  await page.emulateMedia({ colorScheme: 'light' });
  await check('overview');

  await click(banner, 'Watch tasks');
  await liveState(page, 'live');
  await see(page.locator('#newer'), /\d/);
  await check('tasks');

  await click(banner, 'Approve a retry');
  const card = page.locator('.proposal');
  await see(card, 'billing.charge');
  await check('room');
  await click(card, 'Approve');
  await see(card, 'The task succeeded.');
  await ask('await the retry');
  await check('approved');

  await click(banner, 'Repair a file');
  await check('copies');
  await click(main, 'product-photos');
  await see(main, 'teapot.jpg');
  await check('corrupt');
  assert.equal(await ask('intact'), false);
  await click(main, 'Preview repair');
  await click(main, 'Repair…');
  await click(page.locator('#dialog'), /^\s*Repair\s*$/);
  await see(main.locator('h1'), 'completed');
  assert.equal(await ask('intact'), true);
  await check('repaired');

  await page.goto(new URL('/console/nowhere', link).href);
  await check('not-found');
  await page.goto(new URL('/console/out', link).href);
  await click(main, 'Sign out');
  await see(main, /--data-dir \S+ console link/);
  await check('signed-out');
};
