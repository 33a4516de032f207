// Starts a browser that can reach this machine only, and plays the scripts that the Go test names until its input ends.
const { chromium } = require('playwright-core');
const { fault, read, whenInputEnds } = require('./harness');

(async () => {
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM,
    args: ['--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1',
      // These save processor time: no page lives long enough to pay for optimizing its scripts.
      '--disable-gpu', '--disable-software-rasterizer', '--in-process-gpu',
      '--js-flags=--max-optimized-bytecode-size=0 --no-maglev --min-semi-space-size=32'],
    timeout: 600e3,
  });
  whenInputEnds.then(() => browser.close()).then(() => process.exit(0));
  for (;;) {
    const { script, given } = await read();
    const [file, name] = script.split('#');
    try {
      const exported = require(`./${file}`);
      await (name ? exported[name] : exported)(browser, given);
    } catch (error) {
      const page = browser.contexts().flatMap((context) => context.pages()).at(-1);
      const shown = await page?.locator('main').innerText({ timeout: 5e3 }).catch(String);
      fault(`${error.stack}\n${page?.url()} shows: ${shown?.replace(/\s+/g, ' ').slice(0, 1000)}`);
    }
    await Promise.all(browser.contexts().map((context) => context.close()));
    console.log(JSON.stringify({ done: true }));
  }
})();
