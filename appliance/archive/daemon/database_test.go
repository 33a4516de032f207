package daemon

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
	"signalbox/store/storetest"
)

var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func open(t *testing.T, client uuid.UUID, o store.Options) *store.DB {
	t.Helper()
	if o.Path == "" {
		o.Path = filepath.Join(t.TempDir(), "daemon.db")
	}
	db, err := OpenDatabase(context.Background(), client, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	return db
}

func update(t *testing.T, db *store.DB, fn func(*store.Tx) error) {
	t.Helper()
	if err := db.Update(context.Background(), "test", fn); err != nil {
		t.Fatal(err)
	}
}

func view[T any](t *testing.T, db *store.DB, fn func(store.Reader) (T, error)) T {
	t.Helper()
	var v T
	if err := db.View(context.Background(), func(tx store.Reader) (err error) {
		v, err = fn(tx)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return v
}

func TestIdentity(t *testing.T) {
	t.Parallel()
	path, client := filepath.Join(t.TempDir(), "daemon.db"), uuid.New()
	db := open(t, client, store.Options{Path: path})
	first := view(t, db, selectIdentity)
	if first.ClientID != client || first.Epoch == uuid.Nil || first.LastGeneration != 0 || first.InventoryRevision != 1 {
		t.Errorf("a new database: %+v", first)
	}
	update(t, db, func(tx *store.Tx) error {
		return errors.Join(setLastGeneration(tx, 7), setLastGeneration(tx, 5), setInventory(tx, 4, "token"),
			setReconnect(tx, Reconnect{Initial: time.Second, Cap: time.Minute, StableReset: time.Hour}))
	})
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	again := view(t, open(t, uuid.Nil, store.Options{Path: path}), selectIdentity)
	first.LastGeneration, first.InventoryRevision, first.InventoryToken = 7, 4, "token"
	first.Reconnect = Reconnect{Initial: time.Second, Cap: time.Minute, StableReset: time.Hour}
	if again != first {
		t.Errorf("opened again: %+v, want %+v", again, first)
	}
}

func TestDatabasesOfOthersAreRefused(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "daemon.db")
	db := open(t, uuid.New(), store.Options{Path: path})
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenDatabase(context.Background(), uuid.New(), store.Options{Path: path}); !fault.Is(err, fault.Conflict) {
		t.Errorf("another client's database: %v", err)
	}
	if _, err := store.Open(context.Background(), store.Options{Path: path, Schema: storetest.Schema(t)}); !fault.Is(err, fault.Conflict) {
		t.Errorf("a daemon's database as the appliance's: %v", err)
	}
	appliance := storetest.Open(t)
	if err := appliance.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenDatabase(context.Background(), uuid.Nil, store.Options{Path: appliance.Path()}); !fault.Is(err, fault.Conflict) {
		t.Errorf("the appliance's database as a daemon's: %v", err)
	}
}

func TestEpochIsNewWithTheDatabase(t *testing.T) {
	t.Parallel()
	client := uuid.New()
	a, b := view(t, open(t, client, store.Options{}), selectIdentity), view(t, open(t, client, store.Options{}), selectIdentity)
	if a.Epoch == b.Epoch {
		t.Error("two databases have one epoch")
	}
}

// newJob stores a job that is ready for leases.
func newJob(t *testing.T, db *store.DB) JobRow {
	t.Helper()
	j := JobRow{ID: uuid.New(), Definition: &pb.JobDefinition{Operation: pb.JobOperation_JOB_OPERATION_ADOPT}, Digest: fmt.Sprintf("%064x", 1),
		Role: pb.ParticipantRole_PARTICIPANT_ROLE_TARGET, Revision: 1, State: pb.JobState_JOB_STATE_ASSIGNED}
	update(t, db, func(tx *store.Tx) error { return InsertJob(tx, j) })
	return j
}

func event(j JobRow, lease uuid.UUID, sequence uint64, kind pb.JobEventKind) *pb.JobEvent {
	e := &pb.JobEvent{EventId: uuid.NewString(), JobId: j.ID.String(), Sequence: sequence, CommandId: lease.String(), Kind: kind,
		Step: pb.JobStep_JOB_STEP_VERIFY}
	if kind == pb.JobEventKind_JOB_EVENT_KIND_STEP_COMPLETED {
		e.Evidence = &pb.StepEvidence{Evidence: &pb.StepEvidence_Verify{Verify: &pb.VerifyEvidence{FilesChecked: uint32(sequence)}}}
	}
	return e
}

func TestRowsComeBackAsTheyWere(t *testing.T) {
	t.Parallel()
	db := open(t, uuid.Nil, store.Options{Clock: clock.NewFake(start)})
	j := newJob(t, db)
	j.Revision, j.Sequence, j.ConfirmedRevision, j.ConfirmedSequence, j.TrimmedThrough = 5, 6, 3, 4, 2
	j.State, j.Committed, j.CommitEvidenceSHA256, j.Undone = pb.JobState_JOB_STATE_MANUAL, true, "evidence", true
	lease := Lease{CommandID: uuid.New(), JobID: j.ID, Kind: LeaseStep, Step: pb.JobStep_JOB_STEP_COMMIT, Attempt: 2,
		State: pb.LeaseState_LEASE_STATE_OPEN, Started: true, EndSequence: 9}
	command := StoredCommand{ID: uuid.New(), JobID: j.ID, Payload: []byte{1, 2}, Digest: fmt.Sprintf("%064x", 2), Unreadable: true,
		Status: pb.AckStatus_ACK_STATUS_REJECTED, Error: &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_BUSY, Message: "m", Retryable: true}, DecidedAt: start}
	record := CommitRecord{CommitID: uuid.New(), Step: pb.JobStep_JOB_STEP_RELEASE, VerifyEvidenceSHA256: "v", Action: []byte("a")}
	entry := JournalEntry{Step: pb.JobStep_JOB_STEP_MATERIALIZE, Index: -1, RootID: "r", Name: "n", TempName: "t", TempRootID: "u",
		Method: pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK, Device: math.MaxUint64, Inode: math.MaxUint64 - 1, Size: 3, MtimeNs: -4,
		SHA256: "s", State: Built, Detail: []byte("d")}
	route := RouteRow{ID: uuid.New(), Side: pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE, Route: &pb.Route{DisplayName: "x"},
		CreationCommandID: uuid.New(), CommandID: uuid.New(), ProbeNonce: "n", LastSequence: 3, AckedSequence: 2,
		State: pb.RouteState_ROUTE_STATE_READY, RemoveProvisioned: true}
	change := &pb.RouteUpdate{UpdateId: uuid.NewString(), RouteId: route.ID.String(), Side: route.Side, Sequence: 3, ObservedAt: timestamppb.New(start)}
	update(t, db, func(tx *store.Tx) error {
		return errors.Join(updateJob(tx, j), putLease(tx, lease), insertCommand(tx, command), putCommitRecord(tx, j.ID, record),
			PutJournal(tx, j.ID, []JournalEntry{entry}), putRoute(tx, route), insertRouteUpdate(tx, change))
	})
	err := db.View(context.Background(), func(tx store.Reader) error {
		gotJob, _, err1 := selectJob(tx, j.ID)
		gotLease, _, err2 := selectLease(tx, lease.CommandID)
		gotCommand, _, err3 := selectCommand(tx, command.ID)
		gotRecord, err4 := selectCommitRecord(tx, j.ID)
		gotEntry, _, err5 := SelectJournalEntry(tx, j.ID, entry.Step, entry.Index, entry.Name)
		gotRoute, _, err6 := selectRoute(tx, route.ID, route.Side)
		gotUpdates, err7 := selectRouteUpdates(tx, route.ID, route.Side, 3)
		if err := errors.Join(err1, err2, err3, err4, err5, err6, err7); err != nil {
			return err
		}
		if !proto.Equal(gotJob.Definition, j.Definition) || !proto.Equal(gotCommand.Error, command.Error) || !proto.Equal(gotRoute.Route, route.Route) ||
			len(gotUpdates) != 1 || !proto.Equal(gotUpdates[0], change) {
			t.Errorf("messages: %v, %v, %v, %v", gotJob.Definition, gotCommand.Error, gotRoute.Route, gotUpdates)
		}
		gotJob.Definition, gotCommand.Error, gotRoute.Route = j.Definition, command.Error, route.Route
		for name, pair := range map[string][2]any{"job": {gotJob, j}, "lease": {gotLease, lease}, "command": {gotCommand, command},
			"commit record": {*gotRecord, record}, "journal entry": {gotEntry, entry}, "route": {gotRoute, route}} {
			if !reflect.DeepEqual(pair[0], pair[1]) {
				t.Errorf("%s: %+v, want %+v", name, pair[0], pair[1])
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestMissingRows(t *testing.T) {
	t.Parallel()
	db := open(t, uuid.Nil, store.Options{})
	err := db.View(context.Background(), func(tx store.Reader) error {
		_, job, err1 := selectJob(tx, uuid.New())
		_, lease, err2 := selectLease(tx, uuid.New())
		_, command, err3 := selectCommand(tx, uuid.New())
		_, route, err4 := selectRoute(tx, uuid.New(), 1)
		_, entry, err5 := SelectJournalEntry(tx, uuid.New(), 10, 0, "x")
		_, last, err6 := lastEvent(tx, uuid.New())
		record, err7 := selectCommitRecord(tx, uuid.New())
		proof, err8 := stepEvidence(tx, uuid.New(), 10)
		if job || lease || command || route || entry || last || record != nil || proof != nil {
			t.Error("something was found")
		}
		return errors.Join(err1, err2, err3, err4, err5, err6, err7, err8)
	})
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(context.Background(), "test", func(tx *store.Tx) error { return updateJob(tx, JobRow{ID: uuid.New()}) })
	if !fault.Is(err, fault.NotFound) {
		t.Errorf("update of a missing job: %v", err)
	}
}

func TestOutbox(t *testing.T) {
	t.Parallel()
	db := open(t, uuid.Nil, store.Options{})
	j, a, b := newJob(t, db), uuid.New(), uuid.New()
	const started, progress, done = pb.JobEventKind_JOB_EVENT_KIND_STEP_STARTED, pb.JobEventKind_JOB_EVENT_KIND_PROGRESS,
		pb.JobEventKind_JOB_EVENT_KIND_STEP_COMPLETED
	update(t, db, func(tx *store.Tx) error {
		return errors.Join(insertEvent(tx, event(j, a, 1, started)), insertEvent(tx, event(j, a, 2, progress)), insertEvent(tx, event(j, a, 3, done)),
			insertEvent(tx, event(j, b, 6, started)), insertEvent(tx, event(j, b, 7, done)))
	})
	sequences := func(list []OutboxEvent) (out []uint64) {
		for _, e := range list {
			out = append(out, e.Event.GetSequence())
		}
		return out
	}
	unacked := func() []uint64 {
		return sequences(view(t, db, func(tx store.Reader) ([]OutboxEvent, error) { return unackedEvents(tx, j.ID, 0, 100) }))
	}
	newer := event(j, a, 2, progress)
	update(t, db, func(tx *store.Tx) error { return replaceEvent(tx, newer) })
	update(t, db, func(tx *store.Tx) error {
		return markSent(tx, j.ID, []OutboxEvent{{Event: event(j, a, 1, started)}, {Event: newer}})
	})
	if err := db.Update(context.Background(), "test", func(tx *store.Tx) error { return replaceEvent(tx, event(j, a, 2, progress)) }); !fault.Is(err, fault.Conflict) {
		t.Errorf("a sent event was replaced: %v", err)
	}
	list := view(t, db, func(tx store.Reader) ([]OutboxEvent, error) { return selectEvents(tx, j.ID, 2, 2) })
	if len(list) != 2 || !proto.Equal(list[0].Event, newer) || !list[0].Sent || list[1].Sent {
		t.Errorf("events: %v", list)
	}
	var n int64
	update(t, db, func(tx *store.Tx) (err error) { n, err = markAcked(tx, j.ID, 2); return err })
	if got := unacked(); n != 2 || !reflect.DeepEqual(got, []uint64{3, 6, 7}) {
		t.Errorf("%d were confirmed, unconfirmed are %v", n, got)
	}
	err := db.View(context.Background(), func(tx store.Reader) error {
		depth, err1 := outboxDepth(tx)
		commands, err2 := unackedCommands(tx, j.ID)
		last, _, err3 := lastEvent(tx, a)
		lastProgress, _, err4 := lastEvent(tx, a, progress, started)
		proof, err5 := stepEvidence(tx, j.ID, pb.JobStep_JOB_STEP_VERIFY)
		if depth != 3 || len(commands) != 2 || last.Event.GetSequence() != 3 || lastProgress.Event.GetSequence() != 2 ||
			proof.GetVerify().GetFilesChecked() != 7 {
			t.Errorf("depth %d, commands %v, last %v, last progress %v, evidence %v", depth, commands, last.Event, lastProgress.Event, proof)
		}
		return errors.Join(err1, err2, err3, err4, err5)
	})
	if err != nil {
		t.Fatal(err)
	}
	update(t, db, func(tx *store.Tx) error {
		return errors.Join(insertEvent(tx, event(j, b, 8, started)), dropEventsAbove(tx, j.ID, 3))
	})
	if got := unacked(); !reflect.DeepEqual(got, []uint64{3}) {
		t.Errorf("after the drop above 3: %v", got)
	}
	for _, want := range []uint64{3, 0} {
		update(t, db, func(tx *store.Tx) error {
			highest, err := dropOutbox(tx, j.ID)
			if highest != want {
				t.Errorf("the drop of all: highest %d, want %d", highest, want)
			}
			return err
		})
	}
	if got := unacked(); len(got) != 0 {
		t.Errorf("after the drop of all: %v", got)
	}
}

func TestTrim(t *testing.T) {
	t.Parallel()
	db := open(t, uuid.Nil, store.Options{})
	j, lease := newJob(t, db), uuid.New()
	kinds := map[uint64]pb.JobEventKind{1: pb.JobEventKind_JOB_EVENT_KIND_STEP_STARTED, 5: pb.JobEventKind_JOB_EVENT_KIND_STALLED,
		6: pb.JobEventKind_JOB_EVENT_KIND_RESUMED, 8: pb.JobEventKind_JOB_EVENT_KIND_STEP_COMPLETED}
	var through uint64
	update(t, db, func(tx *store.Tx) (err error) {
		for s := uint64(1); s <= 12; s++ {
			kind := kinds[s]
			if kind == 0 {
				kind = pb.JobEventKind_JOB_EVENT_KIND_PROGRESS
			}
			if err := insertEvent(tx, event(j, lease, s, kind)); err != nil {
				return err
			}
		}
		if _, err := markAcked(tx, j.ID, 11); err != nil {
			return err
		}
		through, err = trimEvents(tx, j.ID, 4)
		return err
	})
	var left []uint64
	for _, e := range view(t, db, func(tx store.Reader) ([]OutboxEvent, error) { return selectEvents(tx, j.ID, 0, 100) }) {
		left = append(left, e.Event.GetSequence())
	}
	// Four of the confirmed progress rows stay (7, 9, 10, 11), and everything that is no progress or not confirmed.
	if want := []uint64{1, 7, 8, 9, 10, 11, 12}; through != 6 || !reflect.DeepEqual(left, want) {
		t.Errorf("trimmed through %d, left %v, want %v", through, left, want)
	}
	update(t, db, func(tx *store.Tx) (err error) { through, err = trimEvents(tx, j.ID, 4); return err })
	if through != 0 {
		t.Errorf("trimmed again through %d", through)
	}
}

func TestJournalPages(t *testing.T) {
	t.Parallel()
	db := open(t, uuid.Nil, store.Options{})
	j := newJob(t, db)
	var list []JournalEntry
	for i := range 7 {
		for _, state := range []JournalState{Intent, Published} {
			list = append(list, JournalEntry{Step: pb.JobStep_JOB_STEP_STAGE, Index: int64(i - 1), Name: string(state), RootID: "r", State: state})
		}
	}
	update(t, db, func(tx *store.Tx) error { return PutJournal(tx, j.ID, list) })
	list[3].State = RolledBack
	update(t, db, func(tx *store.Tx) error { return PutJournal(tx, j.ID, list[3:4]) })
	var got []JournalEntry
	var after *JournalEntry
	for {
		page := view(t, db, func(tx store.Reader) ([]JournalEntry, error) { return JournalPage(tx, j.ID, after, 3) })
		if len(page) == 0 {
			break
		}
		got = append(got, page...)
		after = &got[len(got)-1]
	}
	if !reflect.DeepEqual(got, list) {
		t.Errorf("pages gave %v", got)
	}
	s := view(t, db, func(tx store.Reader) (*pb.JournalSummary, error) { return journalSummary(tx, j.ID) })
	if s.GetIntents() != 7 || s.GetPublished() != 6 || s.GetRolledBack() != 1 || s.GetBuilt() != 0 || s.GetTrashed() != 0 {
		t.Errorf("summary: %v", s)
	}
}

func TestWorkingJobs(t *testing.T) {
	t.Parallel()
	db := open(t, uuid.Nil, store.Options{})
	idle, leased, closing, settled := newJob(t, db), newJob(t, db), newJob(t, db), newJob(t, db)
	closing.State, closing.Ended, closing.Closing, closing.EndedAt = pb.JobState_JOB_STATE_COMPLETED, true, true, start
	lease := func(j JobRow, s pb.LeaseState) Lease {
		return Lease{CommandID: uuid.New(), JobID: j.ID, Kind: LeaseStep, State: s}
	}
	update(t, db, func(tx *store.Tx) error {
		return errors.Join(updateJob(tx, closing), putLease(tx, lease(leased, pb.LeaseState_LEASE_STATE_OPEN)),
			putLease(tx, lease(settled, pb.LeaseState_LEASE_STATE_SETTLED)), putLease(tx, lease(idle, pb.LeaseState_LEASE_STATE_RETIRED)))
	})
	if got := view(t, db, func(tx store.Reader) ([]uuid.UUID, error) { return workingJobs(tx) }); !reflect.DeepEqual(got, []uuid.UUID{leased.ID, closing.ID}) {
		t.Errorf("working: %v", got)
	}
	if got := view(t, db, func(tx store.Reader) ([]JobRow, error) { return activeJobs(tx) }); len(got) != 3 {
		t.Errorf("active: %v", got)
	}
}

func TestExpiry(t *testing.T) {
	t.Parallel()
	db := open(t, uuid.Nil, store.Options{})
	old, young, closing, active := newJob(t, db), newJob(t, db), newJob(t, db), newJob(t, db)
	end := func(j JobRow, at time.Time, closing bool) JobRow {
		j.State, j.Ended, j.EndedAt, j.Closing = pb.JobState_JOB_STATE_COMPLETED, true, at, closing
		return j
	}
	command := func(job uuid.UUID, at time.Time) StoredCommand {
		return StoredCommand{ID: uuid.New(), JobID: job, Payload: []byte{1}, Digest: fmt.Sprintf("%064x", 3), Status: 1, DecidedAt: at}
	}
	commands := map[string]StoredCommand{"of the old job": command(old.ID, start), "of the young job": command(young.ID, start),
		"an old query": command(uuid.Nil, start), "a young query": command(uuid.Nil, start.Add(40*24*time.Hour)),
		"of a job that never was": command(uuid.New(), start), "of a route": command(uuid.Nil, start)}
	route := RouteRow{ID: uuid.New(), Side: 1, Route: &pb.Route{}, CreationCommandID: commands["of a route"].ID, CommandID: uuid.New(), State: 30}
	update(t, db, func(tx *store.Tx) error {
		err := errors.Join(updateJob(tx, end(old, start, false)), updateJob(tx, end(young, start.Add(40*24*time.Hour), false)),
			updateJob(tx, end(closing, start, true)), putLease(tx, Lease{CommandID: uuid.New(), JobID: old.ID, State: 4}),
			insertEvent(tx, event(old, uuid.New(), 1, 10)), putCommitRecord(tx, old.ID, CommitRecord{CommitID: uuid.New()}),
			PutJournal(tx, old.ID, []JournalEntry{{Name: "n", State: Removed}}), putRoute(tx, route))
		for _, c := range commands {
			err = errors.Join(err, insertCommand(tx, c))
		}
		return err
	})
	var more bool
	update(t, db, func(tx *store.Tx) (err error) {
		more, err = deleteExpired(tx, start.Add(30*24*time.Hour), 10)
		return err
	})
	if more {
		t.Error("there is said to be more")
	}
	want := map[string]bool{"of the young job": true, "a young query": true, "of a route": true}
	err := db.View(context.Background(), func(tx store.Reader) error {
		for name, c := range commands {
			if _, ok, err := selectCommand(tx, c.ID); ok != want[name] || err != nil {
				t.Errorf("command %s: %v, %v", name, ok, err)
			}
		}
		for name, j := range map[string]JobRow{"young": young, "closing": closing, "active": active, "old": old} {
			if _, ok, err := selectJob(tx, j.ID); ok != (name != "old") || err != nil {
				t.Errorf("job %s: %v, %v", name, ok, err)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestDurableOrNothing(t *testing.T) {
	t.Parallel()
	broken := errors.New("the disk is gone")
	fail := false
	db := open(t, uuid.Nil, store.Options{Hooks: store.Hooks{BeforeCommit: func([]string) error {
		if fail {
			return broken
		}
		return nil
	}}})
	fail = true
	if err := db.Update(context.Background(), "test", func(tx *store.Tx) error { return setLastGeneration(tx, 9) }); err == nil {
		t.Fatal("a failed commit was reported as done")
	}
	fail = false
	if i := view(t, db, selectIdentity); i.LastGeneration != 0 {
		t.Errorf("generation %d of a transaction that failed", i.LastGeneration)
	}
}
