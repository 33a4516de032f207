// From the first link through the doors of rooms and of the archive, with nothing but the lines that they offer.
const assert = require('node:assert/strict');
const { examine } = require('./axe');
const { ask, click, openTab, see } = require('./harness');

module.exports = async (browser, { link, media, client, pictures }) => {
  const page = await openTab(browser, link.url);
  const dialog = page.locator('#dialog');
  const lines = (within) => page.locator(`${within} pre`).last().textContent();

  // Pages with a secret are answers to forms, so no sweep of links sees them.
  async function look(name) {
    await examine(page, { axe: name === 'rooms' || name === 'archive' });
    for (const width of pictures ? [390, 1280] : []) {
      await page.setViewportSize({ width, height: 1500 });
      await page.screenshot({ path: `${pictures}/door-${name}-${width}.png` });
    }
    await page.setViewportSize({ width: 1280, height: 800 });
  }

  await page.goto(link.url);
  await click(page, 'Skip:');
  await click(page, 'Connect an AI agent');
  await click(dialog, 'Register agent');
  await see(dialog, 'Waiting for assistant');
  await click(dialog, 'Test the connection with curl');
  assert.match(await ask('paste', await lines('#for-curl'), ''), /serverInfo/);
  await see(dialog, 'is connected from curl');
  await click(dialog, 'An MCP host');
  await look('rooms');
  await click(dialog, 'Go to the room');
  await page.waitForURL(/\/rooms\//);

  await click(page.locator('#side'), 'Overview');
  await click(page, 'Connect more');
  await click(page, 'Connect a NAS');
  await look('archive-form');
  await click(dialog, 'Show the command');
  await see(dialog, 'Waiting for nas');
  const join = `${await lines('#join')} --content '${media}'`;
  assert.match(await ask('paste', `${join} --start no`, ''), /ok +control +wss:/);
  await ask('start', `${join} --start foreground`);
  await see(dialog, 'holiday.mkv');
  await look('archive');

  // A second daemon on the same machine, for a torrent client that wants a password.
  await click(dialog, 'Connect another');
  await click(page, 'Show the command');
  await see(page, 'Waiting for nas-2');
  const second = `${await lines('#join')} --transmission ${client.url}`;
  assert.match(await ask('paste', `${second} --start no`, `${client.user}\n${client.password}`), /ok +client password/);
  await ask('start', `${second} --start foreground`);
  await see(page, 'concert.mkv');
  await see(page, 'Go to policies');
  await click(page, 'See its content');
  await page.waitForURL(/\/daemons\//);
  await see(page.locator('main'), 'concert.mkv');

  await page.goto(new URL('../connect', page.url()).href);
  await look('all');
  await click(page, 'Connect a worker');
  await click(dialog, 'Create agent');
  await click(dialog, 'Docker Compose');
  await look('queues');
};
