package store

import (
	"context"
	"os"
	"path/filepath"
	"testing"
)

func TestFindingEndsOnlyByAFullCheckThatBeganAfterIt(t *testing.T) {
	path := filepath.Join(t.TempDir(), "x.db")
	f := NewFindings(path)
	for _, step := range []struct {
		name                    string
		problems                []string
		err                     error
		quick, meanwhile, known bool
	}{
		{name: "found", problems: []string{"page 7"}, quick: true, known: true},
		{name: "quick", quick: true, known: true},
		{name: "cancelled", err: context.Canceled, known: true},
		{name: "found again during the check", meanwhile: true, known: true},
		{name: "full"},
	} {
		_, _ = f.CheckIntegrity(t.Context(), func(context.Context, bool) ([]string, error) {
			if step.meanwhile {
				return nil, f.Note(Damaged, "page 8")
			}
			return step.problems, step.err
		}, step.quick, func(err error) { t.Error(err) })
		if got := NewFindings(path).Get(Damaged); (got != nil) != step.known || got != nil && got.Detail != "page 7" {
			t.Errorf("%s: %+v", step.name, got)
		}
	}
}

func TestFindingThatCannotBeWritten(t *testing.T) {
	f := NewFindings(filepath.Join(t.TempDir(), "missing", "x.db"))
	if err := f.Note(Damaged, "page 7"); err == nil || f.Get(Damaged) == nil {
		t.Errorf("without a file: %v, %+v", err, f.Get(Damaged))
	}
	path := filepath.Join(t.TempDir(), "x.db")
	if err := os.WriteFile(path+string(Damaged), nil, 0o600); err != nil || NewFindings(path).Get(Damaged) == nil {
		t.Errorf("the empty file that a full disk leaves does not count (%v)", err)
	}
}
