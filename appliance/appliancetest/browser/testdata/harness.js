// What all scripts share. A script talks to its Go test in lines of JSON: it reads what it is given, and writes faults and requests.
const readline = require('node:readline');
const { chromium } = require('playwright-core');

const input = readline.createInterface({ input: process.stdin }).on('close', () => process.exit(1));
const lines = input[Symbol.asyncIterator]();
const read = async () => JSON.parse((await lines.next()).value);

// fault fails the test and goes on.
const fault = (text) => console.log(JSON.stringify({ fault: text }));

// ask has the test do something, and returns its answer.
function ask(favour, ...args) {
  console.log(JSON.stringify({ ask: favour, args }));
  return read();
}

// main runs a script with a browser that can reach this machine only.
async function main(script) {
  const given = await read();
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM,
    args: ['--disable-gpu', '--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1'],
  });
  try {
    await script(browser, given);
  } catch (error) {
    fault(error.stack);
  }
  await browser.close();
  process.exit(0);
}

module.exports = { ask, fault, main };
