// The page's stream. hx-sse reads it and swaps the updates in. Connecting is done here, because each attempt tells the server
// what the page has by then, and because the first attempt must be repeated too.

const staleAfter = 20000; // of silence; a ping comes every 15 s
const lostAfter = 3000; // without a connection: a quick restart goes unnoticed
const liveSwitch = $('#live');
const tab = storage('sessionStorage');
const stream = {source: null, abort: null, heard: serverNow(), failures: 0, retry: 0, silence: 0, lost: 0};
const labels = {connecting: 'Connecting', live: 'Live', paused: 'Paused', moved: 'Live in a newer tab', stale: 'Not live'};

function showState(state, warning, button, act) {
  liveSwitch.dataset.state = state;
  liveSwitch.textContent = labels[state];
  liveSwitch.title = ['paused', 'moved'].includes(state) ? 'Resume live updates' : 'Pause live updates';
  document.body.classList.toggle('stale', state === 'stale');
  stoppedAt = state === 'stale' ? stream.heard : null;
  $('#banner').hidden = !warning;
  if (warning && $('#banner p').textContent !== warning) $('#banner p').textContent = warning;
  Object.assign($('#banner button'), {textContent: button, onclick: act});
}

function showStale() {
  showState('stale', `Not live since ${formats.clock.format(stream.heard)}, trying again.`, 'Try now', connect);
}

function disconnect() {
  clearTimeout(stream.retry);
  clearTimeout(stream.silence);
  stream.source?.remove();
  stream.abort?.();
  stream.source = stream.abort = null;
}

// stop ends the stream on purpose.
function stop(...state) {
  disconnect();
  stream.lost = clearTimeout(stream.lost);
  showState(...state);
}

function connectLater() {
  disconnect();
  stream.lost ||= setTimeout(showStale, lostAfter);
  stream.retry = setTimeout(connect, Math.min(500 * 2 ** stream.failures++, 4000) * (1 + Math.random() / 2));
}

function expectPing() {
  clearTimeout(stream.silence);
  stream.silence = setTimeout(() => { showStale(); connect(); }, staleAfter);
}

async function connect() {
  if (!liveSwitch) return;
  if (tab.signalboxPaused || $('#scan[data-costly]')) return stop('paused');
  if (document.hidden) return stop('connecting');
  disconnect();
  expectPing();
  const source = stream.source = document.body.appendChild(document.createElement('div'));
  source.addEventListener('htmx:before:request', ({detail}) => {
    // A running stream is cancelled at its reader: hx-sse reports an abort as an unhandled rejection.
    stream.abort = detail.ctx.request.abort;
    source.addEventListener('htmx:sse:after:connection', ({detail}) => stream.abort = () => detail.connection.reader?.cancel());
  });
  source.addEventListener('htmx:sse:after:message', ({detail}) => hear(detail.message));
  const {has, build, project} = {...document.documentElement.dataset, ...liveSwitch.dataset};
  const query = new URLSearchParams({view: shownAddress, pin: pin(), has, build, project});
  let signedOut;
  await request('GET', `${base}live?${query}`, {source, swap: 'none'}, refusal => {
    signedOut = refusal.status === 401;
    return false;
  });
  if (stream.source !== source) return;
  if (signedOut) stop('stale', 'You are signed out.', 'Sign in', askToSignIn);
  else connectLater();
}

function hear({event, data, id}) {
  const reload = ['Reload', () => location.reload()];
  switch (event) {
    case 'moved': return stop('moved');
    case 'updated': return stop('stale', 'Signalbox was updated, reload to continue.', ...reload);
    case 'ended': return stop('stale', `This page is no longer live. ${data}`, ...reload);
    case 'signed-out': // the next attempt finds out whether another tab has signed in since
    case 'failed': return;
    case 'ping':
      stream.failures = 0;
      stream.lost = clearTimeout(stream.lost);
      showState('live');
      if (data >= 5) liveSwitch.append(`, every ${data} s`);
      break;
    default: liveSwitch.dataset.has = id;
  }
  stream.heard = serverNow();
  expectPing();
}

on('click', '#live', () => {
  tab.signalboxPaused = ['paused', 'moved'].includes(liveSwitch.dataset.state) ? '' : 'yes';
  connect();
});
document.addEventListener('visibilitychange', connect);
addEventListener('online', connect);
addEventListener('focus', () => liveSwitch?.dataset.state === 'moved' && connect());
addEventListener('pagehide', disconnect);
connect();
