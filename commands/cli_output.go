package commands

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/input"
	"signalbox/transport/api/shape"
)

// schemaVersion numbers the shape of the JSON documents. It is raised when a field changes its meaning or goes away.
const schemaVersion = 1

// printer writes results in the form the caller asked for and remembers whether a document was written.
type printer struct {
	stdio Stdio
	opts  *options
	wrote bool
}

// print writes the result of a command: doc with --json, and otherwise whatever text writes. A nil text writes nothing.
func (o *options) print(doc document, text func() error) error {
	switch {
	case o.json:
		return o.out.document(doc)
	case text == nil:
		return nil
	}
	return text()
}

// line is the text of a result that takes one line.
func (p *printer) line(format string, args ...any) func() error {
	return func() error {
		p.text(format, args...)
		return nil
	}
}

// document writes fields as one JSON object. The values are marshalled in order after schema_version.
func (p *printer) document(fields document) error {
	p.wrote = true
	line, err := encodeObject(fields)
	if err != nil {
		return err
	}
	if p.stdio.IsTerminal {
		var buf bytes.Buffer
		if err := json.Indent(&buf, line, "", "  "); err != nil {
			return fmt.Errorf("indent document: %w", err)
		}
		line = buf.Bytes()
	}
	return p.writeLine(line)
}

func (p *printer) writeLine(line []byte) error {
	if _, err := p.stdio.Out.Write(append(line, '\n')); err != nil {
		return fmt.Errorf("write result: %w", err)
	}
	return nil
}

// document is the JSON form of a result. Its fields keep their order.
type document []field

// newDoc returns a document with one field.
func newDoc(name string, value any) document { return document{{name, value}} }

// with returns a copy of d with one more field.
func (d document) with(name string, value any) document { return d.and(newDoc(name, value)) }

// and returns a copy of d followed by the fields of others.
func (d document) and(others ...document) document { return slices.Concat(d, slices.Concat(others...)) }

type field struct {
	name  string
	value any
}

func encodeObject(fields []field) ([]byte, error) {
	var buf bytes.Buffer
	fmt.Fprintf(&buf, `{"schema_version":%d`, schemaVersion)
	for _, f := range fields {
		value, err := marshal(f.value)
		if err != nil {
			return nil, fmt.Errorf("encode %s: %w", f.name, err)
		}
		fmt.Fprintf(&buf, ",%q:", f.name)
		buf.Write(value)
	}
	buf.WriteByte('}')
	return buf.Bytes(), nil
}

// marshal encodes on one line and leaves <, > and & as they are: the output is for programs, not for a page.
func marshal(v any) ([]byte, error) {
	var buf bytes.Buffer
	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return nil, err
	}
	return bytes.TrimRight(buf.Bytes(), "\n"), nil
}

// say writes a line of talk to stderr.
func (p *printer) say(format string, args ...any) {
	fmt.Fprintln(p.stdio.Err, printable(fmt.Sprintf(format, args...)))
}

// table writes aligned columns. Rows hold one cell a column.
func (p *printer) table(header []string, rows [][]string) error {
	p.wrote = true
	return writeTable(p.stdio.Out, header, rows)
}

func writeTable(out io.Writer, header []string, rows [][]string) error {
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	if len(header) > 0 {
		fmt.Fprintln(w, strings.Join(header, "\t"))
	}
	for _, row := range rows {
		for i, cell := range row {
			row[i] = oneLine(cell)
		}
		fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("write table: %w", err)
	}
	return nil
}

// facts writes "name: value" lines with the values aligned. Empty values and absent times are left out.
func (p *printer) facts(pairs ...[2]string) error {
	rows := make([][]string, 0, len(pairs))
	for _, pair := range pairs {
		if pair[1] != "" && pair[1] != "-" {
			rows = append(rows, []string{pair[0] + ":", pair[1]})
		}
	}
	return p.table(nil, rows)
}

// text writes a line of result.
func (p *printer) text(format string, args ...any) {
	p.wrote = true
	fmt.Fprintf(p.stdio.Out, format+"\n", args...)
}

// oneLine makes text from a peer safe to print in a table cell: control characters, which could move the cursor or set
// colours on the reader's terminal, and those that turn the direction of what follows, which could make a name read as
// another one, become spaces or question marks.
func oneLine(s string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t' || r == '\r' || r == '\u2028' || r == '\u2029': // the last two separate lines and paragraphs
			return ' '
		case r < 0x20 || (r >= 0x7f && r < 0xa0), r >= '\u202a' && r <= '\u202e', r >= '\u2066' && r <= '\u2069':
			return '?'
		}
		return r
	}, s)
}

// printable is oneLine that keeps line breaks and tabs.
func printable(s string) string {
	lines := strings.Split(strings.ReplaceAll(s, "\r\n", "\n"), "\n")
	for i, line := range lines {
		lines[i] = oneLine(line)
	}
	return strings.Join(lines, "\n")
}

// wireTime is RFC 3339 in UTC with the server's precision, always of one width.
const wireTime = "2006-01-02T15:04:05.000000Z"

// when formats a time for a table: local and to the second on a terminal, RFC 3339 when piped, "-" when absent.
func (p *printer) when(t *shape.Time) string {
	if t == nil || t.Std().IsZero() {
		return "-"
	}
	return p.localOr(t.Std().UTC(), wireTime)
}

// whenIn formats a time of a schedule. A terminal shows it in the schedule's zone, where it agrees with the cron expression.
func (p *printer) whenIn(t *shape.Time, zone string) string {
	if location, err := input.Zone(zone); err == nil && p.stdio.IsTerminal && t != nil {
		return t.Std().In(location).Format(time.DateTime + " MST")
	}
	return p.when(t)
}

// localOr formats a time as local on a terminal, and in the given layout when piped.
func (p *printer) localOr(t time.Time, layout string) string {
	if p.stdio.IsTerminal {
		return t.In(p.opts.now().Location()).Format(time.DateTime)
	}
	return t.Format(layout)
}

// relative formats a time for a sentence: "5s ago" on a terminal, otherwise as when does.
func (p *printer) relative(t *shape.Time) string {
	if !p.stdio.IsTerminal || t == nil || t.Std().IsZero() {
		return p.when(t)
	}
	return human.Relative(t.Std().Sub(p.opts.now()))
}

// dash shows "-" for an empty cell so that columns stay countable in pipes.
func dash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// stamp is the time of a stream line: the clock on a terminal, RFC 3339 when piped.
func (p *printer) stamp(t *shape.Time) string {
	if t == nil || t.Std().IsZero() {
		return "-"
	}
	if p.stdio.IsTerminal {
		return t.Std().Local().Format("15:04:05.000")
	}
	return t.Std().UTC().Format(wireTime)
}

// shortID is the part of an id that people read. It is enough for any command that takes an id.
func shortID(id string) string { return human.ShortID(id) }

// pad fills a cell of a stream line, whose columns cannot be measured ahead.
func pad(s string, width int) string { return fmt.Sprintf("%-*s", width, s) }

func itoa[N int | int64 | uint32 | uint64](n N) string { return fmt.Sprint(n) }

// number shows an optional count, "-" when unknown.
func number(n *int64) string {
	if n == nil {
		return "-"
	}
	return itoa(*n)
}

// text is the string behind an optional field, "" when absent.
func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
