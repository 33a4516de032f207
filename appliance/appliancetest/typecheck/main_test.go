package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestAnOverflowIsFoundOnlyWhereItIsOne(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", fstest.MapFS{
		"go.mod": {Data: []byte("module m\ngo 1.27")},
		"m.go":   {Data: []byte("package m\nfunc f() int { return 1 << 40 }")},
	}); err != nil {
		t.Fatal(err)
	}
	if got := check("linux", "arm"); len(got) != 1 || !strings.Contains(got[0], "overflows") {
		t.Errorf("arm: %q", got)
	}
	if got := check("darwin", "amd64"); len(got) != 0 {
		t.Errorf("amd64: %q", got)
	}
}
