// Messages that are edited or deleted change in place, and wherever the page quotes them.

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
        shown?.replaceWith(Object.assign(item.cloneNode(true), {id: shown.id}));
      }
    });
  }
}
