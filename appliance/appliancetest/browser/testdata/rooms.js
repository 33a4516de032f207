// People and an agent talk.
const assert = require('node:assert/strict');
const { examine } = require('./axe');
const { ask, click, launch, liveState, openTab, see, submit, visit } = require('./harness');

const down = /net::ERR_|status of 50\d|network error|Failed to fetch/;
const box = (page) => page.getByRole('textbox', { name: 'Message' });
const said = (page, text) => page.locator('#messages > li', { has: page.locator('.said', { hasText: text }) });
const replied = (page, text) => page.locator('#thread-messages > li', { has: page.locator('.said', { hasText: text }) });
const settled = (page) => page.locator('#outbox:empty').waitFor({ state: 'attached' });

async function say(page, text) {
  await box(page).fill(text);
  await box(page).press('Enter');
}

// The server is killed between two people and an agent. What is typed meanwhile waits, also in a tab that is closed, and
// everybody gets everything once.
exports.restart = async (browser, { base, room }) => {
  const ada = await visit(browser, base, 'ada', `/rooms/${room}`, { failures: down });
  let ben = await visit(browser, base, 'ben', `/rooms/${room}`, { failures: down });
  await say(ada, '@echo-bot ping 1');
  await said(ben, 'pong 1').waitFor();

  await ask('kill');
  await say(ada, '@echo-bot ping 2');
  await say(ada, 'second, while down');
  await say(ben, 'from a tab that goes');
  await box(ben).fill('half a thought');
  await see(ada, 'Waiting for the connection');
  await see(ben, 'Waiting for the connection');
  const profile = ben.context();
  await ben.close();
  await ask('start');
  ben = await profile.newPage();
  await ben.goto(`${base}/rooms/${room}`);
  assert.equal(await box(ben).inputValue(), 'half a thought');

  // A post arrives, and neither its answer nor the log comes back, until it has been sent again.
  await said(ada, 'pong 2').waitFor();
  await settled(ada);
  let posts = 0, twice;
  const repeated = new Promise((resolve) => twice = resolve);
  const holdBack = async (route) => {
    const response = await route.fetch({ timeout: 0 });
    if ((await response.text()).includes('answer lost')) await repeated;
    await route.fulfill({ response });
  };
  await ada.route(/\/log\?/, (route) => holdBack(route).catch(() => {})); // the last wait ends with the tab
  await say(ben, 'ends the open wait');
  await said(ada, 'ends the open wait').waitFor();
  await ada.route(/\/say$/, async (route) => {
    const response = await route.fetch();
    if (++posts === 1) return route.abort();
    await route.fulfill({ response });
    twice();
  });
  await say(ada, 'answer lost');
  await repeated;

  const once = ['ping 1', 'pong 1', 'ping 2', 'pong 2', 'second, while down', 'from a tab that goes', 'answer lost'];
  const stored = (await ask('call', 'GET', `/rooms/${room}/messages`)).items.filter((item) => item.kind === 'message').map((item) => item.body);
  for (const text of once) assert.equal(stored.filter((body) => body.endsWith(text)).length, 1, text);
  assert.ok(stored.indexOf('@echo-bot ping 2') < stored.indexOf('second, while down'));
  for (const page of [ada, ben]) {
    await said(page, 'answer lost').waitFor();
    await settled(page);
    assert.deepEqual((await page.locator('#messages .said').allTextContents()).map((text) => text.trim()), stored);
  }
};

