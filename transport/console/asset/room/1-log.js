// A log is a window of at most a few hundred messages that slides over the room's history, so its length costs nothing.

const mostInWindow = 300;
const loadWithin = 2000; // pixels from an end of the window
const sameBreath = 5 * 60000; // a sender's messages within this time stand under one name
const folded = chat?.dataset.folded === 'true'; // replies show only in their thread
const pillSpace = 56; // pixels at the log's lower edge that "Newest" floats over
const pendingCard = '.proposal[data-state="pending"]';
const positionOf = item => Number(item?.dataset.position ?? 0);
const loads = new Set(); // for each request under way, the summaries of threads that arrived meanwhile
let revisionShown = Number($('#messages')?.dataset.revision); // of edits and deletions

// loadPiece fetches a piece of the log. It returns {status, reason} and, if that worked, the piece.
async function loadPiece(query, signal) {
  const known = revisionShown, overtaking = [];
  loads.add(overtaking);
  const {status, page, reason} = await call('GET', roomURL(chat.dataset.room, `/log?${new URLSearchParams(query)}`), {signal});
  loads.delete(overtaking);
  const list = status === 200 && page?.querySelector('.messages');
  if (!list) return {status: status === 200 ? 0 : status, reason};
  // Positions of a restored database may name other messages. What was typed is kept, and survives the reload.
  if (list.dataset.epoch !== $('#messages').dataset.epoch) await new Promise(() => location.reload());
  const revision = Number(list.dataset.revision);
  if (revisionShown !== known && revision < revisionShown) return loadPiece(query, signal); // an edit or a deletion overtook this piece
  document.dispatchEvent(new CustomEvent('console:adding', {detail: list}));
  putSummaries(list, overtaking);
  return {status, items: $$(':scope > :not([data-revised])', list), revised: $$(':scope > [data-revised]', list), revision,
    summaries: $$('#summaries > *', page), through: Number(list.dataset.through), head: Number(list.dataset.head), earlier: 'earlier' in list.dataset};
}

function showPicture(link) {
  const dialog = $('#picture');
  $('img', dialog)?.remove();
  dialog.append($('img', link).cloneNode());
  $('a', dialog).href = link.href;
  dialog.showModal();
}

