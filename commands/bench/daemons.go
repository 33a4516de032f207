package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
	"signalbox/transport/archiveclient"
	"signalbox/transport/sim/archivesim"
)

const (
	// benchRegistering is how many daemons register at once: a server takes 64 sockets that have not.
	benchRegistering = 50
	// benchAnswer is how long a server waits for a daemon's answer, and DaemonTimeout how long we wait for that.
	benchAnswer   = 120 * time.Second
	DaemonTimeout = benchAnswer + 30*time.Second
	// benchSampled is how many jobs are read for the times of their commands.
	benchSampled = 100
)

// DaemonOptions shape the load of archive daemons.
type DaemonOptions struct {
	Daemons, Jobs    int
	Duration         time.Duration
	Entries, Files   int // resources that each daemon lists, and files of its one tree
	Progress, Window int // events per step, and how many may be unacknowledged
}

// DaemonLoad is the load of one run.
type DaemonLoad struct {
	b        *DaemonOptions
	Target   Target
	dialer   *archiveclient.Dialer
	run      string
	Recorder *archivesim.Recorder
	daemons  []*archivesim.Daemon

	pairs []*daemonPair

	previews, runs histogram
	Completed      atomic.Int64

	mu      sync.Mutex
	open    map[string]chan pb.JobState // by job: started and not closed
	closed  map[string]pb.JobState      // before it was known that they were started
	sampled []string                    // jobs
}

// daemonPair is a source and a target with a route between them. Every job of it has a resource of its own.
type daemonPair struct {
	source, target *archivesim.Daemon
	route          string
	next           atomic.Int64
}

// NewDaemonLoad prepares daemons that authenticate with the token in tokenFile. caFile may be empty.
func NewDaemonLoad(b *DaemonOptions, target Target, tokenFile, caFile string) (*DaemonLoad, error) {
	address := "ws" + strings.TrimPrefix(strings.TrimRight(target.URL, "/"), "http") + "/daemon/v2"
	dialer, err := archiveclient.New(archiveclient.Options{URL: address, TokenFile: tokenFile, CAFile: caFile})
	if err != nil {
		return nil, err
	}
	return &DaemonLoad{b: b, Target: target, dialer: dialer, run: "bench-" + uuid.NewString()[:8], Recorder: &archivesim.Recorder{},
		open: map[string]chan pb.JobState{}, closed: map[string]pb.JobState{}}, nil
}

// Connect registers all daemons.
func (l *DaemonLoad) Connect(ctx context.Context) (*RegistrationsResult, error) {
	l.daemons = make([]*archivesim.Daemon, l.b.Daemons)
	ids := make([]uuid.UUID, len(l.daemons))
	for i := range ids { // a server that has forgotten the daemons of an earlier run takes no others by the token alone
		ids[i] = uuid.New()
		if err := l.Target.API.post(ctx, "/daemons/"+ids[i].String()+"/admit", nil, nil); err != nil {
			return nil, err
		}
	}
	var each histogram
	begun := time.Now()
	err := InParallel(ctx, len(l.daemons), benchRegistering, func(ctx context.Context, i int) error {
		o := archivesim.Options{ID: ids[i], Name: fmt.Sprintf("%s-%d", l.run, i+1), Dialer: l.dialer, Recorder: l.Recorder,
			Content: archivesim.Content{Resources: l.b.Entries, Files: 3, Tree: l.b.Files}, Progress: l.b.Progress, Window: l.b.Window}
		if i%2 == 1 { // a target
			o.Closed = l.jobClosed
		}
		ctx, cancel := context.WithTimeout(ctx, l.Target.Timeout)
		defer cancel()
		at := time.Now()
		d, err := archivesim.Connect(ctx, o)
		if err != nil {
			return fmt.Errorf("register daemon %d: %w", i+1, err)
		}
		each.record(time.Since(at))
		l.daemons[i] = d
		return nil
	})
	took := time.Since(begun)
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(l.daemons); i += 2 {
		l.pairs = append(l.pairs, &daemonPair{source: l.daemons[i], target: l.daemons[i+1]})
	}
	return &RegistrationsResult{rateOf(int64(len(l.daemons)), took), each.quantiles()}, nil
}

// ListResources asks all daemons for their resources.
func (l *DaemonLoad) ListResources(ctx context.Context) (*Rate, error) {
	return l.inventory(ctx, shape.InventoryRequest{Scope: "resources"}, l.b.Entries)
}

// ListTree asks all daemons for the files of one resource.
func (l *DaemonLoad) ListTree(ctx context.Context) (*Rate, error) {
	return l.inventory(ctx, shape.InventoryRequest{Scope: "content_tree", Resource: archivesim.ResourceID(0)}, l.b.Files)
}

