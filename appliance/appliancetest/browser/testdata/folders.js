// Backups of folders, with real daemons.
const assert = require('node:assert/strict');
const fs = require('node:fs');
const { examine } = require('./axe');
const { ask, click, see, visit } = require('./harness');

const open = (browser, { base, width }, path) =>
  visit(browser, base, 'operator', path, { viewport: { width, height: 844 }, timezoneId: 'Asia/Kolkata' });

// look also fails on what a user of folders need not know. examine measures both widths, so axe runs only once.
async function look(page, name, { pictures, width }) {
  if (pictures) await page.screenshot({ path: `${pictures}/folders-${name}-${width}.png` });
  const text = await page.locator('dialog[open], main').last().evaluate((main) => main.innerText.replace(main.querySelector('.cli')?.innerText, ''));
  assert.doesNotMatch(text, /\b(polic(y|ies)|jobs?|batch(es)?|routes?|roots?)\b|_[0-9a-f]{6}\b/i);
  await examine(page, { axe: width === 1280 });
  await page.setViewportSize({ width, height: 844 });
  await page.emulateMedia({ colorScheme: 'light' });
}

exports.deletedFile = async (browser, given) => {
  await ask('delete');
  const page = await open(browser, given, '/folders');
  const main = page.locator('main'), dialog = page.locator('#dialog');
  await look(page, 'list', given);
  await click(main, 'Settings');
  await see(dialog, 'Old versions');
  await look(page, 'settings', given);
  await click(dialog, 'Cancel');
  await click(main, 'Snapshots');
  await see(main, '1 removed');
  await look(page, 'snapshots', given);
  const printed = await main.locator('tbody time').nth(1).innerText();
  await click(main, '1 removed');
  await see(main, 'Montre');
  await look(page, 'changes', given);

  await click(page.locator('.tabs'), 'Files');
  await main.getByLabel('As of').fill(printed);
  await main.getByLabel('As of').press('Enter');
  await page.waitForURL(/as_of/);
  await see(main.locator('h2'), printed);
  await click(main, 'Photos');
  await see(main, '120 items');
  await look(page, 'files', given);
  await click(page.locator('.crumbs'), 'desk:');

  await click(page.locator('.tabs'), 'Search');
  await main.getByLabel('Part of a name').fill('résum');
  await main.getByLabel('Part of a name').press('Enter');
  await see(main.locator('tbody'), 'deleted');
  await look(page, 'search', given);
  await click(main, 'wirklich');
  await look(page, 'versions', given);
  const first = page.locator('#versions li').last();
  const [download] = await Promise.all([page.waitForEvent('download'), first.getByText('Download').click()]);
  assert.equal(download.suggestedFilename().normalize(), 'Résumé (final, wirklich).txt');
  assert.equal(fs.readFileSync(await download.path(), 'utf8'), 'first draft');

  await click(first, 'Restore…');
  assert.match(await dialog.getByLabel('As of').inputValue(), / IST$/);
  await look(page, 'restore-form', given);
  await dialog.getByRole('button', { name: 'Preview' }).click();
  await see(main, '1 added');
  await look(page, 'preview', given);
  await main.getByRole('button', { name: 'Restore', exact: true }).click();
  await see(main, 'The restore is completed');
  assert.equal(await ask('read'), 'first draft');
};

exports.ransomware = async (browser, given) => {
  await ask('encrypt');
  const page = await open(browser, given, '/');
  const main = page.locator('main'), alert = main.locator('li', { hasText: 'is on hold' });
  await see(alert, 'The backup of desk:');
  if (given.pictures) await page.screenshot({ path: `${given.pictures}/folders-alert-${given.width}.png` });
  await click(alert, 'is on hold');
  await see(main, '120 of 122 files');
  await see(page.locator('#later'), 'a letter of today');
  await look(page, 'large-change', given);
  await click(main, 'Restore my files');
  await see(main, 'is safe');
  await look(page, 'restored', given);
  assert.equal(await ask('differences'), '');
};

exports.setUp = async (browser, given) => {
  const page = await visit(browser, given.base, 'local', '/folders', { viewport: { width: given.width, height: 844 } });
  const dialog = page.locator('#dialog');
  await click(page, 'Back up a directory…');
  await dialog.locator('[name="from.path"]').fill('/home/ben/Music');
  await dialog.locator('[name="from.machine"]').fill('laptop');
  for (const proof of await dialog.locator('[name=current_password]').all()) await proof.fill(await ask('link')); // not just after signing in
  await dialog.getByRole('button', { name: 'Continue' }).click();
  const command = await dialog.locator('#joins pre').first().innerText();
  await Promise.all([page.waitForResponse((r) => r.request().headers()['console-dialog'] && r.url().includes('/progress')), click(dialog, 'Check now')]);
  await page.locator('#dialog:not([aria-busy])').waitFor();
  assert.equal(await dialog.locator('#joins pre').first().innerText(), command);
  await look(page, 'setup', given);
};
