// Shortcuts move, open and select. None of them changes data.

const rowSelector = '#content :is(tbody > tr, .rows > *)';
const areas = {n: base, f: '/failures', t: '/tasks', s: '/schedules', r: '/rooms', a: '/jobs'};
let goUntil = 0; // "g" waits for its second key

function focusRow(row, options) {
  const link = $('a.name', row) ?? $('a[href]', row);
  if (!link) row.tabIndex = -1;
  (link ?? row).focus(options);
}

function moveBy(step) {
  const rows = $$(rowSelector).filter(row => row.checkVisibility());
  const at = rows.indexOf(document.activeElement.closest(rowSelector));
  const row = at < 0 ? rows.find(row => row.getBoundingClientRect().top > 0) : rows[at + step];
  if (row) focusRow(row);
}

function openPreferences() {
  offerZones($('#use-zone'));
  $('#use-keys').checked = !preferences.signalboxNoKeys;
  $('#preferences').showModal();
}

const shortcuts = {
  '/': openPalette,
  '?': openPreferences,
  j: () => moveBy(1),
  k: () => moveBy(-1),
  x: () => document.activeElement.closest(rowSelector)?.querySelector('[type=checkbox]')?.click(),
  f: () => ($('#filters input:not([type=hidden])') ?? $('#filters select'))?.focus(),
  g: () => goUntil = Date.now() + 2000,
};

function shortcutFor({key, target, ctrlKey, metaKey, altKey}) {
  if (ctrlKey || metaKey || altKey) return key === 'k' && !altKey && openPalette;
  if (target.matches('input:not([type=checkbox]), select, textarea')) return key === 'Escape' && (() => target.blur());
  const area = Date.now() < goUntil && areas[key];
  goUntil = 0;
  return area ? () => $(`#side a[href$="${area}"]`)?.click() : shortcuts[key];
}

on('keydown', 'body:not(.bare)', (_, event) => {
  if ($('dialog[open]') || event.isComposing) return;
  const menu = $('.menu[open]');
  if (menu && event.key === 'Escape') {
    menu.open = false;
    $('summary', menu).focus();
  }
  const shortcut = !preferences.signalboxNoKeys && shortcutFor(event);
  if (!shortcut) return;
  event.preventDefault();
  shortcut();
});

on('click', '[data-open=preferences]', openPreferences);
on('change', '#use-keys', box => preferences.signalboxNoKeys = box.checked ? '' : 'yes');
