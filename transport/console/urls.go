package console

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"signalbox/transport/api/bind"
)

// path joins segments, each escaped, so that a user's text cannot name another route.
func path(segments ...any) string {
	var b strings.Builder
	for _, s := range segments {
		b.WriteString("/" + url.PathEscape(plain(s)))
	}
	return b.String()
}

func withQuery(path string, q url.Values) string {
	if len(q) == 0 {
		return path
	}
	return path + "?" + q.Encode()
}

// query adds names and values to a path; empty values are left out.
func query(path string, pairs ...any) string {
	q := url.Values{}
	for i := 0; i+1 < len(pairs); i += 2 {
		if value := plain(pairs[i+1]); value != "" {
			q.Add(plain(pairs[i]), value)
		}
	}
	return withQuery(path, q)
}

func (c *Console) url(segments ...any) string { return c.base + cmp.Or(path(segments...), "/") }

// url is the address of a page.
func (v *visit) url(segments ...any) string { return v.c.url(segments...) }

// projectURL is the address of a page of the visit's project.
func (v *visit) projectURL(segments ...any) string {
	return v.url("p", v.project.Slug) + path(segments...)
}

// api is the path of a route of the API in the visit's project.
func (v *visit) api(segments ...any) string {
	return path("projects", v.project.Slug) + path(segments...)
}

// here is the address of this page without its query.
func (v *visit) here() string { return v.c.base + strings.TrimPrefix(v.URL.EscapedPath(), Prefix) }

// local reports whether an address that a visitor gave is a page of the console.
func (c *Console) local(address string) bool {
	u, err := url.Parse(address)
	return err == nil && strings.HasPrefix(address, c.base+"/") && !strings.Contains(u.Path+"/", "/../") && !strings.Contains(address, `\`)
}

// back is the page whose button was pressed, else fallback.
func (v *visit) back(fallback string) string {
	if from := v.PostForm.Get("from"); v.c.local(from) {
		return from
	}
	return fallback
}

var shellWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// cli is a command line that is safe to paste into a shell.
func cli(words ...any) string {
	line := "signalbox"
	for _, w := range words {
		word := readable(w)
		if !shellWord.MatchString(word) {
			word = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
		line += " " + word
	}
	return line
}

// cli is a command line that acts in the visit's project.
func (v *visit) cli(words ...any) string {
	if v.project.Slug != "default" {
		words = append(words, "--project", v.project.Slug)
	}
	return cli(words...)
}

// withFlags is the words of a command with those of the flags that have a value. A switch, written "open?", stands alone if it is true.
func withFlags(command string, flagsAndValues ...string) (words []any) {
	for word := range strings.FieldsSeq(command) {
		words = append(words, word)
	}
	for pair := range slices.Chunk(flagsAndValues, 2) {
		switch flag, isSwitch := strings.CutSuffix("--"+pair[0], "?"); {
		case isSwitch && pair[1] == "true":
			words = append(words, flag)
		case !isSwitch && pair[1] != "":
			words = append(words, flag, pair[1])
		}
	}
	return words
}

// cliWith is withFlags as a command line in the visit's project.
func (v *visit) cliWith(command string, flagsAndValues ...string) string {
	return v.cli(withFlags(command, flagsAndValues...)...)
}

// apiQuery adds a query struct to a path of the API.
func apiQuery(path string, q any) string { return withQuery(path, bind.Values(q)) }
