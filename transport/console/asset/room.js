// The server never sees the #12 of a link to a message. If that one is older than those shown, ask for the page that ends with it.
function findMessage() {
  const position = /^#([1-9]\d{0,14})$/.exec(location.hash)?.[1];
  const query = `?before=${Number(position) + 1}`;
  if (position && !document.getElementById(position) && location.search !== query) location.replace(query + location.hash);
}
addEventListener('hashchange', findMessage);
findMessage();
