//go:build linux

package daemonhost

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/daemonconfig"
)

var must = testkit.NoError

// findings are those about roots, one to a line.
func findings(t *testing.T, c *daemonconfig.Config) (text string) {
	known, err := readKnown(c.DataDir)
	must(t, err)
	for _, f := range inspectRoots(t.Context(), c, known) {
		text += fmt.Sprintf("%v %s: %s\n", f.OK, f.Subject, f.Text)
	}
	return text
}

func wantFindings(t *testing.T, c *daemonconfig.Config, ok bool, parts ...string) {
	t.Helper()
	got := findings(t, c)
	if strings.Contains("\n"+got, "\nfalse") == ok || slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(got, p) }) {
		t.Errorf("want ok %v with %q, got\n%s", ok, parts, got)
	}
}

func start(t *testing.T, c *daemonconfig.Config) error {
	h, err := open(t, c, &bytes.Buffer{})
	if err != nil {
		return err
	}
	return h.Close()
}

// nest puts the outbox and receive roots where init puts them.
func nest(t *testing.T, c *daemonconfig.Config) {
	c.Roots = daemonconfig.Example{Roots: c.Roots[:1]}.WithDefaultRoots().Roots
	mkdir(t, c.Roots[1].Path)
	mkdir(t, c.Roots[2].Path)
}

func namesBelow(t *testing.T, dir string) (names []string) {
	must(t, filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		names = append(names, name)
		return err
	}))
	return names
}

func TestCheckRunsAJob(t *testing.T) {
	for name, c := range map[string]struct {
		mount []string
		group string
		ok    bool
		says  []string
	}{
		"disk":     {nil, "", true, []string{"true test job: copied, verified and evicted a few files in content, outbox, receive"}},
		"mergerfs": {beneathtest.Mergerfs, "", true, []string{"true test job", "ignorepponrename"}},
		"bindfs":   {beneathtest.Bindfs, "", true, []string{"true test job", "root.disk"}},
		"no chmod": {beneathtest.NoChmod, "", true, []string{"true test job", "keeps no modes"}},
		// Measuring the file system finds nothing wrong here.
		"refused group": {beneathtest.NoChmod, "4242", false, []string{"true content root", "step MATERIALIZE", "chown"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := machine(t)
			if m.Publish.Group = c.group; c.mount != nil {
				beneathtest.MountFUSE(t, m.Roots[0].Path, append(slices.Clone(c.mount), map[bool][]string{true: {"--chgrp-deny"}}[c.group != ""]...))
			}
			nest(t, m)
			had := namesBelow(t, m.Roots[0].Path)
			wantFindings(t, m, c.ok, c.says...)
			if now := namesBelow(t, m.Roots[0].Path); !slices.Equal(now, had) {
				t.Errorf("it left %v", now)
			}
		})
	}
}

func TestCheckOnUSBDisks(t *testing.T) {
	says := map[string][]string{
		"exFAT": {"folds case", "keeps no modes", "has no symbolic links", "cannot rename without replacing"},
		"NTFS":  {"names that Windows allows", "hard links"},
		"FAT":   {"names that Windows allows", "below 4 GiB"},
	}
	for _, format := range beneathtest.Formats {
		t.Run(format.Name, func(t *testing.T) {
			t.Parallel()
			m := machine(t)
			beneathtest.NewUSB(t, format).Plug(m.Roots[0].Path)
			nest(t, m)
			wantFindings(t, m, true, append(says[format.Name], "true test job")...)
			if got := findings(t, m); strings.Contains(got, "use_ino") || strings.Contains(got, "another machine") {
				t.Errorf("advice for another kind of mount:\n%s", got)
			}
			must(t, start(t, m))
		})
	}
}

func TestReadOnlySource(t *testing.T) {
	m := machine(t)
	dir := m.Roots[0].Path
	beneathtest.MountTmpfs(t, dir, "")
	remount := func(flags uintptr) { must(t, unix.Mount("", dir, "", unix.MS_REMOUNT|flags, "")) }
	remount(unix.MS_RDONLY)
	wantFindings(t, m, false, "empty and read-only")
	if err := start(t, m); beneath.CodeOf(err) != beneath.Unavailable {
		t.Errorf("empty: %v", err)
	}
	remount(0)
	mkdir(t, dir+"/photos")
	remount(unix.MS_RDONLY)
	wantFindings(t, m, false, `role = "source"`)
	m.Role = "source"
	for range 2 {
		wantFindings(t, m, true, "is read-only", "true test job")
		must(t, start(t, m))
	}

	must(t, unix.Unmount(dir, 0))
	mkdir(t, dir+"/stray")
	wantFindings(t, m, false, "may not be mounted")
	if err := start(t, m); !errors.Is(err, beneath.ErrNoOwner) || len(namesBelow(t, dir)) != 2 {
		t.Errorf("unmounted: %v, with %v", err, namesBelow(t, dir))
	}
	must(t, unix.Mount(dir, dir, "", unix.MS_BIND, ""))
	remount(unix.MS_BIND | unix.MS_RDONLY)
	_, err := Accept(m, "content", false)
	must(t, errors.Join(err, start(t, m)))
}

func TestRootIsMarkedAgain(t *testing.T) {
	for _, outside := range []bool{false, true} {
		m := machine(t)
		root := &m.Roots[0]
		if outside {
			root.StateDir = ProposeStateDir(root.Path)
		}
		nest(t, m)
		must(t, start(t, m))
		wantFindings(t, m, true, "true test job")
		if names := namesBelow(t, root.Path); outside != (len(names) == 1) {
			t.Errorf("state outside: %v, and the root has %v", outside, names)
		}

		must(t, os.RemoveAll(root.ControlDir()))
		wantFindings(t, m, false, "daemon accept content")
		if err := start(t, m); err == nil || !strings.Contains(err.Error(), "daemon accept content --empty --config ") {
			t.Errorf("start: %v", err)
		}
		if _, err := Accept(m, "content", false); !errors.Is(err, beneath.ErrNoOwner) {
			t.Errorf("what may be a mount point: %v", err)
		}
		if _, err := os.Stat(root.ControlDir()); err == nil {
			t.Error("a refusal wrote")
		}
		if !outside {
			mkdir(t, root.Path+"/photos")
			wantFindings(t, m, false, "daemon accept content --config ")
		}
		_, err := Accept(m, "content", outside)
		must(t, errors.Join(err, start(t, m)))
	}
}

func TestStateDirSharesTheMountOfItsRoot(t *testing.T) {
	m := machine(t)
	root := &m.Roots[0]
	root.StateDir = ProposeStateDir(root.Path)
	mkdir(t, root.StateDir)
	beneathtest.MountTmpfs(t, root.Path, "")
	if dir := ProposeStateDir(root.Path); dir != "" {
		t.Errorf("proposed %s beside a mount point", dir)
	}
	if err := start(t, m); beneath.CodeOf(err) != beneath.Unavailable {
		t.Errorf("got %v", err)
	}
}
