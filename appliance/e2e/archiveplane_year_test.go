package e2e

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/archive/daemon"
	"signalbox/transport/api/shape"
)

// year lives through the weeks of a policy that keeps two copies. Its model is what each folder held at the end of each week.
type year struct {
	folderRig
	rand    *rand.Rand
	serial  int
	names   []string // of each folder, now
	weeks   []week
	crashes int
}

type week struct {
	end   shape.Timestamp
	files []map[string]string // of each folder
}

// TestAYearOfPhotos takes its seed from SIGNALBOX_SEED.
func TestAYearOfPhotos(t *testing.T) {
	seed := uint64(1)
	if text := os.Getenv("SIGNALBOX_SEED"); text != "" {
		_, err := fmt.Sscan(text, &seed)
		must(t, err)
	}
	y := &year{folderRig: newSharedFolderRig(t), rand: rand.New(rand.NewPCG(seed, 0)), names: []string{"photos", "music", "papers"}}
	for _, name := range y.names {
		y.from.fill(name+"/old", 30)
	}
	y.to.fill("music/old", 20) // as rsync left it
	y.keeps(refreshing)
	y.endWeek()
	events := []func(){y.ordinaryDay, y.ordinaryDay, y.ordinaryDay, y.renameFolder, y.killDaemon, y.restartServer, y.ransomware}
	for n := range 52 {
		if n < len(events) {
			events[n]()
		} else {
			events[y.rand.IntN(len(events)-1)]()
		}
		y.endWeek()
		y.later(7*24*time.Hour + time.Hour)
	}
	y.Do("POST", keepPolicy+"/disable", map[string]any{}, 200, nil)
	for n, w := range y.weeks {
		i := n % len(y.names)
		into := y.restore(shape.RestoreRequest{Path: y.names[i], AsOf: w.end, Beside: true})
		if got := listing(t, y.from.at(path.Join(into, y.names[i]))); !maps.Equal(withoutLitter(got), w.files[i]) {
			t.Errorf("week %d of %s:", n, y.names[i])
			sameListing(t, withoutLitter(got), w.files[i])
		}
		must(t, os.RemoveAll(y.from.at(into)))
	}
	t.Logf("seed %d: %d weeks restored, %d jobs, %d kills", seed, len(y.weeks), y.Count(`SELECT count(*) FROM archive_jobs`), y.crashes)
}

func withoutLitter(files map[string]string) map[string]string {
	maps.DeleteFunc(files, func(name, _ string) bool {
		return strings.Contains(name, "@eaDir") || strings.HasSuffix(name, ".DS_Store")
	})
	return files
}

func (y *year) files(folder string) map[string]string {
	return withoutLitter(listing(y.t, y.from.at(folder)))
}

func (y *year) anyFile() string {
	folder := y.names[y.rand.IntN(len(y.names))]
	names := slices.Sorted(maps.Keys(y.files(folder)))
	return folder + "/" + names[y.rand.IntN(len(names))]
}

func (y *year) newName() string {
	y.serial++
	return fmt.Sprintf("%s/%d/é %d.jpg", y.names[y.rand.IntN(len(y.names))], y.rand.IntN(4), y.serial)
}

func (y *year) edit() {
	y.serial++
	y.from.put(y.anyFile(), fmt.Sprint("version ", y.serial, strings.Repeat(".", y.serial)))
}

func (y *year) ordinaryDay() {
	changes := []func(){
		y.edit,
		func() { y.from.put(y.newName(), fmt.Sprint("picture ", y.serial)) },
		func() { must(y.t, os.Remove(y.from.at(y.anyFile()))) },
		func() { y.rename(y.from, y.anyFile(), y.newName()) },
		func() { y.from.put(path.Dir(y.anyFile())+"/.DS_Store", fmt.Sprint(y.rand.Int())) },
		func() { y.to.put(y.names[0]+"/@eaDir/thumb.jpg", fmt.Sprint(y.rand.Int())) },
	}
	y.atOnce(func() {
		for range 4 {
			changes[y.rand.IntN(len(changes))]()
		}
	})
}

func (y *year) renameFolder() {
	y.serial++
	i, name := y.rand.IntN(len(y.names)), fmt.Sprint("album ", y.serial)
	y.atOnce(func() {
		y.rename(y.from, y.names[i], name)
		y.names[i] = name
		y.edit()
	})
}

// killDaemon ends one between two durable writes of a job.
func (y *year) killDaemon() {
	h := y.holders[y.rand.IntN(2)]
	var passed atomic.Int32
	var killed atomic.Bool
	nth := int32(1)
	if h == y.to {
		nth += y.rand.Int32N(4)
	}
	h.crashAt([]daemon.Point{daemon.EffectDone, daemon.EndStored}[y.rand.IntN(2)], func() bool {
		killed.Store(passed.Add(1) >= nth)
		return killed.Load()
	})
	y.edit()
	y.Eventually("the kill", func() bool {
		y.Admin("POST", "/daemons/"+y.from.ID.String()+"/inventory", map[string]any{"scope": "resources", "wait": 1})
		return killed.Load()
	})
	y.crashed(h.machine)
	y.crashes++
	y.later(2 * time.Hour) // when the server repeats its command
}

func (y *year) restartServer() {
	y.ordinaryDay()
	y.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
	y.restartWith(func() {})
	y.later(2 * time.Hour)
}

// ransomware overwrites a folder, which the policy must not follow, and the user restores it.
func (y *year) ransomware() {
	y.quiet()
	had := y.files(y.names[0])
	y.atOnce(func() {
		for name := range had {
			y.from.put(y.names[0]+"/"+name, "encrypted")
		}
	})
	y.plans("is held", " met", " met")
	y.restore(shape.RestoreRequest{Path: y.names[0]})
	sameListing(y.t, y.files(y.names[0]), had)
}

// endWeek waits until every folder is met and safe without a command.
func (y *year) endWeek() {
	y.t.Helper()
	var met, safe []string
	for _, name := range slices.Sorted(slices.Values(y.names)) {
		met, safe = append(met, name+" met: 2 copies"), append(safe, name+" safe")
	}
	y.online(y.nas)
	y.online(y.vault)
	y.Eventually("the copies", func() bool {
		var plan shape.PolicyPlan
		y.Do("POST", keepPolicy+"/dry-run", nil, 200, &plan)
		if y.Count(`SELECT count(*) FROM archive_batch_items WHERE state = 'queued' AND tries > 0`) > 0 { // put off, as after a restart
			for _, clock := range []*appliancetest.Jump{y.clock, y.from.clock, y.to.clock} {
				clock.By(10 * time.Second)
			}
		}
		return plan.Counts["met"] == len(plan.Items)
	})
	y.plans(met...)
	if len(y.weeks) > 10 { // scrubs come due
		y.anHourPasses()
	}
	y.shows(safe...)
	y.rest()
	w := week{end: shape.At(y.clock.Now())}
	for _, name := range y.names {
		w.files = append(w.files, y.files(name))
		sameListing(y.t, withoutLitter(listing(y.t, y.to.at(name))), y.files(name))
	}
	y.weeks = append(y.weeks, w)
}