// A picture is pasted and a file dropped.
exports.files = async (browser, { base, room }) => {
  const page = await visit(browser, base, 'mia', `/rooms/${room}`);
  await box(page).evaluate(async (input) => {
    const canvas = new OffscreenCanvas(300, 200);
    canvas.getContext('2d').fillRect(20, 20, 100, 100);
    const carrying = (file) => { const data = new DataTransfer(); data.items.add(file); return data; };
    input.dispatchEvent(new ClipboardEvent('paste', { clipboardData: carrying(new File([await canvas.convertToBlob()], 'shot.png', { type: 'image/png' })) }));
    for (const file of [new File(['a,b'], 'notes.csv'), new File([new Uint8Array(Number(input.form.dataset.fileBytes) + 1)], 'huge.bin')]) {
      input.dispatchEvent(new DragEvent('drop', { bubbles: true, dataTransfer: carrying(file) }));
    }
  });
  await page.locator('#attached canvas').waitFor();
  await see(page, 'huge.bin is too large');
  await say(page, 'look at these');
  const message = said(page, 'look at these');
  await message.locator('img').click();
  await page.waitForFunction(() => document.querySelector('#picture[open] img')?.naturalWidth === 300);
  await page.keyboard.press('Escape');
  const file = await page.request.get(new URL(await message.locator('a', { hasText: 'notes.csv' }).getAttribute('href'), base).href);
  assert.equal(await file.text(), 'a,b');
};

// Completion, commands, threads, and a message that is refused.
exports.typing = async (browser, { base, room }) => {
  const page = await visit(browser, base, 'ada', `/rooms/${room}`, { failures: /status of 409/ });
  await liveState(page, 'live');
  await page.keyboard.type('hi @oka');
  await see(page.locator('#completions'), '@Ben Okafor');
  await examine(page, { checked: '.top, #side' });
  await page.keyboard.press('Enter');
  await page.keyboard.type('and @ec');
  await page.keyboard.press('Tab');
  await page.keyboard.type('ping 3');
  await page.keyboard.press('Enter');
  await said(page, 'hi @Ben Okafor and @echo-bot ping 3').waitFor();

  await said(page, 'pong 3').hover();
  await click(said(page, 'pong 3'), 'Reply');
  await page.keyboard.type('thank you');
  await page.keyboard.press('Enter');
  await replied(page, '@echo-bot thank you').waitFor();
  await page.keyboard.type('and again');
  await page.keyboard.press('Enter');
  await replied(page, 'and again').waitFor();
  assert.equal(await page.locator('#thread-messages > li').count(), 3);
  await click(page, 'Close thread');
  await see(said(page, 'pong 3'), '2 replies');

  await box(page).pressSequentially('!list');
  await page.keyboard.press('Enter');
  await page.keyboard.press('Enter');
  await page.locator('#messages .answer', { hasText: 'echo-bot' }).waitFor();

  await ask('call', 'POST', `/rooms/${room}/archive`);
  await say(page, 'too late');
  await see(page, 'Not sent.');
  await page.goto(`${base}/rooms/support`);
  await see(page, 'Not sent, to another room.');
  await ask('call', 'POST', `/rooms/${room}/unarchive`);
  await page.goto(`${base}/rooms/${room}`);
  await click(page.locator('#outbox'), 'Edit');
  assert.equal(await box(page).inputValue(), 'too late');

  await page.goto(`${base}/rooms/releases`);
  await say(page, '@review-bot are you there?');
  await see(said(page, 'are you there?'), 'review-bot was not listening');
  await say(page, '!!! prod is down, @review-bot.');
  await see(said(page, 'prod is down'), 'Did you mean @review-bot?');

  await click(page, 'Direct chat');
  await page.locator('[name=with]').selectOption({ label: 'review-bot (agent)' });
  await click(page, 'Open chat');
  await see(page, 'Chat with review-bot');
  await say(page, 'without a mention');
  await see(said(page, 'without a mention'), 'review-bot was not listening');
};

