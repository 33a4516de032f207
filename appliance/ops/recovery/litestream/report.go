package litestream

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fsync"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/loop"
)

const (
	reportFile = "litestream-report.json"
	// checkEvery is the pause between two checks, and the time that a transaction has to arrive.
	checkEvery = time.Minute
	askEvery   = 5 * time.Second
	// ReportDue is the time after which the next report is missing.
	ReportDue = 5 * time.Minute
)

// ErrShared says that a generation has transactions that did not come from this database.
var ErrShared = errors.New("another server has written to it")

// Report is what the replicating process last found, for the server to read.
type Report struct {
	At      time.Time `json:"at"`
	Epoch   string    `json:"epoch"`
	Replica string    `json:"replica"` // as configured
	Problem string    `json:"problem"`
}

// ReadReport is zero unless the report is about this database and this replica.
func ReadReport(dataDir, epoch, replica string) (r Report) {
	content, _ := input.ReadBytes(filepath.Join(dataDir, reportFile), 64<<10)
	if json.Unmarshal(content, &r) != nil || r.Epoch != epoch || r.Replica != replica {
		return Report{}
	}
	return r
}

// Write replaces the last report. A nil problem says that the replica keeps up.
func (r Report) Write(dataDir string, problem error) error {
	if problem != nil {
		r.Problem = fmt.Sprintf("%.400s", strings.Join(strings.Fields(problem.Error()), " "))
	}
	content, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return fsync.Replace(filepath.Join(dataDir, reportFile), content)
}

// Watch reports, until ctx ends, whether Litestream's transactions arrive. That it runs says nothing: it retries for ever.
func (r *Replica) Watch(ctx context.Context, c clock.Clock, database string, generation int, report func(problem error)) {
	loop.Every(ctx, c, time.Second, checkEvery, func() {
		if err := r.await(ctx, c, database, generation); ctx.Err() == nil {
			report(err)
		}
	})
}

// await waits for one fixed transaction, since a busy database is always ahead of its replica.
func (r *Replica) await(ctx context.Context, c clock.Clock, database string, generation int) error {
	deadline := c.Now().Add(checkEvery)
	for want := ""; ; {
		want = cmp.Or(want, lastLocal(database))
		err := r.has(ctx, database, generation, want)
		if err == nil || errors.Is(err, ErrShared) || !c.Now().Before(deadline) || !loop.Sleep(ctx, c, askEvery) {
			return err
		}
	}
}

func (r *Replica) has(ctx context.Context, database string, generation int, transaction string) error {
	ctx, cancel := context.WithTimeout(ctx, checkEvery)
	defer cancel()
	last, err := r.inspect(ctx, generation)
	local := lastLocal(database) // read second, so that it includes all that this Litestream has sent
	switch {
	case ctx.Err() != nil:
		return errors.New("it does not answer")
	case err != nil:
		return err
	case last.At.IsZero():
		return errors.New("it is still empty")
	case local != "" && last.transaction > local:
		return ErrShared
	case transaction == "":
		return errors.New("the database has not been read by Litestream")
	case last.transaction < transaction:
		return fmt.Errorf("it is behind, and was last written on %s", last.At.UTC().Format("2006-01-02 15:04 UTC"))
	}
	return nil
}

// lastLocal is the last transaction that Litestream has taken from the database; "" without one. Its files are named FIRST-LAST.ltx.
func lastLocal(database string) (last string) {
	files, _ := os.ReadDir(filepath.Join(localDir(database), "ltx", "0"))
	for _, f := range files {
		if name, whole := strings.CutSuffix(f.Name(), ".ltx"); whole {
			_, id, _ := strings.Cut(name, "-")
			last = max(last, id)
		}
	}
	return last
}

func localDir(database string) string {
	return filepath.Join(filepath.Dir(database), "."+filepath.Base(database)+"-litestream")
}
