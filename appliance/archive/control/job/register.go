package job

import (
	"slices"
	"strconv"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/archive/control/registry"
	"signalbox/store"
)

// OnRegister is the registry's hook: every job that the daemon lists, and every one that control believes active there, is
// decided in the transaction of the registration, before anything else is sent (archive 4.1, 4.2). It returns
// control's cursor of each, in the order of the jobs' numbers.
func (e *Engine) OnRegister(tx *store.Tx, link archive.Link, cursors []*pb.JobCursor, found registry.Rollback) (
	[]*pb.JobCursor, error) {
	if found.Control {
		// This database is an old copy: until every participant has registered since this process started, nobody knows
		// what was already commanded (archive 4.6).
		if err := setHold(tx, e.started); err != nil {
			return nil, err
		}
	}
	tx.Hint(func() { e.parts.drop(link.Daemon.No) })
	tx.AfterCommit(func() { e.acks.begin(link.Daemon.No, link.Generation) })
	believed, err := jobsAt(tx, link.Daemon.No)
	if err != nil {
		return nil, err
	}
	listed := map[int64]*decide.Cursor{}
	var unknown []*decide.Cursor
	order := believed
	for _, m := range cursors {
		k, err := cursorOf(m)
		if err != nil {
			return nil, err
		}
		row, ok, err := jobByID(tx, k.Job)
		if err != nil {
			return nil, err
		}
		if !ok {
			unknown = append(unknown, k)
			continue
		}
		if _, twice := listed[row.No]; !twice {
			listed[row.No] = k
			order = appendNew(order, row.No)
		}
	}
	if err := e.forgetDecisions(tx, order, link); err != nil {
		return nil, err
	}
	var views []*pb.JobCursor
	limit := int(link.Limits.GetMaxActiveCursors())
	add := func(jt *jobTx) error {
		if err := jt.current(); err != nil {
			return err
		}
		p := jt.at(link.Daemon.No)
		if p == nil || limit > 0 && len(views) >= limit || jt.row.Digest == "" && p.Reported == nil {
			return nil // the schema wants a definition's digest: a job that is not defined yet has no cursor
		}
		c := decide.View(&jt.view, p.Role)
		views = append(views, c.Message())
		return nil
	}
	for _, no := range order {
		jt, err := e.register(tx, no, link, listed[no], found)
		if err != nil {
			return nil, err
		}
		if err := add(jt); err != nil {
			return nil, err
		}
	}
	for _, k := range unknown {
		jt, err := e.unknown(tx, link, k, found)
		if err != nil {
			return nil, err
		}
		if err := add(jt); err != nil {
			return nil, err
		}
	}
	return views, nil
}

func appendNew(list []int64, no int64) []int64 {
	if slices.Contains(list, no) {
		return list
	}
	return append(list, no)
}

// forgetDecisions makes every job of the daemon undecided before the first is decided: a decision about one must not open
// the way for commands of another.
func (e *Engine) forgetDecisions(tx *store.Tx, jobs []int64, link archive.Link) error {
	for _, no := range jobs {
		parts, err := selectParticipants(tx, no)
		if err != nil {
			return err
		}
		for i := range parts {
			if p := &parts[i]; p.DaemonNo == link.Daemon.No {
				p.Decided, p.Expecting = 0, false
				if err := updateParticipant(tx, p); err != nil {
					return err
				}
			}
		}
		// What was set aside came on a connection that is gone: the daemon sends it again.
		if err := dropAsides(tx, no, link.Daemon.No); err != nil {
			return err
		}
	}
	return nil
}

// register decides one known job at a daemon that has just registered.
func (e *Engine) register(tx *store.Tx, jobNo int64, link archive.Link, k *decide.Cursor, found registry.Rollback) (*jobTx, error) {
	jt, err := e.loadByNo(tx, jobNo)
	if err != nil {
		return nil, err
	}
	p := jt.at(link.Daemon.No)
	switch {
	case p != nil:
	case k != nil && jt.part(k.Role) == nil && (jt.daemonOf(k.Role) == link.Daemon.No ||
		jt.row.Placeholder && jt.row.Digest == "" && jt.daemonOf(k.Role) == 0):
		// Control had not assigned the job yet, or knows it only from its other daemon: it has an old copy.
		if p, err = jt.join(link.Daemon.No, k.Role); err != nil {
			return nil, err
		}
	default:
		return jt, e.foreign(jt, link)
	}
	p.Epoch = link.Epoch
	role := p.Role
	for _, q := range jt.parts {
		jt.wakes[q.DaemonNo] = true // what waited for this registration may go now, also to the others (archive 4.6)
	}
	in := decide.Input{Job: &jt.view, Role: role, K: k, Registration: true, NewEpoch: found.NewEpoch, RolledBack: found.Daemon}
	isEarly := jt.row.State == statePending || jt.row.State == statePreflight || jt.row.State == stateWaiting && jt.row.Kept == statePreflight
	if isEarly && k == nil {
		return jt, e.registeredEarly(jt, p, link)
	}
	if err := jt.reconciled(in, "the daemon registered"); err != nil {
		return nil, err
	}
	jt.done()
	return jt, nil
}