// inventory asks all daemons the same at once; each must tell so many entries.
func (l *DaemonLoad) inventory(ctx context.Context, question shape.InventoryRequest, entries int) (*Rate, error) {
	question.Wait = new(int(benchAnswer / time.Second))
	begun := time.Now()
	err := InParallel(ctx, len(l.daemons), len(l.daemons), func(ctx context.Context, i int) error {
		var a shape.InventoryQuery
		if err := l.Target.API.post(ctx, "/daemons/"+l.daemons[i].ID().String()+"/inventory", question, &a); err != nil {
			return err
		}
		if a.State != "complete" || a.Entries != int64(entries) {
			return fmt.Errorf("inventory of daemon %d is %s with %d entries, not %d: %s", i+1, a.State, a.Entries, entries, a.Error)
		}
		return l.daemons[i].Err()
	})
	if err != nil {
		return nil, err
	}
	r := rateOf(int64(entries)*int64(len(l.daemons)), time.Since(begun))
	return &r, nil
}

// EntryBytes is the mean size of an entry so far, eventBytes that of an event.
func (l *DaemonLoad) EntryBytes() int64 {
	return l.Recorder.EntryBytes.Load() / max(l.Recorder.Entries.Load(), 1)
}

func (l *DaemonLoad) EventBytes() int64 {
	return l.Recorder.EventBytes.Load() / max(l.Recorder.Sent.Load(), 1)
}

func waitQuery() url.Values {
	return bind.Values(shape.WaitQuery{Wait: shape.WaitSeconds(benchAnswer / time.Second)})
}

// OpenRoutes makes a route for each pair and waits until all are ready.
func (l *DaemonLoad) OpenRoutes(ctx context.Context) error {
	return InParallel(ctx, len(l.pairs), benchParallel, func(ctx context.Context, i int) error {
		p := l.pairs[i]
		body := shape.NewRoute{Name: fmt.Sprintf("%s-route-%d", l.run, i+1), Kind: "shared_directory",
			Source: shape.UUID(p.source.ID().String()), SourceRoot: archivesim.OutboxRoot,
			Target: shape.UUID(p.target.ID().String()), TargetRoot: archivesim.ReceiveRoot}
		var r shape.RouteDetail
		// Not broken off by an interrupt: what it made would not be known.
		if err := l.Target.API.post(context.WithoutCancel(ctx), "/routes", body, &r); err != nil {
			return fmt.Errorf("create route: %w", err)
		}
		p.route = r.ID
		if err := l.Target.API.get(ctx, "/routes/"+p.route, waitQuery(), &r); err != nil {
			return fmt.Errorf("check route: %w", err)
		}
		if !r.Ready {
			return fmt.Errorf("route %d is not ready: %s", i+1, strings.Join(r.NotReadyBecause, "; "))
		}
		return nil
	})
}

// Work runs jobs, so many at a time, until the duration is over, and those that run then to their ends.
func (l *DaemonLoad) Work(ctx context.Context, r *DaemonsReport) error {
	commands, events := l.Recorder.Commands.Load(), l.Recorder.Events.Load()
	begun := time.Now()
	timed, cancel := context.WithTimeout(ctx, l.b.Duration)
	defer cancel()
	measured := make(chan struct{})
	go func() {
		defer close(measured)
		<-timed.Done()
		took := time.Since(begun)
		r.Jobs = &JobsResult{Rate: rateOf(l.Completed.Load(), took)}
		r.Commands = &CommandsRate{Rate: rateOf(l.Recorder.Commands.Load()-commands, took)}
		r.Events = &EventsRate{Rate: rateOf(l.Recorder.Events.Load()-events, took)}
	}()
	err := InParallel(ctx, l.b.Jobs, l.b.Jobs, func(ctx context.Context, i int) error {
		for timed.Err() == nil {
			if err := l.Job(ctx, i); err != nil {
				return err
			}
		}
		return nil
	})
	cancel()
	<-measured
	if err != nil {
		return fmt.Errorf("jobs: %w", err)
	}
	r.Jobs.Preview, r.Jobs.Run = l.previews.quantiles(), l.runs.quantiles()
	r.Events.ToAck, r.Commands.Step = QuantilesOf(l.Recorder.Acknowledged()), QuantilesOf(l.Recorder.NextStep())
	r.Commands.Stored, err = l.storedAnswers(ctx)
	return err
}

// Job previews one transfer between the nth pair of daemons, starts it and waits until its target was told that it is over.
func (l *DaemonLoad) Job(ctx context.Context, n int) error {
	p := l.pairs[n%len(l.pairs)]
	var v shape.Preview
	body := shape.NewPreview{Operation: "transfer", Route: shape.UUID(p.route), Destination: &shape.JobDestination{Root: archivesim.ContentRoot},
		Source: shape.JobSource{Daemon: shape.UUID(p.source.ID().String()), Resource: archivesim.ResourceID(int(p.next.Add(1)))},
		Target: shape.JobTarget{Daemon: shape.UUID(p.target.ID().String())}}
	at := time.Now()
	if err := l.Target.API(ctx, http.MethodPost, "/job-previews", waitQuery(), body, &v); err != nil {
		return fmt.Errorf("preview: %w", err)
	}
	if v.State != "passed" {
		return fmt.Errorf("preview %s: %s", v.State, v.Error)
	}
	l.previews.record(time.Since(at))
	at = time.Now()
	var j shape.Job
	if err := l.Target.API.post(context.WithoutCancel(ctx), "/jobs", shape.NewJob{PreviewID: shape.UUID(v.ID)}, &j); err != nil {
		return fmt.Errorf("start: %w", err)
	}
	final, err := l.await(ctx, p, j.ID)
	if err != nil {
		return err
	}
	l.runs.record(time.Since(at))
	if final != pb.JobState_JOB_STATE_COMPLETED {
		return fmt.Errorf("job %s ended as %s: %s", j.ID, final, l.state(ctx, j.ID))
	}
	l.Completed.Add(1)
	l.mu.Lock()
	if len(l.sampled) < benchSampled {
		l.sampled = append(l.sampled, j.ID)
	}
	l.mu.Unlock()
	return nil
}

