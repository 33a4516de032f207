// The archive, with real daemons.
const assert = require('node:assert/strict');
const { examine } = require('./axe');
const { ask, choose, click, liveState, see, visit } = require('./harness');

// These states pass, so no sweep of links sees them.
async function look(page, name, { pictures, all }, axe) {
  if (pictures) await page.screenshot({ path: `${pictures}/archive-${name}.png` });
  await examine(page, { axe, all });
}

const state = (page, text) => page.locator('h1 .badge', { hasText: text }).waitFor().then(() => page.waitForLoadState());

exports.copy = async (browser, given) => {
  const page = await visit(browser, given.base, 'operator', '/copies');
  const main = page.locator('main'), dialog = page.locator('#dialog');
  await click(main, 'holiday');
  await see(main, 'Not safe. Only laptop has a copy.');
  const content = page.url();
  await click(main, 'Copy to another machine');
  await click(dialog, 'More options');
  await dialog.getByLabel('Copy the data').check();
  await dialog.getByRole('button', { name: 'Preview' }).click();

  await state(page, 'needs consent');
  await see(page.locator('#notable'), 'pipe');
  assert.doesNotMatch(await page.locator('#preview-notes').innerText(), /--\w/);
  await look(page, 'consent', given, true);
  await click(main, 'Preview without them');
  await state(page, 'ready');
  await click(page.locator('.tree'), 'beach/');
  assert.match(await page.locator('.tree .leaf', { hasText: '1.jpg' }).innerText(), /2\.0 KiB/);
  await click(main, 'Copy…');
  await see(dialog, '1 file is left out');
  await look(page, 'start', given, false);
  await dialog.getByRole('button', { name: 'Copy', exact: true }).first().click();

  await page.locator('#step-verify progress').waitFor();
  await liveState(page, 'live');
  await page.evaluate(() => { window.stayed = true; });
  await ask('verify');
  await state(page, 'completed');
  await see(page.locator('#step-verify'), '3.0 KiB read back');
  assert.ok(await page.evaluate(() => window.stayed), 'the page was loaded again');

  await page.goto(content);
  await see(main, '2 copies on 2 daemons');
  await see(main, 'its job');
};

exports.heldByKeyboard = async (browser, given) => {
  const page = await visit(browser, given.base, 'operator', '/jobs?state=manual');
  await choose(page, 'Skip to content');
  await choose(page, 'video-masters');
  await see(page, 'Last event');
  await choose(page, 'Skip to content');
  await choose(page, 'Abandon…');
  await page.locator('#dialog [name=reason]:focus').waitFor();
  await page.keyboard.type('the disk is lost');
  await page.keyboard.press('Tab');
  await page.keyboard.type('video-masters');
  await look(page, 'abandon', given, false);
  await page.keyboard.press('Enter');
  await state(page, 'failed');
  await see(page, 'Start again');
};
