// From the first link to a failed task of a real worker, its retry, and the charts of it all.
const assert = require('node:assert/strict');
const { ask, openTab } = require('./harness');

module.exports = async (browser, given) => {
  const page = await openTab(browser, given.link.url, { permissions: ['clipboard-read', 'clipboard-write'] });
  const click = (role, name, options) => page.getByRole(role, { name }).first().click(options).then(() => page.waitForLoadState());

  const began = Date.now();
  await page.goto(given.link.url);
  await click('link', 'Skip:');
  await page.locator('main a[href$="/agents/new"]').click();
  await click('button', 'Create agent');
  await page.locator('#example button').click();
  await page.locator('#example [data-copied]').waitFor();
  await ask('paste', await page.evaluate(() => navigator.clipboard.readText()));
  await click('link', 'See why', { timeout: 600e3 });
  await page.getByText('the payment gateway did not answer').first().waitFor();
  console.log(`a failed task after ${Math.round((Date.now() - began) / 1000)} s`);

  const task = await page.context().newPage();
  await task.goto(page.url());
  await click('link', 'Trends');
  await page.getByText('5 tasks finished in the last 24 hours, and 1 failed.').waitFor();
  await task.getByRole('link', { name: 'Retry…' }).click();
  await task.getByRole('button', { name: 'Retry task' }).click();
  await page.bringToFront();
  await page.getByText('6 tasks finished in the last 24 hours, and 1 failed.').waitFor();

  // The charts have followed the update, and follow the colour scheme and the window.
  const plot = page.locator('#plot-finished .u-over');
  const box = await plot.boundingBox();
  const point = (share) => page.mouse.move(box.x + share * (box.width - 1), box.y + 50, { steps: 3 });
  let finished = 0;
  for (const step of [142, 143]) {
    await point(step / 143);
    finished += Number(await plot.locator('.readout b').first().textContent());
  }
  assert.equal(finished, 6);
  const light = await page.locator('#plot-finished canvas').elementHandle();
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.waitForFunction((canvas) => !canvas.isConnected, light);

  await point(0.9);
  await page.mouse.down();
  await point(1);
  await page.mouse.up();
  await page.getByText('6 tasks finished in this period').waitFor();
  await page.getByText('tasks per 1 min').waitFor();
  await plot.waitFor();
  await page.setViewportSize({ width: 390, height: 800 });
  await page.waitForFunction(() => document.querySelector('#plot-finished canvas').clientWidth < 390);
};
