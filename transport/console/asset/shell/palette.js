// The palette shows the hits of the search page, and below them the buttons of this page.

const palette = $('#palette');
const choices = () => $$('.hits > :is(a, button)', palette);
const typed = () => $('input', palette).value.trim();
// Enter takes the first hit. An action comes before the offer to look further.
const firstChoice = () => choices().find(choice => !choice.matches('.further')) ?? choices()[0];
let typing, searched;

function openPalette() {
  palette.showModal();
  $('input', palette).select();
  search();
}

function offerActions(text) {
  const buttons = $$('#heading .actions :is(a, button), #filters .save, .menu [data-open]');
  $('#palette-actions').replaceChildren(...buttons.filter(button => button.textContent.toLowerCase().includes(text.toLowerCase())).map(button => {
    const choice = document.createElement('button');
    choice.append(...button.cloneNode(true).childNodes, Object.assign(document.createElement('small'), {textContent: 'Action'}));
    choice.onclick = () => {
      palette.close();
      button.click();
    };
    return choice;
  }));
}

async function search() {
  clearTimeout(typing);
  const text = typed();
  const hits = $('#palette-hits');
  const query = new URLSearchParams({q: text, project: document.documentElement.dataset.project});
  let found;
  await request('GET', `${base}search?${query}`, {source: hits, target: hits, select: '#content .hits'}, response => found = response.ok);
  if (text !== typed()) return;
  if (!found) hits.replaceChildren();
  searched = found ? text : null;
  offerActions(text);
  firstChoice()?.classList.add('first');
}

on('click', '.top .search', (_, event) => {
  if (modified(event)) return;
  event.preventDefault();
  openPalette();
});

on('input', '#palette', () => {
  clearTimeout(typing);
  typing = setTimeout(search, 150);
});

on('submit', '#palette form', async (form, event) => {
  event.preventDefault();
  if (searched !== typed()) await search();
  if (searched === typed()) firstChoice()?.click();
  else if (searched === null) form.submit(); // the page says what is wrong
});

on('keydown', '#palette', (_, event) => {
  const step = {ArrowDown: 1, ArrowUp: -1}[event.key];
  if (step) {
    event.preventDefault();
    const all = choices();
    const at = all.indexOf(all.includes(event.target) ? event.target : firstChoice());
    all.at((at + step) % all.length)?.focus();
  } else if (/^(\S|Backspace)$/.test(event.key)) {
    $('input', palette).focus();
  }
});
