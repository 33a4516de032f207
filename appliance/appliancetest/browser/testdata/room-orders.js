// Two people on their phones give orders to a deploy script. Its own log says what has run.
const assert = require('node:assert/strict');
const { examine } = require('./axe');
const { ask, liveState, openTab, see, submit } = require('./harness');

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {import('playwright-core').Locator} Locator */

const phone = { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true };

/**
 * @param {Page} page
 * @param {string} text
 */
const message = (page, text) => page.locator('.messages > li:visible', { has: page.locator('.grow > .said', { hasText: text }) }).first();

/**
 * @param {Page} page
 * @param {string} text
 */
async function say(page, text) {
  await page.locator('.composer textarea:visible').fill(text);
  await page.locator('.composer [aria-label=Send]:visible').tap();
  await message(page, text).waitFor();
}

/**
 * follow taps what leads to another page.
 * @param {Locator} target
 */
async function follow(target) {
  await Promise.all([target.page().waitForEvent('load'), target.tap()]);
  await liveState(target.page(), 'live');
}

/**
 * @param {Locator} within
 * @param {string} label
 */
async function button(within, label) {
  const found = within.locator('.order :is(a, button)', { hasText: label });
  const box = await found.boundingBox();
  assert.ok(box && box.height >= 44 && box.width >= 44, `${label} is too small for a finger`);
  return found;
}

/**
 * useTool taps a message where its tool will appear, which must do nothing but show the tools, and then taps the tool.
 * @param {Locator} item
 * @param {string} label
 */
async function useTool(item, label) {
  const tool = item.locator('.tools a', { hasText: label });
  await item.scrollIntoViewIfNeeded();
  const { x, y } = await tool.evaluate((link) => {
    link.closest('li')?.classList.add('tapped');
    const box = link.getBoundingClientRect();
    link.closest('li')?.classList.remove('tapped');
    return { x: box.right - 4, y: box.bottom - 4 };
  });
  await item.page().touchscreen.tap(x, y);
  await item.and(item.page().locator('.tapped')).waitFor({ timeout: 10e3 });
  await tool.tap();
}

/** @param {string[]} versions that the script has started on so far */
const ran = async (...versions) => assert.deepEqual(await ask('log'), versions);

/**
 * @param {import('playwright-core').Browser} browser
 * @param {{base: string, room: string, pictures: string}} given
 */
module.exports = async (browser, { base, room, pictures }) => {
  const home = `${base}${room}`;
  const [ana, ben] = await Promise.all(['Ana', 'Ben'].map(async (name) => {
    const page = await openTab(browser, base, { ...phone, failures: /status of 401/ });
    page.setDefaultTimeout(60e3);
    await page.goto(home);
    await submit(page, { email: `${name}@example.org`, password: 'seven green lanterns' });
    await liveState(page, 'live');
    return page;
  }));
  const picture = (/** @type {Page} */ page, /** @type {string} */ name) => pictures && page.screenshot({ path: `${pictures}/orders-${name}.png` });

  await say(ana, '@bot deploy 1');
  await see(message(ana, 'deploy 1').locator('.order'), 'uploading 1');
  await say(ben, '@bot deploy 2');
  await see(message(ben, 'deploy 2'), 'place 1');
  await picture(ben, 'queued');

  await ben.locator('#composer [type=file]').setInputFiles({ name: 'notes.txt', mimeType: 'text/plain', buffer: Buffer.from('x') });
  await useTool(message(ben, 'deploy 2'), 'Reply');
  await ben.waitForURL(/thread=/);
  await liveState(ben, 'live');
  for (const reply of ['Moment, die CI ist rot', 'ちょっと待って', '@bot espera, todavía no']) {
    await say(ben, reply);
    await see(message(ben, 'deploy 2').locator('.order'), 'paused');
    await see(message(ana, 'deploy 2').locator('.order'), 'paused');
    await picture(ben, 'paused');
    if (!reply.startsWith('@')) await follow(await button(message(ben, 'deploy 2'), 'Go on'));
  }
  await follow(ben.getByText('Close thread'));
  await see(ben.locator('#attached'), 'notes.txt');
  await ben.getByLabel('Remove notes.txt').tap();

  // The script is free, and still the paused order does not start.
  await ask('finish', '1');
  await see(message(ana, 'deploy 1').locator('.order'), 'has finished');
  await follow(message(ana, 'deploy 1').locator('.replies'));
  for (const reply of ['danke!', '@bot ありがとう', '@bot deploy 1, ¡gracias!']) await say(ana, reply);
  await follow(ana.getByText('Close thread'));
  await say(ana, '@bot deploy 3');
  await see(message(ana, 'deploy 3').locator('.order'), 'uploading 3');
  await ran('1', '3');

  await useTool(message(ben, 'deploy 2'), 'Edit');
  await ben.locator('#dialog textarea').fill('@bot deploy 2.1');
  await follow(ben.locator('#dialog button', { hasText: 'Save' }));
  await follow(await button(message(ben, 'deploy 2.1'), 'Go on'));
  await see(message(ben, 'deploy 2.1'), 'place 1');

  await say(ana, '@bot deploy 4');
  await follow(await button(message(ana, 'deploy 4'), 'Confirm'));
  await see(message(ana, 'deploy 4'), 'place 2');
  await useTool(message(ana, 'deploy 4'), 'Delete');
  await follow(ana.locator('#dialog button', { hasText: 'Delete message' }));
  await see(message(ana, '[deleted]').locator('.order'), 'the message was deleted');

  // An order that is far up is cancelled from the list.
  await ask('chatter');
  await follow(ana.locator('#open-orders'));
  await picture(ana, 'list');
  await follow(await button(ana.locator('#orders > li', { hasText: 'deploy 3' }), 'Cancel'));
  await see(ana.locator('#orders > li', { hasText: 'deploy 2.1' }), 'uploading 2.1');
  await ask('fail', '2.1');
  await see(ana, 'No open orders');
  await ran('1', '3', '2.1');

  await ana.goto(`${home}#1`);
  await see(message(ana, 'deploy 2.1').locator('.order'), 'exit status 3');
  await see(message(ana, 'deploy 3').locator('.order'), 'was stopped by');
  await (await button(message(ana, 'deploy 3'), 'Run again')).tap();
  await follow(ana.locator('#dialog button', { hasText: 'Run again' }));
  await message(ana, 'deploy 3').locator('.order[data-state=running]').waitFor();
  await ask('finish', '3');
  await see(message(ana, 'deploy 3').locator('.order'), 'has finished');
  await ran('1', '3', '2.1', '3');
  await picture(ana, 'ended');
  await examine(ana, { axe: true });
};
