// Updates are morphed, so focus, selection, ticks and typed text stay by themselves. This keeps the rest.

const lingering = '[id][data-linger], [data-keep] > [id], :is(tr, li)[id]:is(:focus-within, :has(details[open], input:checked))';

// linger keeps the rows that an update would take from under the reader. They are struck through instead.
function linger(target, fragment) {
  const next = element => element?.id && fragment.getElementById(element.id);
  for (const row of $$(lingering, target)) {
    if (next(row)) continue;
    const siblings = [...row.parentElement.children];
    const list = next(row.parentElement) || next(siblings.find(next))?.parentElement;
    if (!list || 'same' in list.dataset) continue;
    const stub = row.cloneNode();
    stub.dataset.same = '';
    row.classList.add('gone');
    const above = siblings.slice(0, siblings.indexOf(row)).map(next).findLast(other => other?.parentElement === list);
    if (above) above.after(stub); else list.prepend(stub);
  }
}

htmx.registerExtension('morph', {
  htmx_before_swap(_, {tasks}) {
    for (const task of tasks) {
      showTimes(task.fragment);
      if (task.type !== 'partial') continue;
      if (task.target?.closest('main, #side, .top')) linger(task.target, task.fragment);
      else task.target = null; // the same id in a dialog
    }
  },
  htmx_before_morph_node: (_, {newNode}) => !newNode.hasAttribute?.('data-same'),
  htmx_before_morph_attr: (_, {attrName}) => !['open', 'data-copied', 'tabindex'].includes(attrName),
});