// await waits for the end of a job.
func (l *DaemonLoad) await(ctx context.Context, p *daemonPair, id string) (pb.JobState, error) {
	end := make(chan pb.JobState, 1)
	l.mu.Lock()
	if final, ok := l.closed[id]; ok {
		delete(l.closed, id)
		end <- final
	} else {
		l.open[id] = end
	}
	l.mu.Unlock()
	timer := time.NewTimer(DaemonTimeout)
	defer timer.Stop()
	select {
	case final := <-end:
		return final, nil
	case <-p.source.Done():
		return 0, fmt.Errorf("the source's connection ended: %w", p.source.Err())
	case <-p.target.Done():
		return 0, fmt.Errorf("the target's connection ended: %w", p.target.Err())
	case <-timer.C:
		return 0, fmt.Errorf("job %s does not end: %s", id, l.state(ctx, id))
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
}

// jobClosed is told by the targets.
func (l *DaemonLoad) jobClosed(id string, final pb.JobState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if end := l.open[id]; end != nil {
		delete(l.open, id)
		end <- final
		return
	}
	l.closed[id] = final
}

// state says how a job stands, for an error.
func (l *DaemonLoad) state(ctx context.Context, id string) string {
	var j shape.Job
	if err := l.Target.API.get(context.WithoutCancel(ctx), "/jobs/"+id, nil, &j); err != nil {
		return err.Error()
	}
	text := j.State
	if w := j.Waiting; w != nil {
		text += ", " + w.Reason + ": " + w.Detail
	}
	if j.Error != nil {
		text += ": " + j.Error.String()
	}
	return text
}

// storedAnswers reads of some jobs how long their commands took from the commit to the stored answer.
func (l *DaemonLoad) storedAnswers(ctx context.Context) (Quantiles, error) {
	var each histogram
	err := InParallel(ctx, len(l.sampled), benchParallel, func(ctx context.Context, i int) error {
		var j shape.JobDetail
		if err := l.Target.API.get(ctx, "/jobs/"+l.sampled[i], nil, &j); err != nil {
			return fmt.Errorf("read job: %w", err)
		}
		for _, c := range j.Commands {
			if c.AckedAt != nil {
				each.record(c.AckedAt.Std().Sub(c.IssuedAt.Std()))
			}
		}
		return nil
	})
	return each.quantiles(), err
}

// awaitCancelled reports whether a job has ended before ctx has. It also asks control: a job that is cancelled before its
// target has heard of it is never closed there.
func (l *DaemonLoad) awaitCancelled(ctx context.Context, id string, closed <-chan pb.JobState) bool {
	for {
		select {
		case <-closed:
			return true
		case <-ctx.Done():
			return false
		case <-time.After(time.Second):
			var j shape.Job
			if l.Target.API.get(ctx, "/jobs/"+id, nil, &j) == nil && j.Ended() {
				return true
			}
		}
	}
}

// Close ends what the run has left open: jobs after an interrupt, and the routes.
func (l *DaemonLoad) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), benchCleanup)
	defer cancel()
	l.mu.Lock()
	left := make(map[string]chan pb.JobState, len(l.open))
	maps.Copy(left, l.open)
	l.mu.Unlock()
	var errs []error
	for id := range left {
		// One that has committed or ended meanwhile refuses, and comes to its end.
		_ = l.Target.API.post(ctx, "/jobs/"+id+"/cancel", shape.JobReason{Reason: "the benchmark was stopped"}, nil)
	}
	for id, end := range left {
		if !l.awaitCancelled(ctx, id, end) {
			errs = append(errs, fmt.Errorf("job %s is left (%s): %w", id, l.state(ctx, id), context.Cause(ctx)))
		}
	}
	for _, p := range l.pairs {
		if p.route == "" {
			continue
		}
		err := l.Target.API(ctx, http.MethodDelete, "/routes/"+p.route, nil, nil, nil)
		if err == nil {
			err = errors.Join(p.source.RoutesGone(ctx), p.target.RoutesGone(ctx))
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("remove route %s: %w", p.route, err))
		}
	}
	for _, d := range l.daemons {
		if d != nil {
			d.Close()
		}
	}
	if len(errs) > 1 {
		errs = []error{fmt.Errorf("%w; and %d more", errs[0], len(errs)-1)}
	}
	return errors.Join(errs...)
}