// Threads fold, open beside the room or on a phone in its place, and are unread until then.
exports.threads = async (browser, { base, room, pictures }) => {
  const post = async (as, body, thread_id) =>
    (await ask('call', 'POST', `/rooms/${room}/messages`, JSON.stringify({ body, request_id: body, as: `${as}@shop.example`, thread_id }))).item;
  const marked = (page, position) => page.waitForResponse((r) => r.url().endsWith('/read') && r.request().postData().startsWith(`position=${position}&`));
  const root = await post('mia', 'Checkout has been slow since the **14:00** deploy');
  const page = await visit(browser, base, 'ben', `/rooms/${room}#${root.position}`, { viewport: { width: 1440, height: 900 } });
  const passed = marked(page, root.position + 2);
  const reply = await post('ada', 'The payment gateway times out for one order in ten.', root.id);
  await post('mia', 'Shall we roll back?', root.id);
  await see(said(page, 'Checkout'), '2 replies');
  assert.equal(await said(page, 'gateway').count(), 0);
  await passed;
  await page.reload();
  await see(page.locator(`#waiting-${root.id}`), '2 new');

  await click(said(page, 'Checkout'), '2 new');
  await replied(page, 'gateway').waitFor();
  await said(page, 'Checkout').locator('.unread').waitFor({ state: 'detached' });
  const [rooms, chat, thread] = await Promise.all(['#other-rooms', '#chat', '#thread-chat'].map((id) => page.locator(id).boundingBox()));
  assert.ok(rooms.x + rooms.width <= chat.x && chat.x + chat.width <= thread.x);
  await say(page, 'Stand-up moves to 15:00');
  await said(page, 'Stand-up').waitFor();
  await post('ada', 'Rolling back now.', root.id);
  await replied(page, 'Rolling back').waitFor();
  assert.equal(await replied(page, 'Stand-up').count(), 0);
  if (pictures) await page.screenshot({ path: `${pictures}/wide.png` });
  await examine(page, { axe: true });
  await page.close();

  const hidden = await post('mia', 'Support has been told.');
  const phone = await visit(browser, base, 'ben', null, { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true });
  const read = marked(phone, hidden.position);
  await phone.goto(`${base}/rooms/${room}#${reply.position}`, { waitUntil: 'commit' });
  await see(phone.locator('#thread-chat .sought'), 'gateway');
  await read;
  await phone.reload();
  assert.ok(await phone.locator('#chat').getAttribute('data-read') < hidden.position, 'the room under the thread stays unread');
  const send = await phone.getByRole('button', { name: 'Send' }).boundingBox();
  assert.ok(send.y + send.height <= 844 && await phone.evaluate(() => document.documentElement.scrollWidth) === 390);
  if (pictures) await phone.screenshot({ path: `${pictures}/phone-thread.png` });
  await click(phone, 'Close thread');
  await see(phone.locator('#chat .sought'), 'Checkout');
  await post('ada', 'Orders go through again.', root.id);
  await see(phone.locator(`#waiting-${root.id}`), '1 new');
  assert.equal(await phone.evaluate(() => scrollY), 0, 'a link scrolls the log, not the page');
  if (pictures) await phone.screenshot({ path: `${pictures}/phone.png` });
};

// A long answer unfolds in place, and its code is copied whole.
exports.longAnswer = async (browser, { base, room }) => {
  const page = await visit(browser, base, 'ada', `/rooms/${room}`, { permissions: ['clipboard-read', 'clipboard-write'] });
  const code = 'echo one more line of the script\n'.repeat(250) + 'exit';
  await say(page, '**Findings** in [the log](ci/log.txt)\n- [x] reproduce\n- [ ] fix\n\n|Step|Command|\n|-|-|\n|count|`ps | wc`|\n\n' +
    '```sh fix.sh\n' + code + '\n```\nThat is all.');
  const answer = said(page, 'Findings');
  const height = async () => (await answer.boundingBox()).height;
  assert.ok(await height() < 500);
  await click(answer, 'Show full message');
  await see(answer, 'That is all.');
  assert.ok(await height() > 2000 && (await answer.boundingBox()).y > 0, 'the reader stays at the beginning');
  await answer.getByRole('button', { name: 'Copy code' }).click();
  await answer.locator('[data-copied]').waitFor();
  assert.equal(await page.evaluate(() => navigator.clipboard.readText()), code);
  await click(answer, 'Show less');
  assert.ok(await height() < 500);
};

