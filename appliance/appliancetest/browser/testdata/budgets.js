// What the console costs a browser.
const assert = require('node:assert/strict');
const { ask, liveState, visit } = require('./harness');

// devtools opens a session that sees the network.
async function devtools(page) {
  const session = await page.context().newCDPSession(page);
  await session.send('Network.enable');
  return session;
}

exports.requests = async (browser, { base }) => {
  const page = await visit(browser, base, 'admin', null, { cached: true });
  const session = await devtools(page);
  const cached = new Set();
  let fetched;
  session.on('Network.responseReceived', ({ requestId, response }) => {
    if (response.encodedDataLength > 0 && !response.fromDiskCache) fetched.set(requestId, { url: response.url, bytes: 0 });
  });
  session.on('Network.requestServedFromCache', ({ requestId }) => cached.add(requestId));
  session.on('Network.loadingFinished', ({ requestId, encodedDataLength }) => {
    if (fetched.has(requestId)) fetched.get(requestId).bytes = encodedDataLength;
  });
  const load = async (path) => {
    fetched = new Map();
    await page.goto(base + path);
    await liveState(page, 'live');
    await session.send('Runtime.evaluate', { expression: '0' }); // this session's events have arrived
    return [...fetched].filter(([id, { url }]) => !cached.has(id) && !url.includes('/live?')).map(([, request]) => request);
  };
  const bytes = (requests) => requests.reduce((sum, request) => sum + request.bytes, 0);

  // A browser without a window may not fetch the icon, and a stream has no size. Both count as requests of the first visit.
  const first = (await load('/')).filter(({ url }) => !url.endsWith('.svg'));
  const later = (await load('/p/default/tasks')).filter(({ url }) => !url.endsWith('.svg'));
  console.log(`first visit: ${first.length + 2} requests, ${bytes(first)} bytes; later page: ${later.length}, ${bytes(later)} bytes`);
  assert.equal(await page.locator('#task-rows tr').count(), 100);
  assert.ok(first.length >= 3 && first.length + 2 <= 6 && bytes(first) <= 40e3, JSON.stringify(first));
  assert.ok(later.length === 1 && bytes(later) <= 20e3, JSON.stringify(later));
};

exports.firstPaint = async (browser, { base }) => {
  const times = [];
  while (times.length < 5) {
    const page = await visit(browser, base, 'viewer');
    await (await devtools(page)).send('Emulation.setCPUThrottlingRate', { rate: 4 });
    await page.goto(base + '/p/default/tasks');
    times.push(await (await page.waitForFunction(() => performance.getEntriesByName('first-contentful-paint')[0]?.startTime)).jsonValue());
    await page.context().close();
  }
  await ask('metric', 'ms-to-paint', String(times.sort((a, b) => a - b)[2]));
};

exports.underLoad = async (browser, { base, path }) => {
  const page = await visit(browser, base, 'operator');
  const session = await devtools(page);
  await session.send('Performance.enable', { timeDomain: 'threadTicks' });
  await page.goto(base + path);
  await liveState(page, 'live');
  let bytes = 0;
  session.on('Network.dataReceived', ({ dataLength }) => bytes += dataLength);
  await page.evaluate(() => {
    window.updates = 0;
    document.addEventListener('htmx:sse:after:message', ({ detail }) => window.updates += !detail.message.event, true);
  });
  const busy = async () => (await session.send('Performance.getMetrics')).metrics.find(({ name }) => name === 'TaskDuration').value;
  const began = performance.now(), before = await busy();
  await ask('load');
  const worked = await busy() - before, updates = await page.evaluate(() => window.updates), seconds = (performance.now() - began) / 1000;
  assert.ok(updates > 0);
  await ask('metric', '%main-thread', String(100 * worked / seconds));
  await ask('metric', 'updates/s', String((updates - 1) / seconds));
  await ask('metric', 'KB/s', String(bytes / 1000 / seconds));
};
