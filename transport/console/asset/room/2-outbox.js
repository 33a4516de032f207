// What was sent waits here, in order, until the server has it. It is kept in the browser's database with its files, so it outlasts
// the tab, and it has a request id, so it is stored once however often it is sent.

const composer = $('#composer');
const visitor = composer?.elements.visitor.value;
const outbox = []; // of {id, visitor, room, thread, body, files, at, uploads, refused}
const rows = new Map(); // their elements, by id
const remarks = new Map(); // on messages that were sent from here, by position

// openStore returns a function that gives the result of a request once it is committed, and undefined if the browser keeps nothing.
function openStore(databaseName, name) {
  const database = new Promise(resolve => {
    if (!composer) return resolve();
    const opening = indexedDB.open(databaseName);
    opening.onupgradeneeded = () => opening.result.createObjectStore(name, {keyPath: 'id'});
    opening.onsuccess = () => resolve(Object.assign(opening.result, {onversionchange: () => opening.result.close()}));
    opening.onerror = () => resolve();
  }).catch(() => {});
  return async ask => {
    const transaction = (await database)?.transaction(name, 'readwrite');
    if (!transaction) return;
    const request = ask(transaction.objectStore(name));
    return new Promise(resolve => {
      transaction.oncomplete = () => resolve(request.result);
      transaction.onabort = () => resolve();
    });
  };
}

const stored = openStore('signalbox', 'outbox');

const unsaved = new Set(); // ids
async function save(entry, inStore = stored) {
  unsaved.add(entry.id);
  if (await inStore(store => store.put(entry)).catch(() => {})) unsaved.delete(entry.id);
}

function forget(entry, inStore = stored) {
  if (outbox.includes(entry)) outbox.splice(outbox.indexOf(entry), 1);
  unsaved.delete(entry.id);
  inStore(store => store.delete(entry.id)).catch(() => {});
}

function hideRow(id) {
  rows.get(id)?.remove();
  rows.delete(id);
}

const logFor = entry => logs.find(log => entry.room === chat.dataset.room && (!folded || log.thread === entry.thread));

// tell shows a message that waits for this room. One that was refused shows in every room: its own may be archived or gone.
function tell(entry, state) {
  const here = entry.room === chat.dataset.room;
  if (!here && !entry.refused || !outbox.includes(entry)) return;
  if (!rows.has(entry.id)) {
    const log = logFor(entry) ?? logs.at(-1);
    const row = $('#pending').content.firstElementChild.cloneNode(true);
    $('.typed', row).textContent = [entry.body, ...entry.files.map(file => `Attached: ${file.name}`)].join('\n').trim();
    const drop = () => { forget(entry); hideRow(entry.id); };
    $('[data-discard]', row).onclick = drop;
    $('[data-edit]', row).onclick = () => { log.takeBack(entry); drop(); };
    $('[data-edit]', row).hidden = !here || Boolean(log.thread) && log.thread !== entry.thread; // it would go astray
    rows.set(entry.id, log.part('outbox').appendChild(row));
  }
  rows.get(entry.id).classList.toggle('refused', Boolean(entry.refused));
  $('small', rows.get(entry.id)).textContent = entry.refused ? `Not sent${here ? '' : ', to another room'}. ${entry.refused}` : state;
}

async function upload(entry) {
  const body = new FormData();
  entry.files.forEach(file => body.append('files', file));
  const stalled = new AbortController();
  let patience;
  const progress = ({loaded, total}) => {
    tell(entry, `Uploading, ${Math.floor(100 * loaded / total)} %`);
    clearTimeout(patience);
    patience = setTimeout(() => stalled.abort(), 60000);
  };
  progress({loaded: 0, total: 1});
  const answer = await call('POST', roomURL(entry.room, '/media'), {body, progress, timeout: 0, signal: stalled.signal});
  clearTimeout(patience);
  if (answer.status !== 201 || !answer.page) return answer;
  entry.uploads = $$('data', answer.page).map(upload => upload.value);
  if (outbox.includes(entry)) await save(entry);
}

async function post(entry) {
  const failed = entry.files.length && !entry.uploads && await upload(entry);
  if (failed) return failed;
  const body = new URLSearchParams({request_id: entry.id, visitor: entry.visitor, thread_id: entry.thread, body: entry.body});
  entry.uploads?.forEach(id => body.append('upload_ids', id));
  return call('POST', roomURL(entry.room, '/say'), {body});
}

async function flush() {
  if (flush.running) return;
  flush.running = true;
  for (let entry, failures = 0; entry = outbox.find(entry => !entry.refused);) {
    const {status, page, reason} = await post(entry);
    const said = status === 200 && page?.getElementById('said');
    if (!said && (passing(status) || status === 200)) {
      outbox.forEach(entry => tell(entry, status === 401 ? 'Waiting for you to sign in' : 'Waiting for the connection'));
      await pause(failures++);
      continue;
    }
    failures = 0;
    if (said) {
      tell(entry, 'Sent');
      forget(entry);
      if (entry.room === chat.dataset.room && said.children.length) remarks.set(said.dataset.position, [...said.children]);
      withdrawRemarks();
      if (!logFor(entry)) hideRow(entry.id); // it will not show here
      settle();
    } else if (outbox.includes(entry)) {
      entry.refused = reason || `The server responded with status ${status}.`;
      tell(entry);
      await save(entry);
    }
  }
  flush.running = false;
}

// settle takes out of the outbox what stands in the log: that is proof too, when the answer to a post was lost.
function settle(items = $$('.messages > li')) {
  for (const item of items.filter(item => item.dataset.own)) {
    const entry = outbox.find(entry => entry.id === item.dataset.own);
    if (entry) forget(entry);
    hideRow(item.dataset.own);
    if (remarks.has(item.id)) $('.grow', item).append(...remarks.get(item.id));
  }
}

// withdrawRemarks takes back "was not listening" once that agent works or speaks.
function withdrawRemarks(speakers = []) {
  const active = [...speakers, ...$$('.order[data-state=running]').map(order => order.dataset.agent)];
  for (const remark of [...remarks.values()].flat()) remark.hidden ||= active.includes(remark.dataset.agent);
}

// randomUUID needs HTTPS, which a server at home may not have.
function newID() {
  const digits = [...crypto.getRandomValues(new Uint8Array(16))].map(byte => byte.toString(16).padStart(2, '0')).join('');
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

const restored = composer && stored(store => store.getAll()).catch(() => {}).then((all = []) => {
  outbox.unshift(...all.filter(entry => entry.visitor === visitor && !outbox.some(({id}) => id === entry.id)).sort((a, b) => a.at - b.at));
  outbox.forEach(entry => tell(entry, 'Sending…'));
  settle();
  flush();
});

async function send({body, files, thread}) {
  const entry = {id: newID(), visitor, room: chat.dataset.room, thread, body, files, at: Math.max(Date.now(), ...outbox.map(({at}) => at + 1))};
  outbox.push(entry);
  tell(entry, 'Sending…');
  await save(entry);
  restored.then(flush);
}

if (composer) {
  addEventListener('room:heard', ({detail}) => settle(detail));
  addEventListener('room:heard', ({detail}) => withdrawRemarks(detail.filter(item => !$('.from .badge', item)).flatMap(item => item.dataset.sender ?? [])));
  addEventListener('room:arranged', () => (rows.size || remarks.size) && settle());
  addEventListener('beforeunload', event => unsaved.size && event.preventDefault());
}
