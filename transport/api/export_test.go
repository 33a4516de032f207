package api

import (
	"archive/zip"
	"bufio"
	"bytes"
	"encoding/json"
	"io/fs"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
)

func TestExportsAreWhole(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	const rows = 50_001
	for format, end := range map[string]string{"csv": "\n50001\n", "json": `{"n":50001}]` + "\n"} {
		n := 0
		w := httptest.NewRecorder()
		g.must(g.api.export(&call{w: w}, "numbers", &exportSpec{format: format, columns: []string{"n"}, index: [][]int{{0}}}, func() (page []any, _ error) {
			for ; n < rows && len(page) < listChunk; n++ {
				page = append(page, struct{ N int }{n + 1})
			}
			return page, nil
		}))
		if got := w.Body.String(); !strings.HasSuffix(got, end) {
			t.Errorf("%s ends with %q", format, got[len(got)-30:])
		}
	}
}

func TestFullSheetGoesOnInTheNext(t *testing.T) {
	t.Parallel()
	var file bytes.Buffer
	out := newXLSXExport(bufio.NewWriter(&file), []string{"n"}, 3)
	for n := range 4 {
		_ = out.row([]json.RawMessage{[]byte(strconv.Itoa(n))}) // end tells
	}
	if err := out.end(); err != nil {
		t.Fatal(err)
	}
	parts, err := zip.NewReader(bytes.NewReader(file.Bytes()), int64(file.Len()))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"xl/worksheets/sheet1.xml":   ">n</t></is></c></row><row><c><v>0</v></c></row><row><c><v>1</v></c></row>" + xlsxTail,
		"xl/worksheets/sheet2.xml":   ">n</t></is></c></row><row><c><v>2</v></c></row><row><c><v>3</v></c></row>" + xlsxTail,
		"xl/workbook.xml":            `<sheet name="Export 2" sheetId="2" r:id="rId2"/></sheets>`,
		"xl/_rels/workbook.xml.rels": `worksheets/sheet2.xml"/></Relationships>`,
		"[Content_Types].xml":        "/xl/worksheets/sheet2.xml",
	} {
		if got, err := fs.ReadFile(parts, name); err != nil || !strings.Contains(string(got), want) {
			t.Errorf("%s: %s, %v", name, got, err)
		}
	}
}

func TestCutCellSaysSo(t *testing.T) {
	t.Parallel()
	const room = maxXLSXCell - len(xlsxCutMark)
	for text, want := range map[string]string{
		strings.Repeat("ä", maxXLSXCell):     strings.Repeat("ä", maxXLSXCell),
		strings.Repeat("ä", maxXLSXCell+1):   strings.Repeat("ä", room) + xlsxCutMark,
		strings.Repeat("🚂", maxXLSXCell/2+1): strings.Repeat("🚂", room/2) + xlsxCutMark,
	} {
		if got := fitCell(text); got != want {
			t.Errorf("%d bytes became %d, want %d", len(text), len(got), len(want))
		}
	}
}
