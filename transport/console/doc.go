// Package console serves the web console: pages rendered by html/template and embedded in the binary.
//
// It is a client of the REST API's routes, called inside the process as the visitor, so it has no rules and no rights of its
// own. A page is a function from a visit to a struct, and a template of the same name in view/. There are three kinds of
// route: show for a page, act for a button that acts at once, and dialog for a form. Everything works without scripts.
//
// URLs are made by visit.url and the template function url alone, because the console may stand below a proxy's prefix.
package console
