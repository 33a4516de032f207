package daemon

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/kit/hours"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// passage is what the transfers over one route share. The daemon's lock guards it; the route's key in the hub tells of changes.
type passage struct {
	limit *copyfile.Bucket
	works []pb.RouteWay // by the latest probe, best first
	// begun counts the probes that began; ended is the number of the one that works is from.
	begun, ended int
	probed       bool // a probe has tried ways
	lost         int  // probes in a row that found the route fallen back
}

// passageOf needs the daemon's lock.
func (d *Daemon) passageOf(key routeKey) *passage {
	p := d.passages[key]
	if p == nil {
		p = &passage{limit: copyfile.NewBucket(d.o.Clock, 0)}
		d.passages[key] = p
	}
	return p
}

// passageNow returns a copy.
func (d *Daemon) passageNow(key routeKey) passage {
	d.mu.Lock()
	defer d.mu.Unlock()
	return *d.passageOf(key)
}

// looking numbers a probe that begins.
func (d *Daemon) looking(key routeKey) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.passageOf(key)
	p.begun++
	return p.begun
}

// found tells the route's transfers which ways a probe has found working.
func (d *Daemon) found(key routeKey, look int, result *pb.ProbeResult) {
	var works []pb.RouteWay
	for _, w := range result.GetWays() {
		if w.GetWorks() {
			works = append(works, w.GetWay())
		}
	}
	d.mu.Lock()
	p := d.passageOf(key)
	p.works, p.ended, p.probed = works, look, p.probed || len(result.GetWays()) > 0
	if p.lost++; archive.LostWay(result) == nil {
		p.lost = 0
	}
	d.mu.Unlock()
	d.hub.Wake(key)
}

// probeWays has the routes looked at that have found no way: with control, its relay is back too.
func (d *Daemon) probeWays() {
	var keys []routeKey
	d.mu.Lock()
	for key, p := range d.passages {
		if p.probed && len(p.works) == 0 {
			keys = append(keys, key)
		}
	}
	d.mu.Unlock()
	for _, key := range keys {
		d.probe(key)
	}
}

// try is one call of a step. Only those of TRANSFER have anything in it.
type try struct {
	way   pb.RouteWay
	limit *copyfile.Bucket
	// givesWay is told of a failure, and reports whether another try follows instead of STEP_FAILED.
	givesWay func(ctx context.Context, last *pb.Progress, err error) bool
}

// transfer is a TRANSFER on its way through the hours and ways of its route (archive 6.7).
type transfer struct {
	d     *Daemon
	job   uuid.UUID
	key   routeKey
	route *pb.Route
	hours hours.Hours

	failed  []pb.RouteWay // in this round over the ways
	rounds  int           // in which every way has failed, since the last byte came
	reached uint64        // the most bytes that a try has had
	again   bool          // the last try gave way
}

// longestLook bounds a wait for the hours: the machine may sleep, or its clock be set.
const longestLook = time.Minute

