// Ada sets up at her desk. From then on she has only her phone, and opens only the links that reach her in Matrix.
const assert = require('node:assert/strict');
const { ask, click, openTab, see, submit } = require('./harness');

const account = { email: 'ada@example.com', password: 'long enough' };

// setUp returns the console's example of a worker.
async function setUp(browser, url) {
  const desk = await openTab(browser, url);
  await desk.goto(url);
  await desk.getByLabel('Your name').fill('Ada');
  await submit(desk, account);
  await desk.waitForURL(({ pathname }) => !pathname.endsWith('/account/new'));
  await ask('set up');
  await desk.goto(new URL('/console/p/default/tasks', url).href);
  await click(desk, 'Connect a worker');
  await desk.locator('#dialog [name=current_password]').fill(account.password);
  await click(desk, 'Create agent');
  const example = await desk.locator('#example pre').textContent();
  await desk.context().close();
  return example;
}

module.exports = async (browser, { link, pictures }) => {
  await ask('paste', await setUp(browser, link.url));
  const phone = await openTab(browser, link.url, { viewport: { width: 390, height: 760 }, isMobile: true, hasTouch: true });

  const advice = await ask('hear of the failure');
  await phone.goto(advice.match(/http:\S+\/console\/bridges/)[0]);
  await submit(phone, account);
  await click(phone, 'Link my account');
  await see(phone, 'Get a code');
  const password = phone.locator('[name=current_password]:visible');
  if (await password.count()) await password.fill(account.password);
  await click(phone, 'Get a code');
  await ask('send', await phone.locator('pre', { hasText: '!link' }).textContent());
  await click(phone, 'I have sent it');
  await see(phone, '@ada:chat.test');
  if (pictures) await phone.screenshot({ path: `${pictures}/matrix-link.png` });
  await click(phone, 'Yes, link it');
  await see(phone, 'You are linked to');
  await phone.goto('about:blank');

  const proposal = await ask('ask the agent');
  await phone.goto(proposal.match(/http:[^\s)]+\/console\/rooms\/[^\s)]+/)[0]);
  const card = phone.locator('.proposal');
  await see(card, 'shop.charge');
  assert.equal(await ask('payments'), 0);
  if (pictures) await phone.screenshot({ path: `${pictures}/matrix-proposal.png` });
  const log = await phone.locator('#thread-chat .log').boundingBox();
  const buttons = await card.getByText('Approve', { exact: true }).boundingBox();
  assert.ok(buttons.y >= log.y && buttons.y + buttons.height <= log.y + log.height, 'Approve is off screen');
  assert.ok(await phone.locator('#thread-to-newest').isHidden(), 'Newest covers the card');
  await click(card, 'Approve');
  await see(card, 'Approved by Ada');
};
