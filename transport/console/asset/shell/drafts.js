// Signing out deletes the drafts of messages, since the next person at this browser could read them. A session that merely ends
// leaves them, so that signing in again loses nothing.
document.addEventListener('submit', event => {
  const action = event.submitter?.getAttribute('formaction') ?? /** @type {HTMLFormElement} */ (event.target).getAttribute('action');
  if (action?.split('?')[0] !== `${base}out`) return;
  for (const key of Object.keys(preferences)) if (key.startsWith('signalboxDraft ')) Reflect.deleteProperty(preferences, key);
  indexedDB.deleteDatabase('signalbox-drafts');
});
