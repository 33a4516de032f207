package cli

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
)

// FuzzReadLine holds the splitter to its rule however the bytes arrive: whole lines come out, a cut last one does not.
func FuzzReadLine(f *testing.F) {
	f.Add([]byte("{}\n\n{\"a\":1}\n{\"cut"), 3)
	f.Add([]byte(strings.Repeat("x", 100)+"\n"), 1)
	f.Fuzz(func(t *testing.T, data []byte, step int) {
		if step < 1 || step > 64 {
			step = 1
		}
		r := bufio.NewReaderSize(&stepReader{data: data, step: step}, 16)
		var got [][]byte
		for {
			line, err := readLine(r)
			if err != nil {
				break
			}
			got = append(got, line)
		}
		whole := bytes.Split(data, []byte("\n"))
		whole = whole[:len(whole)-1]
		if len(got) != len(whole) {
			t.Fatalf("%d lines, want %d", len(got), len(whole))
		}
		for i := range got {
			if !bytes.Equal(got[i], bytes.TrimSpace(whole[i])) {
				t.Fatalf("line %d is %q, want %q", i, got[i], whole[i])
			}
		}
	})
}

type stepReader struct {
	data []byte
	step int
}

func (r *stepReader) Read(p []byte) (int, error) {
	if len(r.data) == 0 {
		return 0, io.EOF
	}
	n := copy(p[:min(len(p), r.step)], r.data)
	r.data = r.data[n:]
	return n, nil
}

// FuzzStreamRecord: any line is refused or passed on as one valid object that carries the schema version.
func FuzzStreamRecord(f *testing.F) {
	f.Add([]byte(`{"type":"event","cursor":"e.1","event":{"n":1}}`))
	f.Add([]byte(`{}`))
	f.Add([]byte(`[1]`))
	f.Add([]byte(`null`))
	f.Fuzz(func(t *testing.T, line []byte) {
		line = bytes.TrimSpace(line)
		if len(line) == 0 || bytes.ContainsAny(line, "\n") {
			return
		}
		var out bytes.Buffer
		opts := NewOptions(Stdio{Out: &out}, Assets{})
		s := &Stream{}
		if s.take(line, opts.Out.NDJSON) != nil {
			return
		}
		var doc map[string]any
		if err := json.Unmarshal(out.Bytes(), &doc); err != nil || doc["schema_version"] == nil {
			t.Fatalf("%q became %q: %v", line, &out, err)
		}
	})
}

func TestGapReasonsAreSentences(t *testing.T) {
	t.Parallel()
	for _, reason := range []string{"epoch", "ahead", "retention"} {
		if got := GapText(reason); !strings.Contains(got, "; continuing ") {
			t.Errorf("%s is told as %q", reason, got)
		}
	}
	if got := GapText("a\nb"); got != "a b" {
		t.Errorf("another reason is told as %q", got)
	}
}
