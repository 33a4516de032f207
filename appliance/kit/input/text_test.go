package input

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
	"unicode/utf8"
)

func asUTF16(text string, order binary.AppendByteOrder) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

func TestTextIsReadHoweverItWasSaved(t *testing.T) {
	const want, windows = "Grüße\n🚂\n", "\uFEFFGrüße\r\n🚂\r\n"
	for _, saved := range []string{want, windows, "\uFEFF" + windows, asUTF16(windows, binary.LittleEndian), asUTF16(windows, binary.BigEndian)} {
		if got, err := Text([]byte(saved)); got != want || err != nil {
			t.Errorf("%q is %q, %v", saved, got, err)
		}
	}
}

func TestOtherEncodingsAreRefusedWithTheirPlace(t *testing.T) {
	for _, c := range []struct{ saved, place string }{
		{"hello\r\nGr\xfc\xdfe", "line 2, column 3"},
		{"caf\xe9", "line 1, column 4"},
		{"\xcf\xf0\xe8\xe2\xe5\xf2", "line 1, column 1"},
		{"ü and \xfc too", "line 1, column 7"},
		{"a\xe2\x82", "line 1, column 2"},
		{asUTF16("hello", binary.LittleEndian), "line 1, column 2"},
		{asUTF16("hello", binary.BigEndian), "line 1, column 1"},
		{"\xff\xfea\x00b", "line 1, column 2"},
		{"\xff\xfea\x00\x3d\xd8b\x00", "line 1, column 2"},
		{"\xff\xfe\x00\x00a\x00\x00\x00", "line 1, column 1"},
		{"\x1f\x8b\x08\x00", "line 1, column 2"},
		{"one\x00two", "line 1, column 4"},
	} {
		if got, err := Text([]byte(c.saved)); got != "" || err == nil || !strings.Contains(err.Error(), c.place+" ") {
			t.Errorf("%q is %q, %v; want %s", c.saved, got, err, c.place)
		}
	}
}

func TestAFileIsReadWholeOrNotAtAll(t *testing.T) {
	path := filepath.Join(t.TempDir(), "note")
	if _, err := ReadFile(path, 5); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	if err := os.WriteFile(path, []byte("abc\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadFile(path, 5); got != "abc\n" || err != nil {
		t.Errorf("at the limit: %q, %v", got, err)
	}
	if _, err := ReadFile(path, 4); err == nil || err.Error() != path+": is larger than 4 bytes" {
		t.Errorf("over the limit: %v", err)
	}
}

func TestJSONIsToldItsMistake(t *testing.T) {
	for text, want := range map[string]string{
		"":                "line 1, column 1: the text is empty",
		"// jobs\n{}":     "line 1, column 1: JSON has no comments",
		"{\r\n\"ä\": 1,}": "line 2, column 8: trailing comma",
		"{'a': 1}":        "line 1, column 2: strings and names need plain double quotes",
		"[NaN]":           "line 1, column 2: JSON has no NaN",
		"[True]":          "line 1, column 2: write true, false or null",
		`["\ud83d"]`:      "line 1, column 3: lone surrogate",
		"\uFEFF{} {}":     "line 1, column 4: data after the value",
	} {
		if _, err := JSON([]byte(text)); err == nil || !strings.HasPrefix(err.Error(), "is not JSON: "+want) {
			t.Errorf("%q: %v; want %s", text, err, want)
		}
	}
}

func FuzzText(f *testing.F) {
	for _, seed := range []string{"Grüße\r\n", "\xff\xfea\x00", "\xfe\xff\xd8\x3d\xde\x82", "Gr\xfc", `{"a":"\ud83d\ude82\\ud800"}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		text, err := Decode(data)
		if err != nil || strings.Contains(string(text), "\uFFFD") {
			return
		}
		again, err := Decode([]byte(asUTF16("\uFEFF"+string(text), binary.BigEndian)))
		if !utf8.Valid(text) || err != nil || string(again) != string(text) {
			t.Fatalf("%q is %q, and saved as UTF-16 %q, %v", data, text, again, err)
		}
		if _, err := JSON(data); err == nil && !json.Valid(text) {
			t.Fatalf("%q passes as JSON", text)
		}
	})
}

func TestLinesAreReadHoweverTheyWereSaved(t *testing.T) {
	// In UTF-16 the last line has the bytes of a line feed across two characters.
	const text = "\uFEFFGrüße\r\n\n\u0100\u0a05\u0100"
	for _, saved := range []string{text, text + "\n", asUTF16(text, binary.LittleEndian), asUTF16(text+"\r\n", binary.BigEndian)} {
		lines := NewLines(strings.NewReader(saved), 64)
		for _, want := range []string{"Grüße", "", "\u0100\u0a05\u0100"} {
			if got, err := lines.Next(); got != want || err != nil {
				t.Errorf("%q: got %q, %v; want %q", saved, got, err, want)
			}
		}
		if _, err := lines.Next(); err != io.EOF {
			t.Errorf("%q ends with %v", saved, err)
		}
	}
	lines := NewLines(strings.NewReader("ok\nGr\xfc\nmuch too long"), 8)
	for _, want := range []string{"<nil>", "line 2, column 3", "larger than 8 bytes"} {
		if _, err := lines.Next(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestAShortAnswerIsReadWhileThePipeStaysOpen(t *testing.T) {
	for _, answer := range []string{"y\n", asUTF16("\uFEFFy\n", binary.LittleEndian)} {
		open := io.MultiReader(strings.NewReader(answer), iotest.ErrReader(errors.New("read on")))
		if got, err := NewLines(open, 64).Next(); got != "y" || err != nil {
			t.Errorf("%q: got %q, %v", answer, got, err)
		}
	}
}

func TestKeysOfAnotherEncodingEndTheReading(t *testing.T) {
	if got, err := io.ReadAll(Keys(strings.NewReader("ü\x1b[A\xfc\r"))); string(got) != "ü\x1b[A" || !strings.Contains(fmt.Sprint(err), "UTF-8") {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestEscapeKeepsWhatWasSent(t *testing.T) {
	if got := Escape("ü\xfc\uFFFD"); got != "ü\\xfc\uFFFD" {
		t.Errorf("got %q", got)
	}
}

func TestPEMIsReadHoweverItWasSaved(t *testing.T) {
	const block = "-----BEGIN X-----\r\nAA==\r\n-----END X-----\r\n"
	path := filepath.Join(t.TempDir(), "chain.pem")
	for saved, want := range map[string]string{
		"\uFEFF" + block + "\uFEFF" + block:          block + block,
		asUTF16("\uFEFF"+block, binary.LittleEndian): block,
		"subject=M\xfcller\n" + block:                "subject=M\xfcller\n" + block,
	} {
		if err := os.WriteFile(path, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadPEM(path); string(got) != want || err != nil {
			t.Errorf("%q is %q, %v", saved, got, err)
		}
	}
}
