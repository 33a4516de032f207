// One request at a time follows the room for both panes, since a browser opens only six connections to a host.

// follow waits for what is said next, for as long as the page is looked at. Every request names the position that it has, so a
// break of any length leaves no gap.
async function follow() {
  for (let failures = 0; ;) {
    if (document.hidden) {
      await whenVisible();
      for (const log of logs) log.unreadFrom = 'marks' in log.chat.dataset ? log.read + 1 : Infinity;
    }
    const hidden = new AbortController();
    document.addEventListener('visibilitychange', () => hidden.abort(), {signal: hidden.signal});
    const after = roomLog.head;
    const query = {after, revised_after: revisionShown, wait: failures ? 0 : 20, all: true, thread: threadLog?.thread ?? ''};
    const piece = await loadPiece(query, hidden.signal);
    hidden.abort();
    if (!piece.items && !passing(piece.status)) return shutOut(piece.reason);
    if (!piece.items) {
      await pause(failures++);
      continue;
    }
    if (failures) dispatchEvent(new Event('room:back'));
    failures = 0;
    revisionShown = piece.revision;
    showRevised(piece.revised);
    dispatchEvent(new CustomEvent('room:heard', {detail: piece.items}));
    for (const log of logs) log.hear(after, piece);
    for (const overtaking of loads) overtaking.push(...piece.summaries);
    roomLog.steadily(() => putSummaries(roomLog.messages, piece.summaries));
  }
}

function shutOut(reason = 'This room can no longer be read.') {
  (threadLog ?? roomLog).chat.append(Object.assign(document.createElement('p'), {className: 'note bad', role: 'alert', textContent: reason}));
}

if (roomLog) {
  startLogs();
  follow();
}
