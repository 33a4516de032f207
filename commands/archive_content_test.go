package commands

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

// TestContentScripts runs testdata/content: trees as people have them are copied, refreshed, moved and restored.
func TestContentScripts(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	runContentScripts(t, treeDifferences)
}

// runContentScripts adds `same DIR COPY [NAME…]` to the commands of TestArchiveScripts: it fails when the trees differ in more
// than the entries of these names. `disk DIR SIZE` mounts a file system, or skips the script where that is not allowed.
func runContentScripts(t *testing.T, differences func(dir, copied string, except []string) (string, error)) {
	commands := scriptCommands()
	commands["same"] = func(ts *testscript.TestScript, neg bool, args []string) {
		found, err := differences(ts.MkAbs(args[0]), ts.MkAbs(args[1]), args[2:])
		ts.Check(err)
		if (found != "") != neg {
			ts.Fatalf("differences:\n%s", found)
		}
	}
	commands["disk"] = func(ts *testscript.TestScript, _ bool, args []string) {
		beneathtest.MountTmpfs(ts.Value(servedKey{}).(testing.TB), args[0], "mode=0755,size="+args[1])
	}
	runArchiveScripts(t, "testdata/content", commands, func(_, _ *appliancetest.Machine) {})
}

// treeDifferences lists what `rsync -aHc --delete` would change.
func treeDifferences(dir, copied string, except []string) (string, error) {
	want, err := describeTree(dir, except)
	if err != nil {
		return "", err
	}
	got, err := describeTree(copied, except)
	var out strings.Builder
	only := func(sign string, these, others []string) {
		for _, line := range these {
			if !slices.Contains(others, line) {
				fmt.Fprintln(&out, sign, line)
			}
		}
	}
	only("-", want, got)
	only("+", got, want)
	return out.String(), err
}

// describeTree has a line for each entry: kind, mode, owner, time, content, and the first name of its inode.
func describeTree(dir string, except []string) (lines []string, err error) {
	first := map[uint64]string{}
	err = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil || slices.Contains(except, info.Name()) {
			return err
		}
		name, st, content := "."+strings.TrimPrefix(path, dir), info.Sys().(*syscall.Stat_t), ""
		switch info.Mode().Type() {
		case fs.ModeSymlink:
			content, err = os.Readlink(path)
		case 0:
			var data []byte
			data, err = os.ReadFile(path)
			if first[st.Ino] == "" {
				first[st.Ino] = name
			}
			content = fmt.Sprintf("%.8x %s", sha256.Sum256(data), first[st.Ino])
		}
		lines = append(lines, fmt.Sprintf("%q %v %d:%d %v %q", name, info.Mode(), st.Uid, st.Gid, info.ModTime().UTC(), content))
		return err
	})
	return lines, err
}
