// Messages that are edited or deleted change in place, and wherever the page quotes them. So do the status lines of orders.

/**
 * updateOrders replaces only the parts that differ, so that a report of progress takes no button from under a finger.
 * @param {Element} shown
 * @param {Element} next
 */
function updateOrders(shown, next) {
  if (shown.isEqualNode(next)) return;
  const isSameFrame = shown.matches('.orders, .order') && shown.cloneNode().isEqualNode(next.cloneNode());
  if (!isSameFrame || shown.childElementCount !== next.childElementCount) shown.replaceWith(next.cloneNode(true));
  else for (const [i, part] of [...shown.children].entries()) updateOrders(part, next.children[i]);
}

/** @param {HTMLElement[]} items */
function showRevised(items) {
  for (const log of items.length ? logs : []) {
    log.part('announce').textContent = '';
    log.steadily(() => {
      for (const item of items) {
        const excerpt = item.querySelector('.said')?.textContent?.trim().slice(0, 200);
        for (const quote of $$(`[data-root="${item.id}"] bdi:last-child`, log.chat)) quote.textContent = excerpt;
        if (log.part('composer')?.elements.thread_id.value === item.dataset.id) $('span', log.part('replying')).textContent = excerpt;
        const shown = log.itemAt(positionOf(item));
        const [before, after] = [shown, item].map(message => message?.querySelector('.orders'));
        if (before && after && shown.dataset.text === item.dataset.text) updateOrders(before, after);
        else shown?.replaceWith(Object.assign(item.cloneNode(true), {id: shown.id}));
      }
    });
  }
}
