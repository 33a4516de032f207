// A task fails, the room hears of it, an agent proposes a retry, and a user approves it.
const assert = require('node:assert/strict');
const { examine } = require('./axe');
const { ask, click, liveState, openTab, see } = require('./harness');

module.exports = async (browser, { link, pictures }) => {
  const page = await openTab(browser, link.url);
  await page.goto(link.url);
  await page.getByLabel('Your name').fill('Ada');
  await page.locator('main [name=email]').fill('ada@example.com');
  await page.locator('main [name=password]').fill('long enough');
  await page.locator('main [name=password]').press('Enter');
  await page.waitForURL((url) => !url.pathname.endsWith('/account/new'));
  await ask('set up');
  await page.goto(new URL('/console/p/default/tasks', link.url).href);
  await click(page, 'Connect a worker');
  await page.locator('#dialog [name=current_password]').fill('long enough');
  await click(page, 'Create agent');
  const example = await page.locator('#example pre').textContent();
  await page.goto(new URL('/console/rooms/ops', link.url).href);
  await liveState(page, 'live');
  await see(page.locator('h1'), 'private');
  await see(page.locator('#room-people'), 'Ada');

  await ask('paste', example);
  await see(page.locator('#messages'), 'I proposed a retry');
  await see(page.locator('#messages'), 'the payment gateway did not answer');
  await click(page.locator('#messages'), 'needs approval');
  const card = page.locator('.proposal');
  await see(card, 'shop.charge');
  assert.equal(await ask('payments'), 0);
  await examine(page, { axe: true });

  // This tab shows the failure's thread, and is never reloaded.
  const onlooker = await page.context().newPage();
  await onlooker.goto(page.url());
  await see(onlooker.locator('.proposal'), 'pending');
  if (pictures) await onlooker.screenshot({ path: `${pictures}/proposal-pending.png` });

  await page.bringToFront();
  await click(card, 'Approve');
  await see(card, 'Approved by Ada. The task succeeded.');
  if (pictures) await page.screenshot({ path: `${pictures}/proposal-phone.png` });
  await onlooker.bringToFront();
  await see(onlooker.locator('.proposal'), 'Approved by Ada. The task succeeded.');
};
