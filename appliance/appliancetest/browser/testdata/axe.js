// Checks what a page shows with axe, and that it fits its window.
const fs = require('node:fs');
const { fault } = require('./harness');

const source = fs.readFileSync(require.resolve('axe-core/axe.min.js'), 'utf8');
const byScheme = ['color-contrast', 'link-in-text-block'];
// A narrow window hides labels, shows the menu button, and makes boxes scroll.
const byWidth = ['button-name', 'link-name', 'summary-name', 'scrollable-region-focusable', 'empty-table-header'];

const wide = { width: 1280, height: 720 }, narrow = { width: 390, height: 844 };

// In the page. Rows that are built like an earlier one are left out, and so is `checked`.
async function violations({ rules, checked }) {
  const seen = new Set();
  const exclude = [...document.querySelectorAll('tbody > tr, .rows > li, .timeline > li, option')].filter((row) => {
    const build = [row.parentElement, row, ...row.querySelectorAll('*')].map((e) => e.tagName + e.getAttribute('class')).join();
    return seen.has(build) || !seen.add(build);
  });
  if (checked) exclude.push(...document.querySelectorAll(checked));
  const found = await axe.run({ exclude }, { runOnly: rules, resultTypes: ['violations'], preload: false, iframes: false, selectors: false });
  return found.violations.map(({ id, nodes }) => `${id} (${nodes.length}): ${nodes[0].html.slice(0, 200)} ${nodes[0].failureSummary}`);
}

// In the page. It names the element that reaches furthest.
async function overflow() {
  const box = document.querySelector('dialog[open]') ?? document.documentElement;
  const fits = () => box.scrollWidth <= box.clientWidth;
  for (let frames = 0; frames < 10 && !fits(); frames++) await new Promise(requestAnimationFrame); // charts follow a little later
  if (fits()) return null;
  const right = (e) => e.getBoundingClientRect().left + Math.max(e.scrollWidth, e.getBoundingClientRect().width);
  const widest = [...box.querySelectorAll('*')].findLast((e) => Math.abs(right(e) - box.scrollWidth) < 2);
  return `scrolls sideways to ${box.scrollWidth} px: ${widest?.outerHTML.slice(0, 200)}`;
}

// findings looks at a page as it is, with all rules, and then in the other width and the other scheme, with those that can differ.
// The tab stays so, which saves the next page a change. `all` adds the other two pairs; without `axe` it only measures.
async function findings(page, { axe = true, all = false, checked } = {}) {
  const found = [];
  let size = page.viewportSize(), dark = await page.evaluate(() => matchMedia('(prefers-color-scheme: dark)').matches);
  const resize = () => page.setViewportSize(size = size.width === wide.width ? narrow : wide);
  const recolour = () => page.emulateMedia({ colorScheme: (dark = !dark) ? 'dark' : 'light' });
  const look = async (rules) => {
    for (const what of [await page.evaluate(overflow), ...axe ? await page.evaluate(violations, { rules, checked }) : []]) {
      if (what) found.push(`${page.url().slice(0, 200)} at ${size.width} px, ${dark ? 'dark' : 'light'}: ${what}`);
    }
  };
  if (axe) await page.evaluate(`if (!window.axe) { ${source} \n}; 0`);
  await look();
  if (axe) await recolour();
  if (axe && all) await look(byScheme);
  await resize();
  await look([...byScheme, ...byWidth]);
  if (axe && all) await recolour().then(() => look(byScheme));
  return found;
}

const examine = async (page, options) => (await findings(page, options)).forEach(fault);

module.exports = { examine, findings };
