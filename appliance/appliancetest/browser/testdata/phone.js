// On a phone, the content begins in the upper half of the screen.
const assert = require('node:assert/strict');
const { examine } = require('./axe');
const { click, visit } = require('./harness');

/**
 * @param {import('playwright-core').Browser} browser
 * @param {{base: string}} options
 */
exports.contentFirst = async (browser, { base }) => {
  const page = await visit(browser, base, 'ada', null, { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true });
  for (const [path, content, limit] of [['/', '#outages li', 280], ['/rooms/support', '#chat .log', 170], ['/p/default/tasks', '#task-rows tr', 422]]) {
    await page.goto(base + path);
    const { y } = await page.locator(content).first().boundingBox();
    assert.ok(y < limit, `${path} begins at ${y} px`);
  }

  const state = page.locator('#filters [name=state]'), order = page.locator('#filters [name=sort]');
  assert.ok(await state.isHidden());
  await click(page, 'All filters');
  await state.selectOption('failure');
  await page.waitForURL(/state=failure/);
  assert.ok(await order.isVisible(), 'a change folds the filters');
  await page.reload();
  assert.ok(await state.isVisible() && await order.isHidden(), 'only a filter that is set stays in view');
  await examine(page, { axe: true });
};
