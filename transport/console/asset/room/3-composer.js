// Typing: the draft, replies and files.

// Like a draft's text, its files outlast the page, which opening a thread replaces. Signing out deletes their database.
const draftFiles = openStore('signalbox-drafts', 'files');

function openComposer(log) {
  const {chat, messages, part, show} = log;
  const composer = part('composer');
  const input = composer.elements.body;
  const draftKey = `signalboxDraft ${visitor} ${chat.dataset.room} ${chat.dataset.thread}`;
  const attached = new Map(); // files by their element
  const {offer, completes} = openCompletions(input, part, typed);

  function typed() {
    input.style.height = '';
    input.style.height = `${input.scrollHeight + 2}px`;
    keep(draftKey, input.value);
  }

  function refuse(reason) {
    Object.assign(part('refusal'), {hidden: !reason, textContent: reason});
  }

  function replyTo(id, words) {
    composer.elements.thread_id.value = id ?? chat.dataset.thread;
    part('replying').hidden = !id || Boolean(chat.dataset.thread);
    $('span', part('replying')).textContent = words;
  }

  // A reply by itself addresses no agent.
  function addressSender(item) {
    const name = $('.from b', item)?.textContent;
    if (!input.value && $$('#room-agents [data-mention]').some(agent => agent.dataset.mention === name)) input.value = `@${name} `;
  }

  function attach(files) {
    refuse('');
    for (const file of files) {
      const {files: most, fileBytes} = composer.dataset;
      if (file.size > fileBytes) refuse(`${file.name} is too large: a file may have ${Number((fileBytes / 2 ** 20).toPrecision(3))} MiB.`);
      else if (attached.size >= most) refuse(`A message may have ${most} files.`);
      else attached.set(part('attached').appendChild(chipOf(file)), file);
    }
    part('attached').hidden = !attached.size;
    (attached.size ? save : forget)({id: draftKey, files: [...attached.values()]}, draftFiles);
  }

  function chipOf(file) {
    const chip = $('#attachment').content.firstElementChild.cloneNode(true);
    $('bdi', chip).textContent = file.name;
    $('button', chip).ariaLabel = `Remove ${file.name}`;
    $('button', chip).onclick = () => { attached.delete(chip); chip.remove(); attach([]); input.focus(); };
    // A canvas, because the page may load pictures from the server only.
    createImageBitmap(file).then(picture => {
      const canvas = Object.assign(document.createElement('canvas'), {height: 56, width: Math.min(112, Math.ceil(56 * picture.width / picture.height))});
      canvas.getContext('2d').drawImage(picture, 0, 0, 56 * picture.width / picture.height, 56);
      picture.close();
      chip.firstElementChild.replaceWith(canvas);
    }, () => {}); // no picture
    return chip;
  }

  // takeBack puts a message that was refused into the composer again.
  function takeBack({body, files, thread}) {
    input.value = [body, input.value].filter(Boolean).join('\n');
    attach(files);
    replyTo(thread || undefined, 'In a thread');
    typed();
    input.focus();
  }

  async function submit() {
    const message = {body: input.value.trimEnd().replace(/^\n+/, ''), files: [...attached.values()], thread: composer.elements.thread_id.value};
    if (!message.body && !message.files.length) return;
    input.value = input.style.height = '';
    attached.clear();
    part('attached').replaceChildren();
    attach([]);
    replyTo();
    offer();
    log.unreadFrom = Infinity;
    const saved = send(message);
    show();
    await saved;
    typed(); // the draft goes only now
  }

  log.takeBack = takeBack;
  const touch = matchMedia('(pointer: coarse)').matches; // there Enter makes a new line, and the keyboard must not open by itself
  input.value ||= kept[draftKey] ?? '';
  draftFiles(store => store.get(draftKey)).then(draft => draft && attach(draft.files), () => {});
  if (log.thread && messages.children.length === 1) addressSender(messages.firstElementChild);
  typed();
  if (!touch) input.focus({preventScroll: true});
  input.addEventListener('input', typed);
  input.addEventListener('keydown', event => {
    if (event.isComposing || event.keyCode === 229 || completes(event)) return;
    if (event.key === 'Enter' && !event.shiftKey && !touch) submit();
    else if (event.key === 'Escape' && !part('replying').hidden) replyTo();
    else return;
    event.preventDefault();
  });
  composer.addEventListener('submit', event => {
    event.preventDefault();
    submit();
    input.focus();
  });
  $('button', part('replying')).onclick = () => { replyTo(); input.focus(); };
  messages.addEventListener('click', event => {
    const item = event.target.closest('[data-reply]')?.closest('li');
    if (!item || folded || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    const name = $('.from b', item).textContent;
    replyTo(item.dataset.id, `${name}: ${$('.said', item).textContent.slice(0, 200)}`);
    addressSender(item);
    input.focus();
  });

  const picker = $('[type=file]', composer);
  part('attach').onclick = () => picker.click();
  picker.onchange = () => { attach([...picker.files]); picker.value = ''; input.focus(); };
  input.addEventListener('paste', event => {
    const {files, types} = event.clipboardData;
    if (!files.length || types.includes('text/html') && types.includes('text/plain')) return; // cells of a sheet come with a picture of them
    event.preventDefault();
    attach([...files]);
  });
  for (const type of ['dragover', 'dragleave', 'drop']) {
    addEventListener(type, event => {
      if (!event.dataTransfer.types.includes('Files')) return;
      event.preventDefault();
      const here = (event.target.closest?.('.chat') ?? logs.at(-1).chat) === chat;
      chat.classList.toggle('dropping', here && type === 'dragover');
      if (here && type === 'drop') { attach([...event.dataTransfer.files]); input.focus(); }
    });
  }
}

if (composer) logs.forEach(openComposer);
