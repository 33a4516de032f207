package live

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"hash/maphash"
)

// part is an element with an id: the unit in which a page is updated.
type part struct {
	id, tag    string
	start, end int // in the page's HTML
	parts      []*part
}

// outline finds the parts of HTML that html/template wrote. There, "<" and ">" are always markup, and a quote inside a value is
// escaped, so no parser is needed. An element counts as plain content of the part around it when it has no end tag, shares
// its id with another, or could not be parsed or found on its own: inside a picture or a template.
func outline(html []byte) []*part {
	type element struct {
		tag, id []byte
		start   int
		sealed  bool // holds no parts
	}
	var (
		open   = []element{{}}
		closed []*part // in the order of their ends
		uses   = map[string]int{}
	)
	for at := 0; ; {
		before, rest, _ := bytes.Cut(html[at:], []byte("<"))
		tag, _, ok := bytes.Cut(rest, []byte(">"))
		if !ok {
			return nest(closed, uses)
		}
		start := at + len(before)
		at = start + len(tag) + 2
		name, isEnd := bytes.CutPrefix(tagName(tag), []byte("/"))
		if !isEnd {
			e := element{tag: name, start: start, sealed: open[len(open)-1].sealed}
			if !e.sealed {
				if e.id = idOf(tag); len(e.id) > 0 {
					uses[string(e.id)]++
				}
			}
			e.sealed = e.sealed || string(name) == "svg" || string(name) == "template" || string(name) == "noscript"
			open = append(open, e)
			continue
		}
		for i := len(open) - 1; i > 0; i-- {
			if e := open[i]; bytes.Equal(e.tag, name) {
				if open = open[:i]; len(e.id) > 0 {
					closed = append(closed, &part{id: string(e.id), tag: string(name), start: e.start, end: at})
				}
				break
			}
		}
	}
}

// nest gives each part those that lie inside it, and returns the outermost.
func nest(closed []*part, uses map[string]int) (outer []*part) {
	for _, p := range closed {
		if uses[p.id] > 1 {
			continue
		}
		i := len(outer)
		for i > 0 && outer[i-1].start > p.start {
			i--
		}
		p.parts = append(p.parts, outer[i:]...)
		outer = append(outer[:i], p)
	}
	return outer
}

func tagName(tag []byte) []byte {
	for i, c := range tag {
		if c <= ' ' {
			return tag[:i]
		}
	}
	return tag
}

func idOf(tag []byte) []byte {
	for {
		name, rest, ok := bytes.Cut(tag, []byte(`="`))
		if !ok {
			return nil
		}
		value, rest, _ := bytes.Cut(rest, []byte(`"`))
		if n := len(name); n > 2 && name[n-3] <= ' ' && string(name[n-2:]) == "id" {
			return value
		}
		tag = rest
	}
}

// Digest names a page's content, so that a stream can tell whether the browser has it already.
func Digest(html []byte) string {
	sum := sha256.Sum256(html)
	return hex.EncodeToString(sum[:8])
}

// shown is what a browser has, by the ids of the parts. It keeps hashes, so a stream's memory does not grow with the page's text.
type shown map[string]trace

type trace struct {
	whole  uint64 // of the part's HTML
	own    uint64 // the same with only the tags and ids of its parts
	parent string
}

var seed = maphash.MakeSeed()

func (s shown) note(html []byte, parent string, parts []*part) {
	for _, p := range parts {
		var own maphash.Hash
		own.SetSeed(seed)
		at := p.start
		for _, inner := range p.parts {
			_, _ = own.Write(html[at:inner.start])
			_, _ = own.WriteString(inner.stub())
			at = inner.end
		}
		_, _ = own.Write(html[at:p.end])
		s[p.id] = trace{maphash.Bytes(seed, html[p.start:p.end]), own.Sum64(), parent}
		s.note(html, p.id, p.parts)
	}
}

// stub stands for a part that the browser has. asset/shell/morph.js leaves such an element as it is.
func (p *part) stub() string { return "<" + p.tag + ` id="` + p.id + `" data-same></` + p.tag + ">" }

// update returns what turns the page into html, as partials for htmx, and what the browser has after that.
func (s shown) update(html []byte) (partials []byte, after shown) {
	parts := outline(html)
	d := diff{html: html, before: s, after: make(shown, len(s))}
	d.after.note(html, "", parts)
	d.compare(parts)
	return d.out.Bytes(), d.after
}

type diff struct {
	html          []byte
	before, after shown
	out           bytes.Buffer
}

// compare writes the smallest parts that have changed.
func (d *diff) compare(parts []*part) {
	for _, p := range parts {
		switch was, is := d.before[p.id], d.after[p.id]; {
		case was == is:
		case was.own == is.own:
			d.compare(p.parts)
		default:
			d.out.WriteString(`<hx-partial id="` + p.id + `" hx-swap="outerMorph">`)
			d.write(p)
			d.out.WriteString("</hx-partial>")
		}
	}
}

// write writes a part, with stubs for what is still in it unchanged: a row that leaves a list does not send all the others.
func (d *diff) write(p *part) {
	at := p.start
	for _, inner := range p.parts {
		d.out.Write(d.html[at:inner.start])
		at = inner.end
		switch was := d.before[inner.id]; {
		case was == d.after[inner.id]:
			d.out.WriteString(inner.stub())
		case was.parent == p.id:
			d.write(inner)
		default: // new here
			d.out.Write(d.html[inner.start:inner.end])
		}
	}
	d.out.Write(d.html[at:p.end])
}