// Ada edits and deletes a message while Ben looks at it. Then he finds his reply to it.
exports.secondThoughts = async (browser, { base, room }) => {
  const post = async (as, body, thread_id) =>
    ask('call', 'POST', `/rooms/${room}/messages`, JSON.stringify({ body, request_id: body, as: `${as}@shop.example`, thread_id }));
  await post('ada', 'the password is hunter2');
  const newest = `/rooms/${room}#999999`;
  const ada = await visit(browser, base, 'ada', newest);
  const id = await said(ada, 'hunter2').getAttribute('data-id');
  await post('ben', 'Größter <b>Fehler</b>', id);
  const ben = await visit(browser, base, 'ben', newest);
  await click(said(ben, 'hunter2'), '1 reply');
  await replied(ben, 'hunter2').waitFor();
  const open = async (name) => {
    await see(ada.locator('#messages'), 'Fehler');
    await ada.locator(`[data-id="${id}"] .tools a`, { hasText: name }).press('Enter');
    await see(ada.locator('#dialog'), 'backups keep');
  };

  await open('Edit');
  await ada.locator('#dialog textarea').fill('the password is in the vault');
  await ada.locator('#dialog button.primary').click();
  await see(said(ben, 'in the vault'), 'edited');
  assert.doesNotMatch(await ben.content(), /hunter2/);
  await see(ada, 'Message edited.');

  await open('Delete');
  await ada.locator('#dialog button.primary').click();
  await said(ben, '[deleted]').waitFor();
  assert.doesNotMatch(await ben.content(), /in the vault/);
  await see(ada, 'Message deleted.');

  await click(ben, 'Search messages');
  await ben.getByLabel('Words').fill('GRÖSSTER');
  await ben.getByLabel('Words').press('Enter');
  await see(ben.locator('#message-hits'), '<b>Fehler</b>');
  await ben.locator('#message-hits a').click();
  await see(ben.locator(`#thread-chat[data-thread="${id}"] .sought`), 'Fehler');
};

// The headless shell shows no notification, whatever is granted. Without a whole Chromium, a stand-in shows them.
exports.mentions = async (shell, given) => {
  const whole = process.env.WHOLE_CHROMIUM && await launch(process.env.WHOLE_CHROMIUM);
  try {
    await mentions(whole || shell, given, !whole);
  } finally {
    if (whole) await whole.close();
  }
};

// Ben is in the list of rooms while he is mentioned. He is notified once, and the room opens at what he has not read.
async function mentions(browser, { base, room }, standIn) {
  const post = (body) => ask('call', 'POST', `/rooms/${room}/messages`, JSON.stringify({ body, request_id: body, as: 'mia@shop.example' }));
  const page = await visit(browser, base, 'ben', null, { permissions: ['notifications'] });
  await page.addInitScript((standIn) => {
    class StandIn {
      static permission = 'granted';
      constructor(title, { body }) {
        Object.assign(this, { title, body });
        queueMicrotask(() => this.onshow({ type: 'show' }));
      }
    }
    window.notified = [];
    window.Notification = class extends (standIn ? StandIn : Notification) {
      constructor(...args) {
        super(...args);
        this.onshow = this.onerror = ({ type }) => notified.push(`${type} ${this.title}: ${this.body}`);
      }
    };
  }, standIn);
  await page.goto(`${base}/rooms`);
  await page.waitForFunction(() => /^\(\d+\)/.test(document.title));
  await post('nothing for him');
  await post('lunch, @Ben?');
  await page.waitForFunction(() => notified.length);
  assert.deepEqual(await page.evaluate(() => notified), ['show Mia Lindqvist in yard: lunch, @Ben?']);
  await page.locator(`#room-${room} .mentioned`).waitFor();
  await click(page.locator(`#room-${room}`), 'yard');
  await page.locator('.first-unread').waitFor();
  await page.locator('.for-me', { hasText: 'lunch' }).scrollIntoViewIfNeeded();
  await page.locator('.log').evaluate((log) => log.scrollTop = log.scrollHeight);
  await click(page, 'Mark all read'); // the threads of earlier scenes
  await page.locator(`#other-rooms #room-${room}:not(:has(.unread))`).waitFor();

  await page.goto(`${base}/room-agents`);
  await liveState(page, 'live');
  await post('coffee, @Ben?');
  const badge = page.getByTitle('Mia Lindqvist mentioned you in yard');
  await badge.click();
  await page.locator('.sought', { hasText: 'coffee' }).waitFor();
  await badge.waitFor({ state: 'detached' });
}

