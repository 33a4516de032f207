package console_test

import (
	"html"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"signalbox/transport/console"
)

var (
	mainForm     = regexp.MustCompile(`(?s)<main.*?<form [^>]*method="post" action="([^"]*)"(.*?)</form>`)
	formControl  = regexp.MustCompile(`(?s)<input [^>]*>|<select .*?</select>|<textarea [^>]*>(.*?)</textarea>`)
	controlName  = regexp.MustCompile(`name="([^"]*)"`)
	controlValue = regexp.MustCompile(`value="([^"]*)"( selected| checked)?`)
)

// fillIn sends a page's form as a browser would, with these names and values typed over it.
func (v *visitor) fillIn(p seen, pairs ...string) seen {
	v.t.Helper()
	form := mainForm.FindStringSubmatch(p.html)
	if form == nil {
		v.t.Fatalf("%s has no form: %s", p.path, p.text())
	}
	values := url.Values{}
	for _, control := range formControl.FindAllStringSubmatch(form[2], -1) {
		value := strings.ReplaceAll(control[1], "\n", "\r\n")
		for i, m := range controlValue.FindAllStringSubmatch(control[0], -1) {
			if i == 0 || m[2] != "" {
				value = m[1]
			}
		}
		isChoice := strings.Contains(control[0], `type="checkbox"`) || strings.Contains(control[0], `type="radio"`)
		if !isChoice || strings.Contains(control[0], " checked") {
			values.Add(controlName.FindStringSubmatch(control[0])[1], html.UnescapeString(value))
		}
	}
	for pair := range slices.Chunk(pairs, 2) {
		if !strings.Contains(form[2], `name="`+pair[0]+`"`) {
			v.t.Fatalf("%s has no field %s", p.path, pair[0])
		}
		values.Set(pair[0], pair[1])
	}
	return v.send("POST", strings.TrimPrefix(html.UnescapeString(form[1]), console.Prefix), values)
}

// choose follows the first link, or presses the first button, whose text begins with the label.
func (v *visitor) choose(p seen, label string) seen {
	v.t.Helper()
	m := regexp.MustCompile(`(href|formaction)="` + console.Prefix + `([^"]*)"[^>]*>(?:<(?:/svg|[^/a][^>]*)>|\s)*` +
		regexp.QuoteMeta(label)).FindStringSubmatch(p.html[strings.Index(p.html, "<main"):])
	if m == nil {
		v.t.Fatalf("%s does not offer %q: %s", p.path, label, p.text())
	}
	if m[1] == "href" {
		return v.get(html.UnescapeString(m[2]))
	}
	return v.post(html.UnescapeString(m[2]))
}
