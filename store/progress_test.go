package store

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"signalbox/appliance/kit/clock"
)

func TestProgressIsToldWhileAScriptRuns(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	upkeep, told := clock.NewFake(time.Now()), make(chan Progress, 1)
	var got []Progress
	o := programOf(oldDatabase(t), 5)
	o.Upkeep, o.Log, o.Migrating = upkeep, zerolog.New(zerolog.SyncWriter(&log)), func(p Progress) { told <- p }
	o.Hooks.BeforeMigrationCommit = func(version int) error {
		if version == 2 {
			got = append(got, <-told)
		}
		upkeep.Advance(progressEvery)
		got = append(got, <-told)
		return nil
	}
	if err := openWith(t, o).Close(); err != nil {
		t.Fatal(err)
	}
	want := []Progress{
		{From: 1, To: 5, Step: "snapshot"},
		{From: 1, To: 5, Step: "0002_step.sql", Percent: 50, Left: 5 * time.Second},
		{From: 1, To: 5, Step: "0003_step.sql", Percent: 62, Left: 30 * time.Second},
		{From: 1, To: 5, Step: "0004_step.sql", Percent: 75, Left: 15 * time.Second},
		{From: 1, To: 5, Step: "0005_step.sql", Percent: 87, Left: 7 * time.Second},
		{From: 1, To: 5, Over: true},
	}
	if got = append(got, <-told); !slices.Equal(got, want) {
		t.Errorf("got  %#v\nwant %#v", got, want)
	}
	if !strings.Contains(log.String(), "migrating the database from schema 1 to 5: 75%, about 15s left") {
		t.Errorf("log: %s", &log)
	}
	o.Migrating = func(p Progress) { t.Errorf("a start without a migration tells %v", p) }
	openWith(t, o)
}

func TestProgressFollowsTheSnapshotsFile(t *testing.T) {
	t.Parallel()
	now, file := clock.NewFake(time.Now()), filepath.Join(t.TempDir(), "copy")
	p := &progress{clock: now, from: 1, to: 5, step: stepSnapshot}
	p.copying(file, 1000)
	if err := os.WriteFile(file, make([]byte, 500), 0o600); err != nil {
		t.Fatal(err)
	}
	now.Advance(10 * time.Second)
	if got := p.estimate(); got.Percent != 25 || got.Left != 30*time.Second {
		t.Errorf("half way: %v", got)
	}
}
