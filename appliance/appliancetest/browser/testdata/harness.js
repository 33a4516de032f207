// What all scripts share. A script talks to its Go test in lines of JSON: it writes faults and requests, and reads the answers.
const assert = require('node:assert/strict');
const readline = require('node:readline');
const { chromium } = require('playwright-core');

const input = readline.createInterface({ input: process.stdin });
const whenInputEnds = new Promise((resolve) => input.on('close', resolve));
const lines = input[Symbol.asyncIterator]();

async function read() {
  const { value, done } = await lines.next();
  return done ? new Promise(() => {}) : JSON.parse(value); // the runner is about to exit
}

// fault fails the test and goes on.
const fault = (text) => console.log(JSON.stringify({ fault: text }));

// ask has the test do something, and returns its answer.
function ask(favour, ...args) {
  console.log(JSON.stringify({ ask: favour, args }));
  return read();
}

// launch starts a browser that can reach this machine only.
const launch = (executablePath) => chromium.launch({
  executablePath,
  args: ['--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1',
    // These save processor time: no page lives long enough to pay for optimizing its scripts.
    '--disable-gpu', '--disable-software-rasterizer', '--in-process-gpu',
    '--js-flags=--max-optimized-bytecode-size=0 --no-maglev --min-semi-space-size=32'],
  timeout: 600e3,
});

// lag holds each request back for a random time up to SIGNALBOX_BROWSER_LAG milliseconds. A script that fails only so would fail
// on a busy machine.
const lag = (route) => setTimeout(() => route.continue().catch(() => {}), Math.random() * process.env.SIGNALBOX_BROWSER_LAG);

// openTab opens a new browser profile. In all its tabs it is a fault to ask a host other than home's or otherHost, or to write to
// the console, which is how violations of the content security policy show. Failed requests are noted there too: a script that
// provokes one names its status or error in `failures`.
async function openTab(browser, home, { cookies, failures, cached, otherHost, ...options } = {}) {
  const context = await browser.newContext({ ignoreHTTPSErrors: true, reducedMotion: 'reduce', ...options });
  context.setDefaultTimeout(300e3);
  await context.addCookies(cookies ?? []);
  if (process.env.SIGNALBOX_BROWSER_LAG && !cached) await context.route(/./, lag); // a route turns the cache off
  context.on('console', (message) => {
    const text = message.text();
    if (text.startsWith('Autofocus processing was blocked')) return; // the script has typed before the first frame
    if (!(/^(Failed to load resource|htmx: htmx:(sse:)?error)/.test(text) && failures?.test(text))) fault(`${message.location().url} wrote: ${text}`);
  });
  context.on('weberror', (error) => fault(`${error.page()?.url()} threw: ${error.error().stack}`));
  context.on('request', (request) => {
    if (![new URL(home).hostname, otherHost].includes(new URL(request.url()).hostname)) fault(`a request to ${request.url()}`);
  });
  return context.newPage();
}

// visit opens a path of the console as one of the sample shop's roles.
async function visit(browser, base, role, path, options) {
  const page = await openTab(browser, base, { cookies: await ask('enter', role), ...options });
  if (path) await page.goto(base + path);
  return page;
}

// Playwright finds, fills and measures what has been parsed, even while the browser paints nothing for want of a style sheet and
// no script has run. Nobody can use such a page, so each step that may have opened one ends when it has loaded.
const loaded = (within) => (within.page?.() ?? within).waitForLoadState();

const see = (within, text) => within.getByText(text).filter({ visible: true }).first().waitFor().then(() => loaded(within));
const click = (within, text) => within.locator('a, button, summary').filter({ hasText: text, visible: true }).first().click().then(() => loaded(within));
const liveState = (page, state) => page.locator(`#live[data-state=${state}]`).waitFor().then(() => loaded(page));

// submit fills in a form's fields by name, sends it with Enter, and returns the answer.
async function submit(page, fields) {
  let input;
  for (const [name, value] of Object.entries(fields)) await (input = page.locator(`[name=${name}]:visible`)).fill(value);
  const [answer] = await Promise.all([page.waitForResponse((r) => r.request().method() === 'POST'), input.press('Enter')]);
  await loaded(page);
  return answer;
}

// tabTo presses Tab until the focus is on the text, where it must show.
async function tabTo(page, text) {
  for (let presses = 0; presses < 100; presses++) {
    const focus = await page.evaluate(() => {
      const e = document.activeElement;
      return e === document.body ? {} : { text: e.textContent.trim(), shows: getComputedStyle(e).outlineStyle !== 'none' };
    });
    if (focus.text?.startsWith(text)) return assert.ok(focus.shows, `the focus on "${text}" does not show`);
    await page.keyboard.press('Tab');
  }
  assert.fail(`Tab does not reach "${text}"`);
}

const choose = (page, text) => tabTo(page, text).then(() => page.locator(':focus').press('Enter')).then(() => loaded(page));

module.exports = { ask, choose, click, fault, launch, liveState, openTab, read, see, submit, visit, whenInputEnds };
