// Starting tasks, now and on a schedule.
const assert = require('node:assert/strict');
const { examine } = require('./axe');
const { click, see, visit } = require('./harness');

/**
 * @param {import('playwright-core').Browser} browser
 * @param {{base: string, all: boolean}} options
 */
exports.runAndSchedule = async (browser, { base, all }) => {
  const page = await visit(browser, base, 'operator', '/p/default/tasks', { timezoneId: 'Asia/Tokyo' });
  await click(page, 'Run task…');
  await page.locator('#dialog [name=name]').fill('by.hand');
  await page.locator('#dialog [name=args]').fill('[1]');
  await examine(page, { all });
  for (const box of await page.locator('#dialog [name=unregistered]').all()) await box.check();
  await page.locator('#dialog .primary').click();
  await page.waitForURL(/tasks\/celery\//);
  await see(page.locator('h1'), 'by.hand');

  await page.goto(`${base}/p/default/schedules/new`);
  assert.equal(await page.locator('[name=timezone]').inputValue(), 'Asia/Tokyo');
};