exports.invitedPhone = async (browser, { base, room }) => {
  const ada = await visit(browser, base, 'ada', `/rooms/${room}`);
  await click(ada.locator('#heading'), 'Invite');
  await submit(ada, { email: 'kim@example.org', current_password: 'seven green lanterns' });
  const link = await ada.locator('#dialog .copy pre', { hasText: /^http/ }).textContent();

  const kim = await openTab(browser, base, { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true });
  await kim.goto(link);
  await see(kim, 'Join yard');
  await submit(kim, { name: 'Kim', password: 'a long password' });
  await liveState(kim, 'live');
  await box(kim).fill('@echo-bot hello');
  const send = await kim.getByRole('button', { name: 'Send' }).boundingBox();
  assert.ok(send.y + send.height <= 844 && await kim.evaluate(() => scrollY) === 0, 'the composer is on the first screen');
  await kim.getByRole('button', { name: 'Send' }).tap();
  await see(kim, 'Kim may not direct echo-bot');
  const [bot] = await ask('call', 'GET', `/room-agents?room=${room}`);
  await ada.goto(`${base}/room-agents/${bot.id}`);
  await click(ada, 'Who may address it');
  await ada.getByLabel('Kim (guest)').check();
  await Promise.all([ada.waitForEvent('load'), click(ada.locator('#dialog'), 'Save')]);
  await box(kim).fill('@echo-bot ping 44');
  await kim.getByRole('button', { name: 'Send' }).tap();
  await said(kim, 'pong 44').waitFor();
};

// Through ten thousand messages, both ways: none is skipped, nothing jumps, and the page stays small. Without `all` it scrolls
// only some hundreds at both ends.
exports.tenThousand = async (browser, { base, room, all }) => {
  const page = await visit(browser, base, 'ben', `/rooms/${room}`);
  await page.locator('.first-unread').waitFor();
  const scroll = (direction, goal) => page.locator('.log').evaluate(async (log, { direction, goal }) => {
    const list = document.getElementById('messages');
    const end = () => direction > 0 ? list.lastElementChild : list.firstElementChild;
    const faults = [];
    let most = 0;
    while ((goal - end().id) * direction > 0) {
      const edge = end(), id = edge.id;
      log.scrollTop = direction > 0 ? log.scrollHeight : 0;
      const at = edge.getBoundingClientRect().bottom;
      while (end().id === id) await new Promise(requestAnimationFrame);
      if (Math.abs(edge.getBoundingClientRect().bottom - at) > 2) faults.push(`${id} jumped`);
      if (list.lastElementChild.id - list.firstElementChild.id + 1 !== list.children.length) faults.push(`a gap near ${id}`);
      most = Math.max(most, list.children.length);
    }
    return { faults, most };
  }, { direction, goal });
  const { head } = await ask('call', 'GET', `/rooms/${room}`);
  assert.ok(head >= 10000);
  assert.deepEqual(await scroll(1, all ? head : 600), { faults: [], most: 300 });
  if (!all) await click(page, 'Newest');
  await page.locator(`[id="${head}"]`).waitFor();
  assert.deepEqual(await scroll(-1, all ? 1 : head - 600), { faults: [], most: 300 });

  await ask('call', 'POST', `/rooms/${room}/messages`, JSON.stringify({ body: 'meanwhile', request_id: 'meanwhile' }));
  await click(page, '1 new');
  await said(page, 'meanwhile').waitFor();
  await page.evaluate(() => location.hash = '#5000');
  await page.locator('.sought[id="5000"]').waitFor();
};