// performTransfer runs TRANSFER within the route's hours, over the best way that works. A try that is interrupted returns nil
// with the lease open, and the runner begins anew.
func (d *Daemon) performTransfer(ctx context.Context, w *work) error {
	x := &transfer{d: d, job: w.row.ID, key: w.route.key(), route: w.route.Route}
	x.hours, _ = hours.Parse(x.route.GetOptions().GetSchedule()) // checked when the route was taken
	limit := d.passageNow(x.key).limit
	limit.SetRate(int64(min(x.route.GetOptions().GetBandwidthBytesPerSecond(), 1<<62)))
	for x.again = true; x.again; {
		x.again = false
		var way pb.RouteWay
		var works []pb.RouteWay
		if !x.await(ctx, func(p passage, open bool) bool {
			if x.choose(p) == pb.RouteWay_ROUTE_WAY_UNSPECIFIED {
				x.failed = nil // the ways that were left are gone too
			}
			way, works = x.choose(p), p.works
			return open && way != pb.RouteWay_ROUTE_WAY_UNSPECIFIED
		}) {
			return nil
		}
		trying, stop := context.WithCancel(ctx)
		var watcher sync.WaitGroup
		watcher.Go(func() {
			defer stop()
			x.await(trying, func(p passage, open bool) bool {
				// Only a way that is back counts: one whose probes work and whose transfers fail would be tried for ever.
				back := slices.ContainsFunc(p.works, func(w pb.RouteWay) bool { return x.better(w, way) && !slices.Contains(works, w) })
				lost := len(p.works) > 0 && !slices.Contains(p.works, way)
				works = p.works
				return back || lost || !open
			})
		})
		err := d.performStep(trying, w, try{way: way, limit: limit, givesWay: func(ctx context.Context, last *pb.Progress, err error) bool {
			x.again = x.givesWay(ctx, way, last, err)
			return x.again
		}})
		interrupted := trying.Err() != nil
		stop()
		watcher.Wait()
		if interrupted {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (x *transfer) better(a, b pb.RouteWay) bool {
	return slices.Index(x.route.GetWays(), a) < slices.Index(x.route.GetWays(), b)
}

// probesWays reports whether the route's probes tell which ways work. Those of a shared directory do not: control waits for it.
func (x *transfer) probesWays() bool {
	return x.route.GetKind() != pb.RouteKind_ROUTE_KIND_SHARED_DIRECTORY
}

// choose returns the best way that works and has not failed; UNSPECIFIED when there is none.
func (x *transfer) choose(p passage) pb.RouteWay {
	if !x.probesWays() {
		p.works = archive.WaysOf(x.route)
	}
	for _, way := range p.works {
		if !slices.Contains(x.failed, way) {
			return way
		}
	}
	return pb.RouteWay_ROUTE_WAY_UNSPECIFIED
}

// mostRounds is how often each working way is tried in vain. Once is too few: a peer that restarts quickly is gone for the
// try, and back for the probe.
const mostRounds = 2

// givesWay decides about a try that failed. The step fails only when the probe finds ways working and none of them brings a byte;
// while no way works, the transfer waits.
func (x *transfer) givesWay(ctx context.Context, way pb.RouteWay, last *pb.Progress, err error) bool {
	if !x.probesWays() || !ofTheWay(err) {
		return false
	}
	detail, _ := detailOf(err)
	x.d.tell(Notice{What: WhatWayBroke, Job: x.job, Code: detail.GetCode(), Err: err})
	x.failed = append(x.failed, way)
	before := x.d.passageNow(x.key)
	x.d.probe(x.key)
	var now passage
	if !x.await(ctx, func(p passage, _ bool) bool { now = p; return p.ended > before.begun }) {
		return true
	}
	if done := last.GetBytes().GetLogicalDone(); done > x.reached || len(now.works) == 0 {
		x.failed, x.rounds, x.reached = nil, 0, max(x.reached, done)
	} else if x.choose(now) == pb.RouteWay_ROUTE_WAY_UNSPECIFIED {
		x.failed, x.rounds = nil, x.rounds+1
	}
	return x.rounds < mostRounds
}

// ofTheWay reports whether another way may not fail so. What this machine's disk or the content says, all ways would find.
func ofTheWay(err error) bool {
	detail, held := detailOf(err)
	if held || !errors.As(err, new(*StepError)) {
		return false
	}
	switch detail.GetCode() {
	case pb.ErrorCode_ERROR_CODE_NO_SPACE, pb.ErrorCode_ERROR_CODE_WRITE_ERROR, pb.ErrorCode_ERROR_CODE_MANIFEST_INVALID,
		pb.ErrorCode_ERROR_CODE_PATH_UNSAFE, pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, pb.ErrorCode_ERROR_CODE_FILESYSTEM_LIMIT:
		return false
	}
	return true
}

// await blocks until the condition holds. It reports false when ctx ends or the route is changed first.
func (x *transfer) await(ctx context.Context, holds func(p passage, open bool) bool) bool {
	watch := x.d.hub.Watch(x.key)
	defer watch.Stop()
	for x.unchanged(ctx) {
		now := x.d.o.Clock.Now()
		if holds(x.d.passageNow(x.key), x.hours.Open(now)) {
			return true
		}
		x.sleep(ctx, watch, now)
	}
	return false
}

func (x *transfer) sleep(ctx context.Context, watch *wake.Watch, now time.Time) {
	var turn <-chan time.Time
	if !x.hours.Always() {
		at := now.Add(longestLook)
		for _, t := range []time.Time{x.hours.NextOpen(now), x.hours.NextClose(now)} {
			if t.After(now) && t.Before(at) {
				at = t
			}
		}
		timer := x.d.o.Clock.NewTimer(longestLook)
		defer timer.Stop()
		timer.ResetAt(at)
		turn = timer.C()
	}
	select {
	case <-watch.C():
	case <-turn:
	case <-ctx.Done():
	}
}

// unchanged reports whether ctx lives and the route is still the one that the transfer began with.
func (x *transfer) unchanged(ctx context.Context) bool {
	var row RouteRow
	err := x.d.o.Store.View(ctx, func(tx store.Reader) (err error) {
		row, _, err = selectRoute(tx, x.key.id, x.key.side)
		return err
	})
	return ctx.Err() == nil && (err != nil || proto.Equal(row.Route, x.route))
}
