package api

import (
	"bufio"
	"encoding/csv"
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"signalbox/transport/api/shape"
)

// exportBuffer is what is written to the peer at once.
const exportBuffer = 32 << 10

// exportSpec is what a request wants exported.
type exportSpec struct {
	format  string // csv, json or xlsx
	columns []string
	index   [][]int // of the columns in the row's struct
	bom     bool
}

// pages returns the next rows of an export, none at its end.
type pages func() ([]any, error)

// columns are the JSON names of a row type, in order.
type columns struct {
	names []string
	index map[string][]int
}

func columnsOf(row any) columns {
	t := reflect.TypeOf(row)
	c := columns{index: map[string][]int{}}
	for _, field := range reflect.VisibleFields(t) {
		if field.Anonymous {
			continue
		}
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		c.names = append(c.names, name)
		c.index[name] = field.Index
	}
	return c
}

// onRequest leaves a column out unless fields names it, so that the others keep their places.
func (c columns) onRequest(name string) columns {
	c.names = slices.DeleteFunc(c.names, func(n string) bool { return n == name })
	return c
}

// andAlso makes a default of a column that is on request, after the others.
func (c columns) andAlso(name string) columns {
	c.names = append(slices.Clone(c.names), name)
	return c
}

var (
	taskColumns = columnsOf(exportedTask{}).onRequest("lost_at").onRequest("lost_reason").onRequest("worker_offline").onRequest("expired").
			onRequest("orphaned").onRequest("secrets_kept").onRequest("undone").onRequest("settled").onRequest("priority_reported")
	auditColumns = columnsOf(shape.AuditEntry{}).onRequest("user_name")
)

// exportForm reads format and fields; nil when the request asks for a list.
func exportForm(q shape.ExportQuery, checks *checks, cols columns) *exportSpec {
	if q.BOM && q.Format != "csv" {
		checks.Bad("bom", "needs format=csv")
	}
	if !checks.Has("format") {
		if checks.Has("fields") {
			checks.Bad("fields", "needs a format: csv, json or xlsx")
		}
		return nil
	}
	form := &exportSpec{format: q.Format, bom: q.BOM, columns: cols.names}
	if q.Fields != "" {
		form.columns = strings.Split(q.Fields, ",")
	}
	for i, name := range form.columns {
		at, ok := cols.index[name]
		if !ok || slices.Contains(form.columns[:i], name) {
			checks.Bad("fields", "must be different names of %s, separated by commas", strings.Join(cols.names, ", "))
			return form
		}
		form.index = append(form.index, at)
	}
	return form
}

// export writes all rows, newest first. Rows are read a page at a time, so that a slow
// reader holds no snapshot and no more than one page.
func (a *API) export(c *call, name string, form *exportSpec, next pages) error {
	done, err := a.streams.take(c.who.ID)
	if err != nil {
		return err
	}
	defer done()
	rows, err := next()
	if err != nil {
		return err
	}
	h := c.w.Header()
	h.Set("Content-Type", exportTypes[form.format])
	h.Set("Content-Disposition", `attachment; filename="`+name+`.`+form.format+`"`)
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	out := newExportWriter(c.w, form)
	for len(rows) > 0 {
		if err := writeRows(out, form, rows); err != nil {
			a.cutOff(c, err)
		}
		if rows, err = next(); err != nil {
			a.cutOff(c, err)
		}
	}
	if err := out.end(); err != nil {
		a.cutOff(c, err)
	}
	return nil
}

// exportTypes are the media types of the formats.
var exportTypes = map[string]string{
	"csv":  "text/csv; charset=utf-8",
	"json": "application/json",
	"xlsx": "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
}

// asExport describes the formats. A JSON row has only the columns that the request chose.
func asExport() []content {
	return []content{asJSON[[]map[string]any](), asFile("text/csv"), asFile(exportTypes["xlsx"])}
}

// exportWriter writes rows in one format. Cells are JSON.
type exportWriter interface {
	row(cells []json.RawMessage) error
	end() error
}

func newExportWriter(w http.ResponseWriter, form *exportSpec) exportWriter {
	buf := bufio.NewWriterSize(w, exportBuffer)
	switch form.format {
	case "csv":
		if form.bom {
			_, _ = buf.WriteRune('\uFEFF') // errors of a bufio.Writer stay
		}
		return newCSVExport(buf, form.columns)
	case "xlsx":
		w.Header().Set("X-Signalbox-Cell-Limit", strconv.Itoa(maxXLSXCell))
		return newXLSXExport(buf, form.columns, maxXLSXRows)
	default:
		return &jsonExport{columns: form.columns, buf: buf}
	}
}

func writeRows(out exportWriter, form *exportSpec, rows []any) error {
	for _, row := range rows {
		v := reflect.ValueOf(row)
		cells := make([]json.RawMessage, len(form.index))
		for i, at := range form.index {
			cell, err := exportCell(v.FieldByIndex(at).Interface())
			if err != nil {
				return err
			}
			cells[i] = cell
		}
		if err := out.row(cells); err != nil {
			return err
		}
	}
	return nil
}

type csvExport struct {
	buf *bufio.Writer
	csv *csv.Writer
}

func newCSVExport(buf *bufio.Writer, columns []string) *csvExport {
	out := &csvExport{buf: buf, csv: csv.NewWriter(buf)}
	_ = out.csv.Write(columns) // its error stays in the writer for end
	return out
}

func (e *csvExport) row(cells []json.RawMessage) error {
	record := make([]string, len(cells))
	for i, cell := range cells {
		record[i] = csvCell(cell)
	}
	return e.csv.Write(record)
}

func (e *csvExport) end() error {
	e.csv.Flush()
	if err := e.csv.Error(); err != nil {
		return err
	}
	return e.buf.Flush()
}

type jsonExport struct {
	columns []string
	buf     *bufio.Writer
	begun   bool
}

func (e *jsonExport) row(cells []json.RawMessage) error {
	sep := byte('[')
	if e.begun {
		sep = ','
	}
	e.begun = true
	for i, cell := range cells {
		_ = e.buf.WriteByte(sep)
		if i == 0 {
			_ = e.buf.WriteByte('{')
		}
		_, _ = e.buf.WriteString(`"` + e.columns[i] + `":`)
		_, _ = e.buf.Write(cell)
		sep = ','
	}
	return e.buf.WriteByte('}') // errors of a bufio.Writer stay
}

func (e *jsonExport) end() error {
	if !e.begun {
		_ = e.buf.WriteByte('[')
	}
	_, _ = e.buf.WriteString("]\n")
	return e.buf.Flush()
}

// exportCell is a field as JSON; stored JSON stays as it is.
func exportCell(field any) (json.RawMessage, error) {
	stored, ok := field.(json.RawMessage)
	switch {
	case !ok:
		return json.Marshal(field)
	case len(stored) == 0:
		return json.RawMessage("null"), nil
	}
	return stored, nil
}

// csvCell is a JSON value as a cell: texts without quotes, null empty, all else as JSON. A text that a spreadsheet would
// run as a formula gets an apostrophe in front: these texts come from strangers.
func csvCell(cell json.RawMessage) string {
	switch cell[0] {
	case 'n':
		return ""
	case '"':
		var s string
		_ = json.Unmarshal(cell, &s) // we encoded it
		if s != "" && strings.IndexByte("=+-@\t\r", s[0]) >= 0 {
			s = "'" + s
		}
		return s
	}
	return string(cell)
}
