// The server posts a notice for each change of a proposal. That is the cue to read the open cards again.

/** @param {Element} item */
async function refreshProposal(item) {
  const {load, steadily} = threadLog?.chat.contains(item) ? threadLog : roomLog;
  for (let failures = 0; item.isConnected; await pause(failures++)) {
    const {items, status} = await load({after: positionOf(item) - 1, whole: true});
    const shown = item.querySelector('.proposal'), fresh = items?.[0]?.id === item.id && $('.proposal', items[0]);
    if (shown && fresh && shown.getAttribute('data-state') !== fresh.dataset.state) steadily(() => shown.replaceWith(fresh));
    if (items || !passing(status)) return;
  }
}

let refreshingProposals = Promise.resolve(); // one at a time, so that an older state cannot arrive last

addEventListener('room:heard', event => {
  const heard = /** @type {CustomEvent<Element[]>} */ (event).detail;
  if (!heard.some(item => item.matches('[data-sender=signalbox]:has(.from .badge)'))) return;
  refreshingProposals = refreshingProposals.then(async () => {
    const open = $$('.messages > li:has(.proposal:is([data-state=pending], [data-state=running]))');
    for (const item of open.reverse()) await refreshProposal(item);
  });
});
