//go:build linux

package versions

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"iter"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/folder"
)

// holding is a tree whose one file has the text, or that is empty.
func holding(text string) iter.Seq[*Entry] {
	if text == "" {
		return slices.Values([]*Entry{})
	}
	file := folder.File{Path: "a", Size: uint64(len(text)), Digest: sha256.Sum256([]byte(text))}
	return slices.Values([]*Entry{{File: file, Attributes: Attributes{Mode: 0o600, Mtime: day(1)}}})
}

func digestOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

func withState(t *testing.T) *beneath.Root {
	root := beneathtest.Open(t, t.TempDir())
	must(t, StartState(root, "photos", day(1), func() (iter.Seq[*Entry], error) { return holding("good"), nil }))
	return root
}

func TestALogStartsFromTheState(t *testing.T) {
	good, bad := digestOf("good"), digestOf("bad")
	for name, c := range map[string]struct {
		found Change
		after string
		want  []Change
	}{
		"an edit":             {Change{Kind: Replaced, SHA256: good}, "new", []Change{{Kind: Replaced, SHA256: good}}},
		"a deletion":          {Change{Kind: Deleted, SHA256: good}, "", []Change{{Kind: Deleted, SHA256: good}}},
		"an unknown digest":   {Change{Kind: Replaced}, "new", []Change{{Kind: Replaced}}},
		"copied again":        {Change{Kind: Added}, "good", []Change{}},
		"repaired":            {Change{Kind: Replaced, SHA256: bad}, "good", []Change{{Kind: Repaired, SHA256: bad}}},
		"removed and edited":  {Change{Kind: Added}, "new", []Change{{Kind: Replaced, Lost: good}}},
		"damaged and edited":  {Change{Kind: Replaced, SHA256: bad}, "new", []Change{{Kind: Replaced, SHA256: bad, Lost: good}}},
		"damaged and deleted": {Change{Kind: Deleted, SHA256: bad}, "", []Change{{Kind: Deleted, SHA256: bad, Lost: good}}},
	} {
		root := withState(t)
		c.found.Path = "a"
		o := Outcome{Log: &Log{Job: uuid.NewString(), At: day(2), Folder: "photos", Changes: []Change{c.found}}, Tree: holding(c.after)}
		s, err := OpenState(root, "photos", "")
		must(t, err)
		must(t, s.Correct(root, o, o.Written()))
		s.Close()
		for i := range c.want {
			c.want[i].Path = "a"
		}
		if !reflect.DeepEqual(o.Log.Changes, c.want) {
			t.Errorf("%s: the log has %+v, want %+v", name, o.Log.Changes, c.want)
		}
	}
}

func TestAStateCountsOnlyWhileItIsWholeAndCurrent(t *testing.T) {
	job := uuid.NewString()
	logJob := func(root *beneath.Root) { must(t, Write(root, "photos", &Log{Job: job, At: day(2), Folder: "photos"})) }
	rename := func(root *beneath.Root) {
		must(t, Rename(t.Context(), root, "photos", "pics"))
		must(t, LogRename(root, uuid.NewString(), "photos", "pics", day(3)))
	}
	logAndRename := func(root *beneath.Root) {
		logJob(root)
		rename(root)
	}
	damage := func(change func([]byte) []byte) func(*beneath.Root) {
		return func(root *beneath.Root) {
			name := filepath.Join(root.Dir(), dirOf("photos"), stateFile)
			text, err := os.ReadFile(name)
			must(t, err)
			must(t, os.WriteFile(name, change(text), 0o600))
		}
	}
	flipBit := func(text []byte) []byte {
		text[len(text)-60] ^= 1
		return text
	}
	for name, c := range map[string]struct {
		then           func(*beneath.Root)
		folder, except string
		counts         bool
	}{
		"a log of an earlier release": {logJob, "photos", "", false},
		"a crash after the log":       {logJob, "photos", job, true},
		"a rename":                    {rename, "pics", "", true},
		"a rename of an outdated one": {logAndRename, "pics", "", false},
		"a power cut":                 {damage(func(text []byte) []byte { return text[:len(text)-9] }), "photos", "", false},
		"bit rot":                     {damage(flipBit), "photos", "", false},
	} {
		root := withState(t)
		c.then(root)
		s, err := OpenState(root, c.folder, c.except)
		if err != nil || (s != nil) != c.counts {
			t.Errorf("after %s, the state is %+v (%v)", name, s, err)
		}
		s.Close()
	}
}

func FuzzReadState(f *testing.F) {
	var seed bytes.Buffer
	err := encodeState(&seed, stateHeader{Since: day(1)}, func(put func(*Entry) error) error {
		return (*State)(nil).Walk(holding("good"), func(_, is *Entry) error { return put(is) })
	})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed.Bytes())
	f.Fuzz(func(t *testing.T, text []byte) {
		_ = readState(bytes.NewReader(text), &stateHeader{}, func(e Entry) error {
			if e.Path != "" && !filepath.IsLocal(e.Path) {
				t.Errorf("%q leads out of its folder", e.Path)
			}
			return nil
		})
	})
}
