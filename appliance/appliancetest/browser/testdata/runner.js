// Starts a browser, and plays the scripts that the Go test names until its input ends.
const { fault, launch, read, whenInputEnds } = require('./harness');

(async () => {
  const browser = await launch(process.env.CHROMIUM);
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
