// Completion of @names, from those that the page shows now, and of !commands.

function openCompletions(input, part, typed) {
  const completions = part('completions');
  let completing; // {start, choices, index}

  function choicesFor(before) {
    if (/^![\w-]*$/.test(before)) {
      const all = [...part('typed-commands').options].map(({value, text, dataset}) => ({word: value, hint: text, rest: dataset.arguments}));
      return {start: 0, choices: all.filter(({word}) => word.startsWith(before.toLowerCase()))};
    }
    const typed = /(?:^|[\s(])@([^\s@]*)$/.exec(before)?.[1];
    if (typed === undefined) return {choices: []};
    const all = $$('#beside [data-mention]').map(({dataset}) => ({word: `@${dataset.mention}`, hint: dataset.hint}));
    all.push({word: '@everyone', hint: 'All users in this room, but no agents'});
    const wanted = typed.toLowerCase();
    const fits = ({word}) => [word.slice(1), ...word.slice(1).split(/[\s._-]+/)].some(part => part.toLowerCase().startsWith(wanted));
    return {start: before.length - typed.length - 1, choices: all.filter(fits).slice(0, 12)};
  }

  function offer(found = choicesFor(input.value.slice(0, input.selectionStart)), index = 0) {
    completing = found.choices.length ? {...found, index} : null;
    completions.hidden = !completing;
    completions.replaceChildren(...found.choices.map((choice, i) => {
      const option = Object.assign(document.createElement('li'), {id: `completion-${i}`, role: 'option', ariaSelected: String(i === index)});
      option.append(`${choice.word} ${choice.rest ?? ''}`, Object.assign(document.createElement('small'), {textContent: choice.hint}));
      option.onmousedown = event => { event.preventDefault(); complete(choice); };
      return option;
    }));
    if (completing) input.setAttribute('aria-activedescendant', `completion-${index}`);
    else input.removeAttribute('aria-activedescendant');
    completions.children[index]?.scrollIntoView({block: 'nearest'});
  }

  function complete({word, rest}) {
    input.setRangeText(`${word} ${rest?.startsWith('@') ? '@' : ''}`, completing.start, input.selectionStart, 'end');
    typed();
    offer();
  }

  // completes handles a key while choices are offered, and says whether it did.
  function completes(event) {
    if (!completing) return false;
    const {choices, index, start} = completing;
    const step = {ArrowDown: 1, ArrowUp: choices.length - 1}[event.key];
    const whole = input.value.slice(start, input.selectionStart) === choices[index].word && !choices[index].rest; // Enter sends it then
    if (step !== undefined) offer(completing, (index + step) % choices.length);
    else if (event.key === 'Escape') offer({choices: []});
    else if (!event.shiftKey && (event.key === 'Tab' || event.key === 'Enter' && !whole)) complete(choices[index]);
    else return false;
    event.preventDefault();
    return true;
  }

  for (const type of ['input', 'click']) input.addEventListener(type, () => offer());
  input.addEventListener('keyup', ({key}) => /^(ArrowLeft|ArrowRight|Home|End)$/.test(key) && offer());
  input.addEventListener('blur', () => offer({choices: []}));
  return {offer, completes};
}
