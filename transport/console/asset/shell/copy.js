on('click', '[data-copy]', async button => {
  const text = $('pre', button.parentElement);
  let copied = true;
  try {
    await navigator.clipboard.writeText(text.textContent);
  } catch { // browsers have no clipboard API over plain HTTP
    getSelection().selectAllChildren(text);
    copied = document.execCommand('copy');
  }
  const say = button.dataset.copied = copied ? 'Copied' : 'Press Ctrl C';
  $('#spoken').textContent = say;
  setTimeout(() => {
    delete button.dataset.copied;
    $('#spoken').textContent = '';
  }, 2000);
});
