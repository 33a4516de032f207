// A link or a form with data-dialog shows its page in a dialog, and the forms in there are sent from there.

const signedIn = () => fetch(`${base}signed-in`, {headers: {'HX-Request': 'true'}}).then(answer => answer.status !== 401, () => true);

// load shows an answer in a dialog, or follows its redirect. It returns false when Signalbox did not answer.
async function load(dialog, method, url, source = dialog, submitter) {
  if (dialog.ariaBusy) return true;
  dialog.ariaBusy = 'true';
  let answer;
  await request(method, url, {source, target: dialog, event: {submitter}, timeout: 0, headers: {'Console-Dialog': dialog.id}}, response => {
    if (response.headers.has('Console-Dialog')) answer = response; // else it is a proxy's
    return Boolean(answer);
  });
  dialog.ariaBusy = null;
  if (!answer || answer.headers.has('Console-Signed-Out')) return Boolean(answer);
  const next = answer.headers.get('Location');
  if (next) {
    await (dialog.id === 'sign-in' ? goOnSigningIn(next) : leaveFor(new URL(next, location)));
    return true;
  }
  dialog.acted ||= method === 'post' && answer.ok;
  dialog.ariaLabel = $('h1', dialog).textContent;
  if (!dialog.open) dialog.showModal();
  ($('[aria-invalid]', dialog) ?? $$('input, select, textarea, .primary:not(.danger)', dialog).find(e => e.checkVisibility()) ?? $('.close', dialog)).focus();
  return true;
}

function leaveFor(url) {
  const samePage = url.pathname + url.search === shownAddress;
  if (!samePage || url.hash) location.assign(url);
  if (samePage) location.reload();
}

// Signing in happens on top of whatever is open, so what was typed stays.
function askToSignIn() {
  if ($('#sign-in')?.open === false) load($('#sign-in'), 'get', `${base}in`);
}

async function goOnSigningIn(next) {
  if (!await signedIn()) return load($('#sign-in'), 'get', next);
  $('#sign-in').close();
  connect();
}

on('click', 'dialog [data-close]', (button, event) => {
  event.preventDefault();
  button.closest('dialog').close();
});

on('click', 'a[data-dialog], #sign-in a', async (link, event) => {
  if (modified(event) || !$('#dialog')) return;
  event.preventDefault();
  if (!await load(link.closest('#sign-in') ?? $('#dialog'), 'get', link.href)) location.assign(link.href);
});

on('submit', ':is(#dialog, #sign-in) form, form[data-dialog]', async (form, event) => {
  event.preventDefault();
  const attribute = name => event.submitter?.getAttribute(`form${name}`) ?? form.getAttribute(name);
  $('.unanswered', form)?.remove();
  if (await load(form.closest('dialog') ?? $('#dialog'), attribute('method') ?? 'get', attribute('action'), form, event.submitter)) return;
  form.append(Object.assign(document.createElement('p'), {
    className: 'note bad unanswered', role: 'alert', textContent: 'Signalbox did not answer, so this may not have been done.',
  }));
});

// A form that is a page of its own is sent only while there is a session to take it.
on('submit', 'body:not(.bare) main form[method=post]:not(#act)', async (form, event) => {
  if (form.proved) return;
  event.preventDefault();
  if (!await signedIn()) return askToSignIn();
  form.proved = true;
  form.requestSubmit(event.submitter);
  form.proved = false;
});

for (const dialog of $$('#dialog, #sign-in')) {
  dialog.addEventListener('close', () => {
    if (dialog.open) return;
    dialog.replaceChildren(); // it may have shown a secret
    if (dialog.acted && dialog.id === 'dialog') location.reload();
  });
}

// Menus close when one clicks elsewhere.
document.addEventListener('click', event => $$('.menu[open]').forEach(menu => menu.open = menu.contains(event.target)));
