// A tap on a message shows its tools, which a mouse gets by hovering.

$('#room')?.addEventListener('pointerover', (/** @type {PointerEvent} */ {pointerType}) => {
  document.documentElement.classList.toggle('touched', pointerType !== 'mouse');
});

$('#room')?.addEventListener('click', (/** @type {{target: Element}} */ {target}) => {
  if (!document.documentElement.classList.contains('touched') || target.closest('a:not(.from a), button, summary')) return;
  const tapped = target.closest('.messages > li:not(.tapped)');
  $('.tapped')?.classList.remove('tapped');
  tapped?.classList.add('tapped');
});
