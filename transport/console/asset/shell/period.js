// The range control shows days in the reader's time zone. Addresses hold instants, so a link means the same to everybody.

const dayMS = 86400e3;
let shownDays = ['', ''];

/** @param {number} at */
const dayOf = at => new Date(at).toLocaleDateString('sv', {timeZone: document.documentElement.dataset.zone});

/**
 * dayStart searches, because where clocks change a day may have no midnight.
 * @param {number} utcMidnight
 */
function dayStart(utcMidnight) {
  const day = new Date(utcMidnight).toISOString().slice(0, 10);
  let before = utcMidnight - dayMS, within = utcMidnight + dayMS;
  while (within - before > 1) {
    const middle = Math.floor((before + within) / 2);
    if (dayOf(middle) < day) before = middle; else within = middle;
  }
  return new Date(within).toISOString().replace('.000', '');
}

function showDays() {
  if (!$('#dates')) return;
  const {since, until} = $('#filters').elements.until.dataset;
  const days = [since ? dayOf(Date.parse(since)) : '', until ? dayOf(Date.parse(until) - 1) : ''];
  if (days.join() === shownDays.join()) return; // a live update leaves what is being typed
  shownDays = days;
  $$('#dates input').forEach((input, i) => input.value = days[i]);
}

/**
 * @param {string} since
 * @param {string} until
 */
function setPeriod(since, until) {
  const fields = $('#filters').elements;
  if (fields.since.value !== since) fields.since.add(new Option('Custom', since, false, true));
  fields.until.value = until;
  if (fields.time) fields.time.value = since || until ? fields.time.value || 'activity' : '';
}

// Both listeners capture, to run before the filters are applied.
document.addEventListener('change', event => {
  const [first, last] = $$('#dates input');
  if (!first) return;
  const recent = first.form.elements.since;
  if (event.target === recent) setPeriod(recent.value, '');
  if (event.target === first && (shownDays[0] === shownDays[1] || !last.value)) last.value = first.value;
  if (event.target === first || event.target === last) event.stopPropagation(); // every typed digit is a change
}, true);

document.addEventListener('submit', event => {
  const days = $$('#dates input').map(input => input.value);
  if (!days.length || event.target !== $('#filters')) return;
  if (days.join() === shownDays.join() && !(days.some(Boolean) && $('#dates').matches(':focus-within'))) return;
  const [first, last] = days.every(Boolean) ? days.sort() : days;
  setPeriod(first && dayStart(Date.parse(first)), last && dayStart(Date.parse(last) + dayMS));
}, true);

document.addEventListener('console:updated', showDays);
showDays();
