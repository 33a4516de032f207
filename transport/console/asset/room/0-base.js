// The files of this folder are joined in the order of their names and run as one script, on the pages of rooms.
'use strict';

const $ = (selector, root = document) => root.querySelector(selector);
const $$ = (selector, root = document) => [...root.querySelectorAll(selector)];
const base = document.documentElement.dataset.base;
const chat = $('#chat');
const roomURL = (room, rest = '') => `${base}rooms/${room}${rest}`;

// A browser may refuse storage. What is kept here then lasts as long as the page.
const kept = (() => {
  try { return localStorage ?? {}; } catch { return {}; }
})();

function keep(key, value) {
  try { if (value) kept[key] = value; else delete kept[key]; } catch { /* the storage is full */ }
}

// call asks the console and returns {status, page, reason}. The status is 0 if nothing answered. The browser parses the answer
// and runs nothing of it, so no text passes through this script as HTML.
function call(method, url, {body, signal, timeout = 35000, progress} = {}) {
  return new Promise(resolve => {
    const request = Object.assign(new XMLHttpRequest(), {responseType: 'document', timeout});
    request.open(method, url);
    request.setRequestHeader('HX-Request', 'true');
    request.overrideMimeType('text/html; charset=utf-8'); // an answer without a type would be parsed as XML
    request.onloadend = () => {
      const reason = request.response?.querySelector('#heading .lead')?.textContent;
      // A 404 without a reason is a proxy's, which has no route while the server is down.
      resolve({status: request.status === 404 && !reason ? 0 : request.status, page: request.response, reason});
    };
    if (progress) request.upload.onprogress = progress;
    if (signal) signal.onabort = () => request.abort();
    request.send(body);
  });
}

// passing is whether the same request may succeed later: the line or the server is down, or the session is over for now.
const passing = status => [0, 401, 408, 429].includes(status) || status >= 500;

// pause waits longer after each failure, but not beyond a sign that the line is back.
function pause(failures) {
  return new Promise(resolve => {
    const over = new AbortController();
    const end = () => { over.abort(); resolve(); };
    setTimeout(end, Math.min(250 * 2 ** failures, 5000) * (1 + Math.random() / 2));
    for (const type of ['online', 'room:back']) addEventListener(type, end, {signal: over.signal});
  });
}

const whenVisible = () => new Promise(resolve => document.hidden ? document.addEventListener('visibilitychange', resolve, {once: true}) : resolve());
