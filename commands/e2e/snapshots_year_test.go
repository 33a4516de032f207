//go:build linux

package e2e

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/retention"
)

// year is a directory that somebody works in.
type year struct {
	*backupDisk
	*rand.Rand
	texts   map[string]string // of the regular files that have one name
	deleted map[string]string // the last versions, by path
	written int
}

// runTimes are those of a year on which most days have a few changes. The last two days have more.
func (y *year) runTimes(first time.Time) (times []time.Time) {
	for day := range 365 {
		runs := y.IntN(4)
		if day > 360 {
			runs = 5
		}
		for _, hour := range slices.Sorted(slices.Values(y.Perm(24)[:runs])) {
			times = append(times, first.AddDate(0, 0, day).Add(time.Duration(hour)*time.Hour))
		}
	}
	return times
}

// thinned spells the rule out apart from the product: the first and the newest, all that were current in the last two days, the last
// of each day that was current in the last three months, and the last of each month.
func thinned(times []time.Time) map[time.Time]bool {
	now := times[len(times)-1]
	kept := map[time.Time]bool{times[0]: true}
	keepAsOf := func(end time.Time) {
		if i, _ := slices.BinarySearchFunc(times, end, time.Time.Compare); i > 0 {
			kept[times[i-1]] = true
		}
	}
	for at := now.Add(-48 * time.Hour); !at.After(now.Add(time.Hour)); at = at.Add(time.Hour) {
		keepAsOf(at)
	}
	dailySince := now.AddDate(0, -3, 0)
	for i, at := range times[1:] {
		if at.Month() != times[i].Month() || at.YearDay() != times[i].YearDay() && !at.Before(dailySince) {
			keepAsOf(at)
		}
	}
	return kept
}

func (y *year) create(name string) {
	y.written++
	y.texts[name] = fmt.Sprintf("version %d of %s", y.written, name)
	y.write(name, y.texts[name])
}

func (y *year) newName() string {
	return fmt.Sprintf("%s/file %d", []string{"letters", "taxes/2025", "café"}[y.IntN(3)], y.written)
}

// work always changes something. It deletes only what the last snapshot has as it is.
func (y *year) work() {
	names := slices.Sorted(maps.Keys(y.texts))
	name := names[y.IntN(len(names))]
	file := filepath.Join(y.src, name)
	switch y.IntN(12) {
	case 0:
		if len(names) > 10 {
			testkit.NoError(y.t, os.Remove(file))
			y.deleted[name] = y.texts[name]
			delete(y.texts, name)
		}
	case 1:
		y.create(y.newName())
	case 2:
		to := y.newName()
		testkit.NoError(y.t, os.MkdirAll(filepath.Dir(y.src+"/"+to), 0o755), os.Rename(file, y.src+"/"+to))
		y.texts[to] = y.texts[name]
		delete(y.texts, name)
	case 3:
		testkit.NoError(y.t, os.Chmod(file, []os.FileMode{0o600, 0o640, 0o755}[y.IntN(3)]))
	case 4:
		_ = unix.Setxattr(file, "user.tag", fmt.Append(nil, y.written), 0) // not every file system has them
	case 5:
		_ = os.Remove(y.src + "/latest")
		testkit.NoError(y.t, os.Symlink(name, y.src+"/latest"))
	default:
		y.create(name)
	}
	y.written++
	y.write("diary", fmt.Sprint(y.written))
}

func TestAYearWithThinningIsExtractedFromTheDiskAlone(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	for seed := range uint64(sweep.Length(1, 10)) {
		y := &year{backupDisk: newBackupDisk(t), Rand: rand.New(rand.NewPCG(seed, 365)), texts: map[string]string{}, deleted: map[string]string{}}
		for range 20 {
			y.create(y.newName())
		}
		y.write("diary", "")
		thin := retention.Rule{Thin: true}
		testkit.NoError(t, os.Link(y.src+"/diary", y.src+"/hard link"), thin.Write(y.backup.Root, snapshot.Dir("")))
		times := y.runTimes(time.Date(2025, 1, 1, 0, 0, 0, 0, time.FixedZone("", -8*3600)))
		kept := thinned(times)
		for i, at := range times {
			if y.now = at; i > 0 {
				y.work()
			}
			if y.take(); kept[at] {
				y.exits(0, fmt.Sprintf("cp -a $SRC state-%d", at.Unix()))
			}
			if i%5 == 0 && i < len(times)-20 { // the rest is left to the command
				testkit.Must(y.backup.Expire(t.Context(), snapshot.ExpireOptions{Keep: thin}))
			}
		}
		stay := fmt.Sprintf("; %d snapshots stay", len(kept))
		t.Logf("seed %d: %d snapshots, %d deleted files\n%s", seed, len(times), len(y.deleted), y.exits(0, "signalbox snapshots prune $COPY --dry-run", stay))
		y.exits(0, "signalbox snapshots prune $COPY; signalbox snapshots verify $COPY", stay, "every version is intact")
		for at := range kept {
			y.exits(0, fmt.Sprintf("signalbox snapshots extract $COPY --as-of %s --into out-%d", at.Format(time.RFC3339), at.Unix()))
			y.same(fmt.Sprint("state-", at.Unix()), fmt.Sprint("out-", at.Unix()))
		}
		y.exits(0, "signalbox snapshots extract $COPY --into deleted '"+strings.Join(slices.Sorted(maps.Keys(y.deleted)), "' '")+"'")
		for name, text := range y.deleted {
			if got, err := os.ReadFile(filepath.Join(y.home, "deleted", name)); string(got) != text {
				t.Errorf("the deleted %s has %q, want %q: %v", name, got, text, err)
			}
		}
	}
}
