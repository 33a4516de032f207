package console

import (
	"fmt"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

func TestALargePlanShowsItsWarningsAndSumsUpTheRest(t *testing.T) {
	t.Parallel()
	root := &planNode{}
	for i := range 1000 {
		f := &shape.PlannedFile{Path: fmt.Sprintf("top/many/%d", i), Bytes: uint64(i), Action: "transfer"}
		if i == 1 {
			f.Warning = new("taken")
		}
		root.add(f.Path, f)
	}
	root.add("top/not", &shape.PlannedFile{Bytes: 7, Action: "omit"})
	root.unfold(func(folder string) string { return "?" + folder })
	many := root.Children[0].Children[0]
	if root.Files != 1000 || root.Bytes != 499_500 || !many.Open || many.URL != "?top/many/" || many.Hidden != 1003-treeRows ||
		many.Children[0].Name != "1" || many.Children[1].Name != "999" {
		t.Errorf("%d files, %d bytes; %d hidden behind %q; first %q", root.Files, root.Bytes, many.Hidden, many.URL, many.Children[0].Name)
	}
}

func TestStorageSaysWhenItIsFull(t *testing.T) {
	t.Parallel()
	day := func(n int, free uint64) shape.StorageDay {
		return shape.StorageDay{Day: shape.Time(time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC)), TotalBytes: 1000, FreeBytes: free}
	}
	c := storageRow{shape.Storage{History: []shape.StorageDay{day(1, 400), day(2, 390), day(11, 300)}}}.Curve()
	if c.Line != "M0 400L1 390L10 300" || c.Text != "100 B more used in 10 days. At this pace it is full in about 30 days." {
		t.Errorf("%+v", c)
	}
}

func TestAJobTellsItsTimeLeft(t *testing.T) {
	t.Parallel()
	p := shape.JobProgress{BytesTotal: new(uint64(3000)), BytesDone: new(uint64(600)), BytesPerSecond: 10}
	for state, want := range map[string]string{"running": "about 4 min left", "waiting": ""} {
		if got := (jobRow{shape.Job{State: state, Progress: p}}).TimeLeft(); got != want {
			t.Errorf("%s: %q, want %q", state, got, want)
		}
	}
}
