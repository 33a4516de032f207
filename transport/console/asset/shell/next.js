// A page that waits for something to appear names that page in a link with data-follow, and the browser goes there.
function followLink() {
  const link = $('a[data-follow]');
  if (link) location.replace(link.href);
}
document.addEventListener('console:updated', followLink);
followLink();

// A new schedule takes the time zone in which the console shows times.
for (const input of $$('form[data-user-zone] [name=timezone]')) {
  if (input.value === input.defaultValue) input.value = document.documentElement.dataset.zone ?? input.value;
}
