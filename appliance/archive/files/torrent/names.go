package torrent

import (
	"cmp"
	"path"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/kit/truncate"
)

// Clients seed torrents whose names no file system should get, each under replacements of its own. The replacements here depend
// on the torrent alone, so all daemons agree on them. Files are stored under them: a change of the rules would lose those files.

const (
	// shortName is the length that names are cut to. It leaves room for a number, and for the suffix of incomplete files.
	shortName    = 230
	maxExtension = 16
)

// safeName returns a component as it is if it is safe, and "" if it names nothing.
func safeName(c string) string {
	if c == "." || c == ".." {
		return ""
	}
	unsafe := func(r rune) bool { return r == '/' || r == '\\' || unicode.IsControl(r) }
	if !utf8.ValidString(c) || strings.ContainsFunc(c, unsafe) {
		var b strings.Builder
		for c != "" {
			r, n := utf8.DecodeRuneInString(c)
			if n == 1 {
				r = rune(c[0]) // invalid bytes are read as Latin-1, which keeps names apart
			}
			if c = c[n:]; unsafe(r) {
				r = '_'
			}
			b.WriteRune(r)
		}
		c = b.String()
	}
	if len(c) > pathrule.MaxComponent {
		return cutName(c, "")
	}
	return c
}

// cutName shortens a name and puts a mark before its extension.
func cutName(name, mark string) string {
	ext := path.Ext(name)
	if len(ext) > maxExtension {
		ext = ""
	}
	return truncate.Bytes(strings.TrimSuffix(name, ext), shortName-len(ext)) + mark + ext
}

// safeTop is safeName for the torrent's own name, which begins every path.
func safeTop(name string) string {
	name = cmp.Or(safeName(name), "_")
	switch {
	case name == pathrule.ControlDir:
		return "_" + name[1:]
	case pathrule.Check(name) != nil: // only a drive letter is left to break a rule
		return name[:1] + "_" + name[2:]
	}
	return name
}

// nested is a safe path with as many folders as Transmission 4 makes of these components, joined by "/": it takes every slash for
// a separator, and keeps "." and ".." under other names.
func nested(joined string) string {
	var parts []string
	for c := range strings.SplitSeq(joined, "/") {
		switch {
		case c == "":
		case len(parts) == 0:
			parts = append(parts, safeTop(c))
		default:
			parts = append(parts, cmp.Or(safeName(c), "_"+c))
		}
	}
	return strings.Join(parts, "/")
}

// nest fills in File.Nested from the v1 file list.
func (r *rawInfo) nest(m *Metainfo, name string) {
	for i := range m.Files {
		f, joined := &m.Files[i], name
		if m.MultiFile {
			joined += "/" + cmp.Or(r.files[i].original, r.files[i].path)
		}
		if p := nested(joined); strings.Count(p, "/") != strings.Count(f.Path, "/") && pathrule.Check(p) == nil {
			f.Nested = p
		}
	}
}

// numberClashes gives a number to each file whose replacement name belongs to another file.
func numberClashes(files []rawFile) {
	var taken map[string]bool
	number := 0
	for i := range files {
		f := &files[i]
		if !f.replaced || f.padding {
			continue
		}
		if taken == nil {
			taken = map[string]bool{}
			for _, other := range files {
				taken[other.path] = taken[other.path] || !other.replaced
			}
		}
		dir, name := path.Split(f.path)
		for taken[f.path] {
			number++ // not from 1 for each name: many equal names would take quadratic time
			f.path = dir + cutName(name, "."+strconv.Itoa(number))
		}
		taken[f.path] = true
	}
}
