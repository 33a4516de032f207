// The files of this folder are joined in the order of their names and run as one module, after htmx.

const $ = (selector, root = document) => root.querySelector(selector);
const $$ = (selector, root = document) => [...root.querySelectorAll(selector)];
const base = document.documentElement.dataset.base;

// on handles the events of all elements that match, also those that come later.
function on(type, selector, handle) {
  document.addEventListener(type, event => {
    const element = event.target.closest?.(selector);
    if (element && !event.defaultPrevented) handle(element, event);
  });
}

const modified = event => event.ctrlKey || event.metaKey || event.shiftKey || event.altKey;

// A browser may refuse storage. A choice then lasts as long as the page.
function storage(name) {
  try { return window[name] ?? {}; } catch { return {}; }
}
const preferences = storage('localStorage');

// request calls htmx. answered gets the Response before it is swapped in, and may return false to prevent that.
function request(method, url, options, answered) {
  return htmx.ajax(method, url, {select: null, swap: 'innerHTML settle:0', ...options, answered});
}

// Links are ordinary navigations, so the history is the browser's.
htmx.config.history = false;

htmx.registerExtension('console', {
  // Only htmx gets the one policy that the page may have, and htmx fetches only from this origin. No text can become a script.
  init: api => api.initSecurity(window.trustedTypes?.createPolicy('console', {createHTML: html => html})),

  htmx_before_response(_, {ctx}) {
    const response = ctx.response.raw;
    const wanted = ctx.answered?.(response);
    if (!response.headers.has('Console-Signed-Out')) return wanted;
    askToSignIn();
    return false;
  },

  htmx_after_swap() {
    showTimes();
    document.dispatchEvent(new Event('console:updated'));
  },
});

// Page scripts may use htmx too.
window.htmx = htmx;