// openLog runs the log of a pane: the room, or the thread beside it.
function openLog(chat) {
  const {thread} = chat.dataset;
  const part = name => $(`#${thread ? 'thread-' : ''}${name}`);
  const scroller = $('.log', chat);
  const messages = part('messages');
  const log = {
    chat, messages, thread, part,
    through: Number(messages.dataset.through), // the window lacks nothing up to here
    head: Number(messages.dataset.head),
    earlier: 'earlier' in messages.dataset,
    read: Number(chat.dataset.read),
    unreadFrom: Infinity, // where the line "New" stands
    unseen: 0, // messages that came while the reader was elsewhere
    pinned: true, // the reader is at the newest, and stays there
    loading: false,
    version: 0, // of the window: an answer for another one is dropped
  };

  const belowView = () => scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight;

  const load = query => loadPiece({...query, thread, folded});
  const itemAt = position => $(`:scope > [data-position="${position}"]`, messages);
  const isShown = () => chat.offsetParent !== null; // on a phone, a thread covers the room

  // steadily changes the window without moving what the reader looks at.
  function steadily(change) {
    const top = scroller.getBoundingClientRect().top;
    const anchor = [...messages.children].find(item => item.getBoundingClientRect().bottom > top);
    const before = anchor?.getBoundingClientRect().bottom; // not its top: it may lose the line with its sender
    change();
    const items = [...messages.children];
    const surplus = items.length - mostInWindow;
    if (surplus > 0 && (log.pinned || items.indexOf(anchor) > items.length / 2)) {
      items.slice(0, surplus).forEach(item => item.remove());
      log.earlier = true;
      log.version++;
    } else if (surplus > 0) {
      items.slice(-surplus).forEach(item => item.remove());
      log.through = positionOf(messages.lastElementChild);
    }
    arrange();
    if (log.pinned) scroller.scrollTop = scroller.scrollHeight;
    else if (anchor?.isConnected) scroller.scrollTop += anchor.getBoundingClientRect().bottom - before;
    look();
  }

  // arrange draws what depends on a message's neighbours.
  function arrange() {
    let previous, divided;
    for (const item of messages.children) {
      item.at ??= Date.parse($('time', item).dateTime);
      const first = !divided && item.dataset.sender && !('own' in item.dataset) && positionOf(item) >= log.unreadFrom;
      divided ||= first;
      item.classList.toggle('first-unread', Boolean(first && (previous || !log.earlier || positionOf(item) === log.unreadFrom)));
      item.classList.toggle('follows', Boolean(!first && item.dataset.sender && item.dataset.sender === previous?.dataset.sender &&
        item.at - previous.at < sameBreath && !previous.id.startsWith('root') && !$('.root, .from .badge', item)));
      item.classList.toggle('continues', Boolean(previous) && item.dataset.thread === (previous.dataset.thread ?? previous.dataset.id));
      previous = item;
    }
    dispatchEvent(new Event('room:arranged'));
  }

  // extend appends a piece that was asked for after a position, if it joins the window.
  function extend(after, piece) {
    steadily(() => {
      if (after <= log.through) {
        messages.append(...piece.items.filter(item => positionOf(item) > log.through));
        log.through = Math.max(log.through, piece.through);
      }
    });
  }

  // show brings a message into view, or without a position the newest.
  async function show(position, {block = 'center', mark = false} = {}) {
    const near = () => [...messages.children].find(item => positionOf(item) >= position);
    const inWindow = position ? position <= log.through && (!log.earlier || position >= positionOf(messages.firstElementChild)) : log.through >= log.head;
    if (!inWindow) {
      const version = ++log.version;
      const piece = await load(position ? {before: position + 50} : {});
      if (!piece.items || version !== log.version) return;
      messages.replaceChildren(...piece.items);
      Object.assign(log, {through: piece.through, earlier: piece.earlier, version: version + 1});
      arrange();
    }
    const item = position && near();
    $('.sought', messages)?.classList.remove('sought');
    if (item && mark) item.classList.add('sought');
    if (mark) scrollTo(0, 0); // the browser follows a fragment by scrolling the whole page too
    scroller.scrollTop = item ? scroller.scrollTop + item.getBoundingClientRect().top - scroller.getBoundingClientRect().top -
      (block === 'center' ? spaceAbove(item) : 48) : scroller.scrollHeight;
    scrolled();
  }

  // spaceAbove shrinks so that a tall message fits. A card that is taller than the log shows its end, which has the buttons.
  function spaceAbove(item) {
    const space = Math.min(scroller.clientHeight / 3, scroller.clientHeight - item.offsetHeight);
    return $(pendingCard, item) ? space : Math.max(space, 0);
  }

  function pillCoversCard() {
    const edge = scroller.getBoundingClientRect().bottom;
    return $$(pendingCard, messages).map(card => card.getBoundingClientRect()).some(box => box.top < edge && box.bottom > edge - pillSpace);
  }

  function scrolled() {
    log.pinned = log.through >= log.head && belowView() < 24;
    look();
  }

  // look does what follows from the reader's place.
  function look() {
    if (log.pinned && log.through >= log.head) log.unseen = 0;
    part('to-newest').hidden = log.pinned || pillCoversCard() || !log.unseen && log.through >= log.head && belowView() < scroller.clientHeight / 2;
    $('span', part('to-newest')).textContent = log.unseen ? `${log.unseen} new` : 'Newest';
    markRead.timer ||= setTimeout(markRead, 500);
    fill();
  }

  // fill loads more when the reader nears an end of the window.
  async function fill(failures = 0) {
    const older = log.earlier && messages.firstElementChild && scroller.scrollTop < loadWithin;
    if (log.loading || !isShown() || !older && !(log.through < log.head && belowView() < loadWithin)) return;
    log.loading = true;
    const {version, through} = log;
    const piece = await load(older ? {before: positionOf(messages.firstElementChild)} : {after: through});
    if (!piece.items && !passing(piece.status)) return;
    if (!piece.items) await pause(failures);
    log.loading = false;
    if (!piece.items || version !== log.version) return fill(failures + !piece.items);
    if (!older) return extend(through, piece);
    steadily(() => {
      messages.prepend(...piece.items);
      log.earlier = piece.earlier;
    });
  }

  async function markRead() {
    const bottom = scroller.getBoundingClientRect().bottom;
    const position = log.pinned ? log.through : positionOf([...messages.children].findLast(item => item.getBoundingClientRect().top < bottom - 24));
    const reading = 'marks' in chat.dataset && !document.hidden && isShown();
    if (reading && !thread) markAnswersRead(scroller);
    const due = reading && position > log.read;
    const marked = due && (await call('POST', roomURL(chat.dataset.room, '/read'), {body: new URLSearchParams({position, thread_id: thread, folded})})).status === 204;
    if (marked) log.read = position;
    if (marked && thread) refreshSummary(Number(chat.dataset.rootPosition));
    markRead.timer = marked && setTimeout(markRead, 500); // the reader may have gone on meanwhile
  }

  // fit gives the room the rest of the screen, also above a phone's keyboard.
  function fit() {
    const margin = innerWidth > 640 ? 16 : 0;
    chat.style.height = `${visualViewport.height * visualViewport.scale - chat.getBoundingClientRect().top - scrollY - margin}px`;
    if (log.pinned) scroller.scrollTop = scroller.scrollHeight;
  }

  // hear takes its share of what was said in the room after a position.
  function hear(after, piece) {
    const items = piece.items.filter(item => positionOf(item) > log.head && (!folded || (item.dataset.thread ?? '') === thread));
    const news = items.filter(item => item.dataset.sender && !('own' in item.dataset));
    log.unseen += news.length;
    const from = Math.max(after, log.head);
    log.head = Math.max(log.head, piece.through);
    if (news.length) part('announce').textContent = `${$('.from b', news.at(-1)).textContent}: ${$('.said', news.at(-1)).textContent.slice(0, 300)}`;
    extend(from, {...piece, items});
  }

  // start shows a message, or else the first unread one. Nothing counts as read before that.
  async function start(position) {
    if (position) await show(position, {mark: true});
    else if (/[?&](before|after)=/.test(location.search) || log.unreadFrom === Infinity) scrolled();
    else await show(log.unreadFrom, {block: 'start'});
    markRead.timer = setTimeout(markRead, 500);
  }

  if ('marks' in chat.dataset && log.read < log.head) log.unreadFrom = log.read + 1;
  markRead.timer = true;
  scroller.classList.add('managed');
  fit();
  arrange();
  scroller.scrollTop = /[?&]after=/.test(location.search) ? 0 : scroller.scrollHeight;
  scroller.addEventListener('scroll', scrolled, {passive: true});
  const resized = new ResizeObserver(() => log.pinned && (scroller.scrollTop = scroller.scrollHeight));
  [scroller, scroller.firstElementChild].forEach(element => resized.observe(element));
  visualViewport.addEventListener('resize', fit);
  document.addEventListener('console:updated', fit);
  part('to-newest').addEventListener('click', () => show());
  messages.addEventListener('click', event => {
    const link = event.target.closest('.picture');
    if (!link || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    showPicture(link);
  });
  return Object.assign(log, {hear, itemAt, load, scrolled, show, start, steadily});
}

const logs = $$('.chat:has(.log)').map(openLog);
const [roomLog, threadLog] = logs;