// foreign notes that a daemon lists a job of other daemons. Nothing is decided or sent: no cursor of it says anything about
// the job.
func (e *Engine) foreign(jt *jobTx, link archive.Link) error {
	return e.o.Daemons.RaiseAlert(jt.tx, archive.AlertStateLost, link.Daemon.No, jt.row.No,
		"the daemon lists a job in which it has no part")
}

// registeredEarly is register for a job that the daemon cannot have: nothing was assigned yet. A preflight that waits for
// the daemon runs again.
func (e *Engine) registeredEarly(jt *jobTx, p *Participant, link archive.Link) error {
	p.Decided = link.Generation
	if err := updateParticipant(jt.tx, p); err != nil {
		return err
	}
	if err := jt.refresh(); err != nil {
		return err
	}
	if jt.row.State == stateWaiting && jt.row.Wait == waitOffline {
		if err := jt.advance(decide.Cleared{}, cause{what: "the daemon registered"}); err != nil {
			return err
		}
	}
	jt.done()
	return nil
}

// join makes a daemon a participant of a job.
func (jt *jobTx) join(daemonNo int64, role pb.ParticipantRole) (*Participant, error) {
	if err := jt.know(daemonNo); err != nil {
		return nil, err
	}
	p := Participant{JobNo: jt.row.No, DaemonNo: daemonNo, Role: role}
	if err := insertParticipant(jt.tx, &p); err != nil {
		return nil, err
	}
	jt.parts = append(jt.parts, p)
	if role == roleSource && jt.row.SourceNo == 0 {
		jt.row.SourceNo = daemonNo
	}
	if role == roleTarget && jt.row.TargetNo == 0 {
		jt.row.TargetNo = daemonNo
	}
	return jt.at(daemonNo), jt.refresh()
}

// unknown decides a job that only the daemon knows: a placeholder stands for it (archive 4.2 rows 2, 3).
func (e *Engine) unknown(tx *store.Tx, link archive.Link, k *decide.Cursor, found registry.Rollback) (*jobTx, error) {
	jt := &jobTx{e: e, tx: tx, rtx: tx, peers: map[int64]Peer{}, wakes: map[int64]bool{}}
	var err error
	if jt.hold, err = selectHold(tx); err != nil {
		return nil, err
	}
	if err := jt.know(link.Daemon.No); err != nil {
		return nil, err
	}
	jt.row = Job{ID: k.Job, Title: "unknown job of daemon " + strconv.Quote(jt.peers[link.Daemon.No].Name),
		Allowance: archive.StepAttempts, CreatedAt: tx.Now()}
	jt.parts = []Participant{{DaemonNo: link.Daemon.No, Role: k.Role, Epoch: link.Epoch}}
	if k.Role == roleSource {
		jt.row.SourceNo = link.Daemon.No
	} else {
		jt.row.TargetNo = link.Daemon.No
	}
	in := decide.Input{Role: k.Role, K: k, Registration: true, NewEpoch: found.NewEpoch, RolledBack: found.Daemon}
	if err := jt.reconciled(in, "the daemon has a job that the server does not know"); err != nil {
		return nil, err
	}
	jt.done()
	return jt, nil
}

// makePlaceholder inserts the row and the participant of a job that only a daemon knows.
func (jt *jobTx) makePlaceholder() error {
	jt.row.Placeholder = true
	if err := insertJob(jt.tx, &jt.row); err != nil {
		return err
	}
	for i := range jt.parts {
		jt.parts[i].JobNo = jt.row.No
		if err := insertParticipant(jt.tx, &jt.parts[i]); err != nil {
			return err
		}
	}
	return jt.entry(EntryCreated, jt.parts[0].DaemonNo, 0, map[string]any{"placeholder": true})
}

// OnOffline is the registry's hook: jobs in which the daemon must act next wait for it; none fails.
func (e *Engine) OnOffline(tx *store.Tx, daemonNo int64) error {
	tx.Hint(func() { e.parts.drop(daemonNo) })
	return e.withEach(tx, jobsAt, daemonNo, func(jt *jobTx) error {
		if isTerminal(jt.row.State) || jt.row.State == statePending {
			return nil
		}
		return jt.advance(decide.Offline{Role: jt.at(daemonNo).Role}, cause{what: "daemon " + jt.peers[daemonNo].Name + " is offline"})
	})
}
