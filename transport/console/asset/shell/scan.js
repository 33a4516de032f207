// A search or a count that must scan goes on in short requests, so that it shows what it has found and can be stopped.

const scanPageRows = 100;
/** @type {{next: string, running: boolean}} Replacing it abandons the request in flight. */
let currentScan = {next: '', running: false};

/** @param {string} status */
function showScan(status) {
  $('#scan').hidden = false;
  $('#scan [role=status]').textContent = status;
  $('#scan button').textContent = currentScan.running ? 'Stop' : 'Continue';
}

/** @param {string} status */
function pauseScan(status) {
  currentScan = {next: currentScan.next, running: false};
  showScan(status);
}

/**
 * @param {string} url
 * @returns {Promise<any>} an element around the step's page, which is empty if the request failed
 */
async function loadScanStep(url) {
  const step = document.body.appendChild(document.createElement('div'));
  step.hidden = true;
  await request('GET', url, {source: step, target: step, select: '#content'}, (/** @type {Response} */ response) => response.ok);
  step.remove();
  return step;
}

/** @param {any} step */
function addScannedRows(step) {
  const rows = $$('#task-rows > tr', step);
  if (rows.length) $('#content .lead')?.remove(); // it has counted the first rows
  if ($('#task-rows')) $('#task-rows').append(...rows);
  else if (rows.length || !$('#pager [rel=next]', step)) $('#no-tasks').replaceWith(...$$('#tasks, #exports, #no-tasks', step));
  $('#pager').replaceChildren(...$$('#pager > a:not([rel])'), ...$('#pager', step).children);
}

/** @param {string} url */
async function runScan(url) {
  const scan = currentScan = {next: url, running: true};
  const counts = new URL(url, location.href).searchParams.get('scan') === 'totals';
  const enough = $$('#task-rows > tr').length + scanPageRows;
  Object.assign($('#scan').dataset, {next: '', costly: ''});
  connect(); // which ends live updates now
  showScan(counts ? 'Counting older tasks…' : 'Searching older tasks…');
  while (scan.next) {
    if ($$('#task-rows > tr').length >= enough) return pauseScan('Older tasks may match too.');
    const step = await loadScanStep(scan.next);
    if (scan !== currentScan) return;
    if (!$('#scan', step)) return pauseScan('The last request failed, so the results are incomplete.');
    if (counts) $('#totals').replaceWith(...$$('#totals', step));
    else addScannedRows(step);
    $('#scan .muted').replaceWith($('#scan .muted', step));
    scan.next = $('#scan', step).dataset.next;
  }
  const uncounted = $('#totals a[data-scan]');
  if (uncounted) runScan(uncounted.dataset.scan);
  else $('#scan').hidden = true;
}

function startScan() {
  const url = $('main #scan')?.dataset.next;
  if (url) runScan(url);
}

on('click', '#scan button', () => currentScan.running ? pauseScan('Stopped. The results are incomplete.') : runScan(currentScan.next));
on('click', 'a[data-scan], #pager a[href$="&scan=all"]', (/** @type {HTMLAnchorElement} */ link, /** @type {MouseEvent} */ event) => {
  if (modified(event)) return;
  event.preventDefault();
  runScan(link.dataset.scan ?? link.href.replace(/all$/, 'rows'));
});
for (const type of ['change', 'submit']) {
  document.addEventListener(type, () => {
    if ($('#filters')?.ariaBusy) currentScan = {next: '', running: false};
  });
}
document.addEventListener('console:updated', startScan);
startScan();
