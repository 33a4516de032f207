// A one-time link has its code behind #, which the server never sees. This posts it.
(() => {
  const follow = () => {
    const code = location.hash.slice(1);
    if (!code) return;
    if (location.search.includes("next=") || !location.pathname.endsWith("/in")) {
      // The fragment belongs to the page that was asked for. Redirects carry it there.
      document.querySelector(".signin").action += location.hash;
      return;
    }
    history.replaceState(null, "", location.pathname);
    const make = (tag, properties) => Object.assign(document.createElement(tag), properties);
    const form = make("form", { method: "post", action: location.pathname + "/link" });
    form.append(make("input", { type: "hidden", name: "code", value: code }));
    document.body.append(form);
    form.submit();
  };
  addEventListener("hashchange", follow); // a link pasted into this very tab
  follow();
})();
