// Messages that are edited or deleted change in place, and wherever the page quotes them.

/** @param {HTMLElement[]} items */
function showRevised(items) {
  if (!items.length) return;
  $('#announce').textContent = '';
  steadily(() => {
    for (const item of items) {
      const excerpt = item.querySelector('.said')?.textContent?.trim().slice(0, 200);
      for (const quote of $$(`[data-root="${item.id}"] bdi:last-child`)) quote.textContent = excerpt;
      if ($('#composer [name=thread_id]')?.value === item.dataset.id) $('#replying span').textContent = excerpt;
      document.getElementById(item.id)?.replaceWith(item);
    }
  });
}
