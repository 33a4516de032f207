// A thread is folded to a summary under its first message. A link to a reply, which has only its position, opens the thread.

/**
 * @param {Element} list
 * @param {HTMLElement[]} summaries
 */
function putSummaries(list, summaries) {
  for (const summary of summaries) {
    const root = list.querySelector(`:scope > [data-position="${summary.dataset.of}"] > .grow`);
    const shown = root?.querySelector('.thread-summary');
    const next = /** @type {Element} */ (summary.cloneNode(true));
    if (shown) updateSummary(shown, next);
    else root?.append(next);
  }
}

/**
 * updateSummary keeps the link, which may have the focus, and an unchanged answer, in which text may be selected.
 * @param {Element} shown
 * @param {Element} next
 */
function updateSummary(shown, next) {
  shown.querySelector('.replies')?.replaceChildren(...next.querySelector('.replies')?.childNodes ?? []);
  const before = shown.querySelector('.first-answer');
  const answer = next.querySelector('.first-answer');
  if (!answer?.isEqualNode(before)) {
    before?.remove();
    if (answer) shown.prepend(answer);
  }
  const position = next.getAttribute('data-shown');
  if (position) shown.setAttribute('data-shown', position);
  else shown.removeAttribute('data-shown');
}

/**
 * markAnswersRead marks the threads whose only reply is in view under its question.
 * @param {Element} scroller
 */
async function markAnswersRead(scroller) {
  for (const summary of scroller.querySelectorAll('[data-shown]')) {
    const view = scroller.getBoundingClientRect();
    const end = summary.querySelector('.first-answer')?.getBoundingClientRect().bottom ?? Infinity;
    const position = summary.getAttribute('data-shown');
    const root = summary.closest('li');
    if (!position || !root || end < view.top || end > view.bottom) continue;
    summary.removeAttribute('data-shown'); // one try: after a failure the thread stays unread
    const body = new URLSearchParams({position, thread_id: root.dataset.id ?? '', folded: 'true'});
    const {status} = await call('POST', roomURL(chat.dataset.room, '/read'), /** @type {any} */ ({body}));
    if (status === 204) await refreshSummary(positionOf(root));
  }
}

/** @param {number} position of a thread's first message */
async function refreshSummary(position) {
  if (!roomLog.itemAt(position)?.querySelector('.replies .unread')) return;
  const {items} = await roomLog.load({after: position - 1, whole: true});
  if (items?.length) roomLog.steadily(() => putSummaries(roomLog.messages, $$('.thread-summary', items[0])));
}

const soughtPosition = () => Number(/^#([1-9]\d{0,14})$/.exec(location.hash)?.[1] ?? 0);

/**
 * logWith returns the pane that shows a message. If none does, it goes to the page that has one and returns nothing.
 * @param {number} position
 */
async function logWith(position) {
  if (!folded || position === Number(threadLog?.chat.dataset.rootPosition)) return threadLog ?? roomLog;
  let item = threadLog?.itemAt(position) ?? roomLog.itemAt(position);
  for (let failures = 0; !item; failures++) {
    const {items, status} = await loadPiece({after: position - 1, whole: true});
    item = items?.[0];
    if (items || !passing(status)) break;
    await pause(failures);
  }
  const thread = item?.dataset.thread ?? '';
  const log = logs.find(log => log.thread === thread && log.chat.offsetParent);
  if (!log) location.replace(roomURL(chat.dataset.room, `${thread && `?thread=${thread}`}#${position}`));
  return log;
}

async function startLogs() {
  addEventListener('hashchange', async () => {
    const position = soughtPosition();
    if (position) (await logWith(position))?.show(position, {mark: true});
  });
  const position = soughtPosition();
  const sought = position ? await logWith(position) : undefined;
  if (position && !sought) return;
  // The browser may scroll to the fragment as late as the first frame after loading.
  if (position && document.readyState !== 'complete') await new Promise(resolve => addEventListener('load', resolve));
  if (position) await new Promise(resolve => requestAnimationFrame(() => setTimeout(resolve)));
  roomLog.start(sought === roomLog ? position : Number(threadLog?.chat.dataset.rootPosition));
  threadLog?.start(sought === threadLog ? position : 0);
}
