// Long messages are folded. Of a very long one the page has only the beginning, until the reader unfolds it.

/**
 * @param {Element} button
 * @param {Element} said
 */
async function toggleFold(button, said) {
  const unfold = said.classList.contains('folded');
  if (said.classList.contains('partial')) {
    button.textContent = 'Loading…';
    const {items} = await loadPiece({after: positionOf(said.closest('li')) - 1, whole: true});
    if (!items?.length) {
      button.textContent = 'Could not load the full message. Try again';
      return;
    }
    said.replaceChildren(...$('.said', items[0]).childNodes);
    said.classList.remove('partial');
  }
  said.classList.toggle('folded', !unfold);
  button.ariaExpanded = String(unfold);
  button.textContent = unfold ? 'Show less' : 'Show full message';
  if (!unfold) button.scrollIntoView({block: 'nearest'});
  logs.find(log => log.chat.contains(said))?.scrolled(); // or a log that was at its end would jump to the end of the message
}

$('#room')?.addEventListener('click', (/** @type {{target: Element}} */ {target}) => {
  if (target.matches('[data-fold]') && target.previousElementSibling) toggleFold(target, target.previousElementSibling);
});
