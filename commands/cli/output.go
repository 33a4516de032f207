package cli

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
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

// schemaVersion numbers the shape of the JSON documents. It is raised when a field changes its meaning or goes away.
const schemaVersion = 1

// Printer writes results in the form the caller asked for and remembers whether a document was written.
type Printer struct {
	Stdio Stdio
	opts  *Options
	Wrote bool
	Err   error    // of a line that could not be written; it fails the command
	extra Document // added to every result; see AddIfMissing
}

// Print writes the result of a command: doc with --json, and otherwise whatever text writes. A nil text writes nothing.
func (o *Options) Print(doc Document, text func() error) error {
	switch {
	case o.JSON:
		return o.Out.document(doc.And(o.Out.extra))
	case text == nil:
		return nil
	}
	return text()
}

// Line is the text of a result that takes one line.
func (p *Printer) Line(format string, args ...any) func() error {
	return func() error {
		p.Text(format, args...)
		return nil
	}
}

// document writes fields as one JSON object. The values are marshalled in order after schema_version.
func (p *Printer) document(fields Document) error {
	p.Wrote = true
	line, err := encodeObject(fields)
	if err != nil {
		return err
	}
	if p.Stdio.IsTerminal {
		var buf bytes.Buffer
		if err := json.Indent(&buf, line, "", "  "); err != nil {
			return fmt.Errorf("indent document: %w", err)
		}
		line = buf.Bytes()
	}
	return p.WriteLine(line)
}

// WriteLine writes line and a line break to stdout.
func (p *Printer) WriteLine(line []byte) error {
	if _, err := p.Stdio.Out.Write(append(line, '\n')); err != nil {
		return fmt.Errorf("write result: %w", err)
	}
	return nil
}

// Document is the JSON form of a result. Its fields keep their order.
type Document []field

// Doc returns a document with one field.
func Doc(name string, value any) Document { return Document{{name, value}} }

// With returns a copy of d with one more field.
func (d Document) With(name string, value any) Document { return d.And(Doc(name, value)) }

// And returns a copy of d followed by the fields of others.
func (d Document) And(others ...Document) Document { return slices.Concat(d, slices.Concat(others...)) }

type field struct {
	name  string
	value any
}

func encodeObject(fields []field) ([]byte, error) {
	var buf bytes.Buffer
	fmt.Fprintf(&buf, `{"schema_version":%d`, schemaVersion)
	for _, f := range fields {
		value, err := transport.EncodeJSON(f.value)
		if err != nil {
			return nil, fmt.Errorf("encode %s: %w", f.name, err)
		}
		fmt.Fprintf(&buf, ",%q:", f.name)
		buf.Write(value)
	}
	buf.WriteByte('}')
	return buf.Bytes(), nil
}

// Say writes a line of talk to stderr.
func (p *Printer) Say(format string, args ...any) {
	fmt.Fprintln(p.Stdio.Err, Printable(fmt.Sprintf(format, args...)))
}

// Table writes aligned columns. Rows hold one cell a column.
func (p *Printer) Table(header []string, rows [][]string) error {
	p.Wrote = true
	return WriteTable(p.Stdio.Out, header, rows)
}

// Section is Table after an empty line, and writes nothing without rows.
func (p *Printer) Section(header []string, rows [][]string) error { return p.below("", header, rows) }

// Titled is Section with a line that says what the table is.
func (p *Printer) Titled(title string, header []string, rows [][]string) error {
	return p.below("\n"+title, header, rows)
}

func (p *Printer) below(lead string, header []string, rows [][]string) error {
	if len(rows) == 0 {
		return nil
	}
	p.Text("%s", lead)
	return p.Table(header, rows)
}

// WriteTable is Printer.Table for any writer.
func WriteTable(out io.Writer, header []string, rows [][]string) error {
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	if len(header) > 0 {
		fmt.Fprintln(w, strings.Join(header, "\t"))
	}
	for _, row := range rows {
		for i, cell := range row {
			row[i] = OneLine(cell)
		}
		fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("write table: %w", err)
	}
	return nil
}

