package sniff

import (
	"encoding/base64"
	"encoding/pem"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func noise(seed byte, n int) string {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b) // never fails
	return string(b)
}

func stateOf(content string) State {
	var s Sample
	s.Add([]byte("an earlier file"))
	s.Reset()
	for part := range slices.Chunk([]byte(content), 700) {
		s.Add(part)
	}
	return State{s.Class(), uint64(len(content))}
}

func TestJudge(t *testing.T) {
	text := strings.Repeat("Grüße aus Köln, bis bald!\n", 400)
	jpeg := func(seed byte) string { return "\xff\xd8\xff\xe0" + noise(seed, 9000) + "\xff\xd9" }
	zip := func(seed byte) string {
		return "PK\x03\x04" + noise(seed, 9000) + "PK\x05\x06" + strings.Repeat("\x00", 18)
	}
	table := strings.Repeat("\x00\x00\x01\x02row", 1000)
	armoured := func(n int) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "PGP MESSAGE", Bytes: []byte(noise(1, n))}))
	}
	xored := func(key byte) string {
		b := []byte(text)
		for i := range b {
			b[i] ^= key
		}
		return string(b)
	}
	japanese := strings.Repeat("今日は晴れ、明日は雨です。", 50)
	for name, c := range map[string]struct {
		was, now string
		want     Verdict
	}{
		"formatted":                {text, strings.ReplaceAll(text, " ", "  "), Revised},
		"saved as Latin-1":         {text, strings.ReplaceAll(text, "ü", "\xfc"), Revised},
		"saved as UTF-16":          {text, strings.Repeat("a\x00 \x00b\x00", 3000), Unclear},
		"cut to a stub":            {text, text[:580], Unclear},
		"emptied":                  {text, "", Unclear},
		"encrypted":                {text, noise(1, len(text)), Garbled},
		"encrypted, with a header": {text, "LOCKED\x00\x00\x00\x00\x00\x00\x00\x01" + noise(1, len(text)), Garbled},
		"encrypted but its start":  {text, text[:5000] + noise(1, 6000), Garbled},
		"encrypted and encoded":    {text, base64.StdEncoding.EncodeToString([]byte(noise(1, len(text)))), Unclear},
		"a short note, encrypted":  {"buy milk and eggs\n", noise(1, 32), Garbled},
		"encrypted and armoured":   {text, armoured(len(text)), Unclear},
		"a short text, armoured":   {text[:104], armoured(120), Unclear},
		"armoured but its start":   {text, text[:5000] + armoured(5000), Unclear},
		"inverted":                 {text, xored(0xff), Unclear},
		"scrambled":                {text, xored(0x5a), Unclear},
		"appended to":              {text, text + "P.S.\n", Revised},
		"text without spaces":      {japanese, japanese + "はい。", Revised},
		"zeroed":                   {text, strings.Repeat("\x00", len(text)), Garbled},
		"a photo, retouched":       {jpeg(1), jpeg(2), Revised},
		"a photo, encrypted":       {jpeg(1), noise(2, 9006), Garbled},
		"a photo with a key added": {jpeg(1), jpeg(2) + noise(3, 256), Unclear},
		"a photo, now a note":      {jpeg(1), text, Garbled},
		"a document, saved":        {zip(1), zip(2), Revised},
		"a PDF of text, encrypted": {"%PDF-1.4\n" + text + "%%EOF\n", noise(1, 9000), Garbled},
		"a database, used":         {"SQLite format 3\x00" + table, "SQLite format 3\x00" + table + table, Unclear},
		"a database, encrypted":    {"SQLite format 3\x00" + table, noise(1, 7016), Garbled},
		"some format, encrypted":   {table, noise(1, len(table)), Garbled},
		"a vault, saved":           {noise(1, 9000), noise(2, 9000), Unclear},
		"restored":                 {noise(1, len(text)), text, Unclear},
	} {
		if got := Judge("file", stateOf(c.was), stateOf(c.now)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestJudgeWithoutAClass(t *testing.T) {
	for _, c := range []struct {
		name     string
		was, now Class
		want     Verdict
	}{
		{"a.JPG", Unknown, Random, Garbled},
		{"a.jpg", Unknown, Text, Unclear},
		{"a.go", Unknown, Text, Revised},
		{"a.kdbx", Unknown, Random, Unclear},
		{"a.txt", Random, Random, Unclear},
		{"a.jpg", Framed, Unknown, Unclear}, // the source's daemon is of an earlier release
		{"a.go", Unknown, Unknown, Unclear},
		{"a.go", Text, ClassOf(257), Unclear},
	} {
		if got := Judge(c.name, State{c.was, 500}, State{c.now, 500}); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestJudgeNew(t *testing.T) {
	removed := func(name string) (State, bool) { return State{Text, 500}, name == "a/cv.txt" }
	for _, c := range []struct {
		name string
		now  Class
		want Verdict
	}{
		{"a/cv.txt.locked", Random, Garbled},
		{"a/cv.txt.id-7.locked", Random, Garbled},
		{"a/cv.txt.bak", Text, Unclear},
		{"a/cv.txt.br", Random, Unclear},
		{"a/cv.txt.locked", Unknown, Unclear},
		{"a/key.bin", Random, Unclear},
	} {
		if got := JudgeNew(c.name, State{c.now, 520}, removed); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestRandomBytesAreRecognisedAtAnySize(t *testing.T) {
	for seed := range byte(200) {
		for _, size := range []int{24, 64, 200, 1000, 5000} {
			if got := stateOf(noise(seed, size)).Class; got != Random {
				t.Errorf("%d bytes of seed %d: class %d", size, seed, got)
			}
		}
	}
}
