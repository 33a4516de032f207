package backup

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// pruning removes a backup as soon as something is written.
type pruning struct{ File }

func (p pruning) Write(b []byte) (int, error) { return len(b), Remove(p.File) }

func TestTarIsWholeOrFails(t *testing.T) {
	t.Parallel()
	f := File{Path: filepath.Join(t.TempDir(), "b.db")}
	shard, outside := filepath.Join(beside(f.Path, suffixAttachments), "ab"), filepath.Join(t.TempDir(), "private")
	link := filepath.Join(shard, strings.Repeat("1", 62))
	if err := errors.Join(os.MkdirAll(shard, 0o700), os.WriteFile(f.Path, nil, 0o600), os.WriteFile(outside, nil, 0o600),
		os.WriteFile(filepath.Join(shard, strings.Repeat("0", 62)), nil, 0o600), f.WriteTar(io.Discard), os.Symlink(outside, link)); err != nil {
		t.Fatal(err)
	}
	if f.WriteTar(io.Discard) == nil {
		t.Error("a symbolic link was followed")
	}
	if err := os.Remove(link); err != nil {
		t.Fatal(err)
	}
	if f.WriteTar(pruning{f}) == nil {
		t.Error("a backup that was pruned meanwhile counts as sent")
	}
}