// Facts writes "name: value" lines with the values aligned. Empty values and absent times are left out.
func (p *Printer) Facts(pairs ...[2]string) error {
	rows := make([][]string, 0, len(pairs))
	for _, pair := range pairs {
		if pair[1] != "" && pair[1] != "-" {
			rows = append(rows, []string{pair[0] + ":", pair[1]})
		}
	}
	return p.Table(nil, rows)
}

// Text writes a line of result.
func (p *Printer) Text(format string, args ...any) {
	p.Wrote = true
	if _, err := fmt.Fprintf(p.Stdio.Out, format+"\n", args...); err != nil {
		p.Err = fmt.Errorf("write result: %w", err)
	}
}

// Tell writes a line of result that comes before or after Print, and that --json therefore leaves out.
func (p *Printer) Tell(format string, args ...any) {
	if !p.opts.JSON {
		p.Text(format, args...)
	}
}

// wireTime is RFC 3339 in UTC with the server's precision, always of one width.
const wireTime = "2006-01-02T15:04:05.000000Z"

// When formats a time for a table: local and to the second on a terminal, RFC 3339 when piped, "-" when absent.
func (p *Printer) When(t *shape.Time) string {
	if t == nil || t.Std().IsZero() {
		return "-"
	}
	return p.LocalOr(t.Std().UTC(), wireTime)
}

// Exact formats a local time that a flag reads back as the same instant. When piped it is one word, with its offset.
func (p *Printer) Exact(t shape.Time) string {
	local := t.Std().In(p.opts.Now().Location())
	if !p.Stdio.IsTerminal {
		return local.Format(time.RFC3339Nano)
	}
	layout := time.DateTime + ".999999999"
	_, before := local.Add(-2 * time.Hour).Zone()
	if _, after := local.Add(2 * time.Hour).Zone(); after < before { // the clocks go back, and show an hour twice
		layout += "Z07:00"
	}
	return local.Format(layout)
}

// WhenIn formats a time of a schedule. A terminal shows it in the schedule's zone, where it agrees with the cron expression.
func (p *Printer) WhenIn(t *shape.Time, zone string) string {
	if location, err := input.Zone(zone); err == nil && p.Stdio.IsTerminal && t != nil {
		return t.Std().In(location).Format(time.DateTime + " MST")
	}
	return p.When(t)
}

// LocalOr formats a time as local on a terminal, and in the given layout when piped.
func (p *Printer) LocalOr(t time.Time, layout string) string {
	if p.Stdio.IsTerminal {
		return t.In(p.opts.Now().Location()).Format(time.DateTime)
	}
	return t.Format(layout)
}

// Relative formats a time for a sentence: "5m ago", "in 3 days", and beyond a month the date. Sentences are for people, also
// in a pipe.
func (p *Printer) Relative(t *shape.Time) string {
	if t == nil || t.Std().IsZero() {
		return "-"
	}
	switch d := t.Std().Sub(p.opts.Now()); {
	case d.Abs() < time.Second:
		return "now"
	case d.Abs() > 30*24*time.Hour:
		return t.Std().In(p.opts.Now().Location()).Format(time.DateOnly)
	case d > 0:
		return "in " + spoken(d)
	default:
		return spoken(-d) + " ago"
	}
}

// spoken leaves out the seconds of what took minutes.
func spoken(d time.Duration) string {
	if d >= time.Minute {
		d = d.Round(time.Minute)
	}
	return human.RoundedSpan(d)
}

// Moment formats a time for a sentence in which the exact moment matters.
func Moment(t time.Time) string { return t.UTC().Format(time.DateTime + " MST") }

// Stamp is the time of a stream line: the clock on a terminal, RFC 3339 when piped.
func (p *Printer) Stamp(t *shape.Time) string {
	if t == nil || t.Std().IsZero() {
		return "-"
	}
	if p.Stdio.IsTerminal {
		return t.Std().Local().Format("15:04:05.000")
	}
	return t.Std().UTC().Format(wireTime)
}
