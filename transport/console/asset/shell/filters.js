// Filters apply as they are changed, in place, so that the focus stays in them.

let filtering; // the address that is being loaded

async function applyFilters(form) {
  const query = new URLSearchParams(new FormData(form));
  const before = new URLSearchParams(location.search);
  for (const input of form.elements) {
    // An empty value is left out, unless it may override a default.
    const was = input.options ? $('[selected]', input)?.value : input.defaultValue;
    if (!input.value && !was && !before.has(input.name)) query.delete(input.name);
  }
  const address = form.getAttribute('action') + (query.size ? `?${query}` : '');
  if (address === filtering) return; // Enter is both a change and a submit
  filtering = address;
  if ($$('script[src]').length > 1) return location.assign(address); // the page's own script starts afresh
  disconnect();
  form.ariaBusy = 'true';
  let shown; // its address, which is another one if a search was redirected to its filter
  await request('GET', address, {source: $('main'), target: '#content', select: '#content', swap: 'outerMorph'}, response => {
    if (response.ok) shown = response.redirected ? response.url.slice(location.origin.length) : address;
    return response.ok;
  });
  if (filtering !== address) return;
  filtering = form.ariaBusy = null;
  if (shown) {
    if (shown !== shownAddress) history.pushState(null, '', shown);
    $('#act').elements.from.value = shownAddress = shown;
    if (liveSwitch) liveSwitch.dataset.has = '';
    connect();
  } else {
    location.assign(address); // which says what is wrong
  }
}

on('change', '#filters', applyFilters);
on('submit', '#filters', (form, event) => {
  event.preventDefault();
  applyFilters(form);
});

on('change', '[data-all]', all => $$('[type=checkbox]', all.closest('table')).forEach(box => box.checked = all.checked));
