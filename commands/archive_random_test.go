package commands

import (
	"cmp"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
)

// TestRandomTreesAreRefreshed edits a tree and its copy at random and refreshes the copy, again and again, and moves the tree at
// last. Odd seeds copy the bytes, even ones link them. SIGNALBOX_TEST_TREES asks for more seeds.
func TestRandomTreesAreRefreshed(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	dir := t.TempDir()
	seeds, _ := strconv.Atoi(os.Getenv("SIGNALBOX_TEST_TREES"))
	for seed := range cmp.Or(seeds, 2) {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("seed%d.txtar", seed)), []byte(randomScript(seed)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	commands := scriptCommands()
	commands["scramble"] = func(ts *testscript.TestScript, _ bool, args []string) {
		var seed [32]byte
		copy(seed[:], args[2])
		edits, err := strconv.Atoi(args[1])
		ts.Check(err)
		r := rand.New(rand.NewChaCha8(seed))
		for edits > 0 {
			if editAtRandom(r, ts.MkAbs(args[0])) == nil {
				edits--
			}
		}
	}
	commands["same"] = func(ts *testscript.TestScript, _ bool, args []string) {
		if found, err := treeDifferences(ts.MkAbs(args[0]), ts.MkAbs(args[1]), nil); found != "" || err != nil {
			ts.Fatalf("differences:\n%s%v", found, err)
		}
	}
	commands["kept"] = func(ts *testscript.TestScript, _ bool, args []string) {
		for _, name := range namesIn(args[0]) {
			if was := contentOf(args[0] + name); was != "" && was != contentOf(args[1]+name) && was != contentOf(args[2]+name) {
				ts.Fatalf("%q is neither in the copy nor in the trash", name)
			}
		}
	}
	// A daemon sets a file aside for a minute if it happens to see it change twice in a row.
	commands["rested"] = func(ts *testscript.TestScript, _ bool, args []string) {
		rests := testkit.Within(testkit.Timeout, func() bool {
			var out strings.Builder
			scriptRunTo(ts, args, &out, &out)
			return !strings.Contains(out.String(), "stop the program that writes to it")
		})
		if !rests {
			ts.Fatalf("a file is still set aside")
		}
	}
	runArchiveScripts(t, dir, commands, func(_, _ *appliancetest.Machine) {})
}

func randomScript(seed int) string {
	flags := "--keep-free 1KiB --yes --watch" + strings.Repeat(" --copy", seed%2)
	script := fmt.Sprintf(`cd $NAS/content
env COPY=$ATTIC/content/t
put nas t/first 1
scramble t 40 %d
machine start nas
machine start attic
signalbox routes create there --from nas --to attic
eventually inventory tree nas t
signalbox jobs transfer nas t attic %s
same t $COPY
`, seed, flags)
	for round := range 4 {
		script += fmt.Sprintf(`# Round %[2]d. Neither the source nor a snapshot of the copy may change.
scramble t 12 %[1]d-%[2]d
scramble $COPY %[2]d %[1]d+%[2]d
rested jobs refresh nas t attic --keep-free 1KiB
exec cp -a t $WORK/source%[2]d
exec cp -a $COPY $WORK/copy%[2]d
exec cp -a%[4]s $COPY $WORK/snapshot%[2]d
signalbox jobs refresh nas t attic %[3]s
capture JOB stderr after 'job '
same t $COPY
same $WORK/source%[2]d t
same $WORK/copy%[2]d $WORK/snapshot%[2]d
kept $WORK/copy%[2]d $COPY $ATTIC/content/.archive-control/trash/$JOB/t
`, seed, round, flags, strings.Repeat("l", round/2))
	}
	return script + `# What was refreshed can be moved.
signalbox jobs evict nas t --allow-library-links --yes --watch
! exists t
signalbox jobs restore nas t --yes --watch
same $WORK/source3 t
same t $COPY
`
}

// namesIn lists a directory, as "", and all below it, as "/NAME".
func namesIn(dir string) (names []string) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		names = append(names, strings.TrimPrefix(path, dir))
		return err
	})
	return names
}

// contentOf tells files and links apart; it is empty for anything else.
func contentOf(name string) string {
	if text, err := os.Readlink(name); err == nil {
		return ">" + text
	}
	if data, err := os.ReadFile(name); err == nil {
		return "=" + string(data)
	}
	return ""
}

// editAtRandom tries one edit. There are few names, contents and dates, so that they meet often. The file "first" stays.
func editAtRandom(r *rand.Rand, dir string) error {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	var dirs []string
	names := namesIn(dir)
	for _, name := range names {
		if st, err := os.Lstat(dir + name); err == nil && st.IsDir() {
			dirs = append(dirs, name)
		}
	}
	old, fresh := dir+pick(names[1:]...), dir+pick(dirs...)+"/"+pick("a", "A", "a.b", "a b", "Icon\r", `Icon\x0d`, "\xff", "é", ".h", "x.part", "x.!qB")
	st, err := os.Lstat(old)
	if err != nil {
		return err
	}
	date := func(name string, t time.Time) error {
		at := unix.NsecToTimespec(t.UnixNano())
		return unix.UtimesNanoAt(unix.AT_FDCWD, name, []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW)
	}
	// The contents differ in size, because other bytes under the same size and mtime are refused as bit rot.
	data, when := []byte(pick("", "one", "three")), time.Unix(r.Int64N(3)*5e8, 0)
	write := func(name string, data []byte, t time.Time) error {
		return cmp.Or(os.WriteFile(name, data, 0o644), date(name, t))
	}
	switch n := r.IntN(14); {
	case n < 2:
		return cmp.Or(os.RemoveAll(fresh), write(fresh, data, when))
	case n < 4:
		_ = os.Remove(fresh) // a full directory stays
		return os.Mkdir(fresh, 0o755)
	case n == 4:
		return cmp.Or(os.RemoveAll(fresh), os.Symlink(pick("a", ".", "../gone", "/nowhere", "./a/", "Icon\r"), fresh), date(fresh, when))
	case n < 7:
		return os.Link(old, fresh)
	case n == 7:
		return date(old, when)
	case n == 8 && st.Mode().Type() != fs.ModeSymlink:
		return unix.Chmod(old, 0o700|r.Uint32N(0o10000))
	case n == 9 && st.Mode().IsRegular(): // in place, and the time does not tell
		return write(old, data, st.ModTime())
	case n == 10 && st.Mode().IsRegular(): // as an editor saves, with a backup
		return cmp.Or(os.Rename(old, old+"~"), write(old, []byte(strings.TrimPrefix(contentOf(old+"~"), "=")), st.ModTime()))
	case old == dir+"/first":
	case n == 11:
		return os.RemoveAll(old)
	case n > 11:
		return os.Rename(old, fresh)
	}
	return fs.ErrInvalid
}
