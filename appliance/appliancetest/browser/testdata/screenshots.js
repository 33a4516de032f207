// Takes a picture of each page at each width in each colour scheme.

const heights = { 390: 844, 1920: 1080 };
const tallest = 2400; // a hundred rows look like thirty

module.exports = async (browser, { base, visits, widths, schemes, directory }) => {
  for (const { cookies, pages } of visits) {
    const context = await browser.newContext({ timezoneId: 'Europe/Berlin', locale: 'en-GB', reducedMotion: 'reduce' });
    await context.addCookies(cookies ?? []);
    const page = await context.newPage();
    page.on('console', (message) => console.log(`${page.url()}: ${message.text()}`));
    page.on('pageerror', (error) => console.log(`${page.url()}: ${error}`));
    for (const [name, path] of Object.entries(pages)) {
      await page.goto(base + path);
      for (const width of widths.map(Number)) {
        await page.setViewportSize({ width, height: heights[width] ?? 800 });
        // A window as tall as the page keeps the side bar whole.
        const [height, needed] = await page.evaluate(() => [document.documentElement.scrollHeight, document.documentElement.scrollWidth]);
        if (needed > width) console.log(`${name} scrolls sideways: ${needed} px at ${width}`);
        await page.setViewportSize({ width, height: Math.min(height, tallest) });
        for (const colorScheme of schemes) {
          await page.emulateMedia({ colorScheme });
          await page.evaluate(() => new Promise(requestAnimationFrame));
          await page.screenshot({ path: `${directory}/${name}.${width}.${colorScheme}.png`, caret: 'initial' });
        }
      }
      console.log(name);
    }
    await context.close();
  }
};
