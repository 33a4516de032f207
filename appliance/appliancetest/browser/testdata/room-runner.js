// From the first link to an agent that answers, and is stopped, with the lines of the setup guide.
const { examine } = require('./axe');
const { ask, click, liveState, openTab, see } = require('./harness');

module.exports = async (browser, { link, pictures }) => {
  const page = await openTab(browser, link.url);
  const dialog = page.locator('#dialog');
  async function say(text) {
    const box = page.getByRole('textbox', { name: 'Message' });
    await box.fill(text);
    await box.press('Enter');
  }

  await page.goto(link.url);
  await click(page, 'Skip:');
  await click(page, 'Connect an AI agent');
  await click(dialog, 'Register agent');
  await click(dialog, 'Any program');
  const authority = await dialog.locator('pre', { hasText: 'NODE_EXTRA_CA_CERTS' }).first().textContent();
  const [first, own] = await dialog.locator('#for-runner pre').allTextContents();
  await ask('start', `${authority}\n${first}`, own);
  await click(dialog, 'Open the room');
  await page.waitForURL(/\/rooms\//);
  await liveState(page, 'live');

  await say('@assistant hello');
  await see(page.locator('#messages .first-answer'), 'Hello');
  await ask('replace');
  await say('@assistant who are you?');
  await see(page.locator('#messages .first-answer'), 'At your service, with the-model-key');
  await page.locator('#waiting-threads').waitFor({ state: 'detached' }); // an answer that was seen is read
  await page.locator('#messages .unread').first().waitFor({ state: 'detached' });
  await page.reload(); // so that the next run on the page cannot be this one
  await liveState(page, 'live');
  await say('@assistant ponder');
  await see(page, 'assistant is working on this.');
  await examine(page, { axe: true });
  if (pictures) await page.screenshot({ path: `${pictures}/runner.png` });
  await click(page.locator('#messages .order[data-state=running]'), 'Cancel');
  await see(page.locator('#messages .order[data-state=cancelled]'), 'assistant was stopped');
  await page.locator('#open-orders').waitFor({ state: 'detached' });
};
