// Ages and clock times are made here from <time datetime>, so that they go on while nothing arrives.

// Ages count by the server's clock, which made the times.
const skew = document.documentElement.dataset.now - performance.timeOrigin - (performance.getEntriesByType('navigation')[0]?.responseStart ?? 0);
const serverNow = () => Date.now() + skew;
let stoppedAt = null; // ages stand still while the page is stale
let formats;

function useZone(timeZone) {
  const format = options => new Intl.DateTimeFormat('en-GB', {timeZone, ...options});
  const clock = {hour: '2-digit', minute: '2-digit', second: '2-digit'};
  const day = {day: 'numeric', month: 'short', ...clock};
  const minute = {second: undefined};
  formats = {today: format({...clock, ...minute}), earlier: format({...day, ...minute}), date: format({dateStyle: 'short'}),
    clock: format(clock), day: format(day), full: format({...day, year: 'numeric', timeZoneName: 'short'})};
  const zone = document.documentElement.dataset.zone = formats.clock.resolvedOptions().timeZone;
  document.cookie = `signalbox_zone=${zone}; path=${base}; max-age=31536000; samesite=lax`; // forms read times in it
  $('#zone')?.replaceChildren(zone.replaceAll('_', ' '));
  $$('time[title]').forEach(time => time.removeAttribute('title'));
  showTimes();
}

function age(ms) {
  const seconds = Math.abs(ms) / 1000;
  if (ms > -1000 && ms < 5000) return 'just now';
  const [size, unit] = seconds < 60 ? [1, 's'] : seconds < 3600 ? [60, 'min'] : seconds < 172800 ? [3600, 'h'] : [86400, 'days'];
  const span = `${Math.floor(seconds / size)} ${unit}`;
  return ms < 0 ? `in ${span}` : `${span} ago`;
}

/** @param {number} ms */
function elapsed(ms) {
  const s = Math.max(0, Math.floor(ms / 1000)), min = Math.floor(s / 60), h = Math.floor(min / 60);
  return s < 60 ? `${s} s` : min < 60 ? `${min} min ${s % 60} s` : h < 48 ? `${h} h ${min % 60} min` : `${Math.floor(h / 24)} days`;
}

function showTimes(root = document) {
  const now = stoppedAt ?? serverNow();
  for (const time of $$('time[data-ago], time[datetime]:not([title])', root)) {
    const at = Date.parse(time.dateTime);
    if (isNaN(at)) continue;
    time.title ||= formats.full.format(at);
    const format = !('said' in time.dataset) ? formats.day : formats.date.format(at) === formats.date.format(now) ? formats.today : formats.earlier;
    const text = 'ago' in time.dataset ? (time.dataset.ago ? elapsed : age)(now - at) : Math.abs(now - at) > 180 * 86400e3 ? time.title : format.format(at);
    const exact = time.dataset.fraction ? text.replace(/:\d\d:\d\d/, `$&${time.dataset.fraction}`) : text;
    if (time.textContent !== exact) time.textContent = exact;
  }
}

try { useZone(preferences.signalboxZone || undefined); } catch { useZone(); } // a zone that this browser no longer knows
setInterval(() => document.hidden || showTimes(), 1000);
document.addEventListener('console:adding', ({detail}) => showTimes(detail)); // a page's own script is about to insert this

on('change', '#use-zone', select => {
  preferences.signalboxZone = select.value;
  useZone(select.value || undefined);
  document.dispatchEvent(new Event('console:updated'));
});

function offerZones(select) {
  if (select.length > 1) return;
  for (const zone of new Set(['UTC', ...Intl.supportedValuesOf('timeZone')])) select.add(new Option(zone.replaceAll('_', ' '), zone));
  select.value = preferences.signalboxZone ?? '';
}
