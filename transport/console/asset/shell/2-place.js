// Back and forward return to the same filters, rows and focus.

const pin = () => $('#newer')?.dataset.pin ?? '';

function addressWith(pin) {
  const url = new URL(location);
  if (pin) url.searchParams.set('pin', pin);
  else if (url.searchParams.has('pin')) url.searchParams.delete('pin');
  return url.pathname + url.search;
}

let shownAddress = addressWith('');

// The pin is in the address only while the page is left, so a reload or a copied address shows the newest rows.
addEventListener('click', event => {
  const link = event.target.closest('a[href]');
  if (!link || !liveSwitch || event.defaultPrevented || modified(event) || link.pathname === location.pathname && link.search === location.search) return;
  history.replaceState({row: link.closest('tr, li')?.id}, '', addressWith(pin()) + location.hash);
});

addEventListener('pageshow', event => {
  if (event.persisted && liveSwitch) return location.reload(); // its request id may have been used
  if ($('main > .note')) setTimeout(() => scrollTo(0, 0)); // a reload restores a place that hides the notice
  const row = history.state?.row && document.getElementById(history.state.row);
  if (row) focusRow(row, {preventScroll: true});
  if (location.search.includes('pin=')) history.replaceState(null, '', shownAddress + location.hash);
  // The browser puts back what was last chosen, which may belong to the page after this one.
  if (performance.getEntriesByType('navigation')[0]?.type === 'back_forward') $('#filters')?.reset();
});

addEventListener('popstate', () => addressWith('') === shownAddress || location.reload());
