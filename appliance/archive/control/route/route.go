package route

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// grantAttempts is how often a command that a person sends again goes out.
const grantAttempts = 3

// Options of Routes.
type Options struct {
	Commands *command.Queue
	// Fence refuses the write of a link that no longer owns its generation.
	Fence func(tx *store.Tx, link archive.Link) error
	// Ask makes a ROUTES request for reconciliation. It is refused with Unavailable when the daemon has too many open.
	Ask func(tx *store.Tx, daemon archive.DaemonRef) (requestNo int64, err error)
	// OnChange is told, in its transaction, when a route becomes ready or stops being so. May be nil.
	OnChange func(tx *store.Tx, routeNo int64, ready bool) error
	// Alert is told why updates of a daemon are in quarantine, or a route of it is broken; an empty detail: none is any
	// more. May be nil.
	Alert func(tx *store.Tx, daemonNo int64, detail string) error
	Hub   *wake.Hub // woken with archive.RouteKey
}

// Routes are the routes of the archive plane. Safe for concurrent use.
type Routes struct {
	store store.Lane
	o     Options

	ensuring sync.Mutex // so that two callers create one route
}

// NewRoutes makes them.
func NewRoutes(store store.Lane, o Options) *Routes { return &Routes{store: store, o: o} }

// New is what an operator asks for.
type New struct {
	Name   string       // 1-128 bytes, unique
	Kind   pb.RouteKind // unset: AUTOMATIC, or SHARED_DIRECTORY with a marker, or where a daemon has nothing else
	Source uuid.UUID    // daemon
	Target uuid.UUID    // daemon
	// SourceRoot is the outbox root, TargetRoot the receive root. Empty: the only one that the daemon's storage shows.
	SourceRoot string
	TargetRoot string
	// SharedMarker is the name under which the target knows the source's outbox directory; empty: the outbox root's ID.
	SharedMarker string
	// Rsync is where the target reaches the source by ssh; may be nil.
	Rsync   *pb.RsyncEndpoint
	Options *pb.RouteOptions // may be nil
}

// Create makes a route and asks the source for its probe. It returns before anything is probed. Invalid names the field
// that breaks a rule; NotFound: no such daemon; Conflict: the name is taken, or a daemon lacks a capability (UNSUPPORTED).
func (r *Routes) Create(ctx context.Context, n New) (uuid.UUID, error) {
	if _, ok := kinds[n.Kind]; !ok && n.Kind != pb.RouteKind_ROUTE_KIND_UNSPECIFIED {
		return uuid.Nil, fault.Field("kind", "%s is not offered; offered are %s", kindName(n.Kind), offered())
	}
	if err := validNew(n); err != nil {
		return uuid.Nil, err
	}
	id := uuid.New()
	n.Kind = n.kind()
	err := r.store.Update(ctx, "create route", func(tx *store.Tx) error {
		s, err := daemonFor(tx, "source", n.Source, pb.ClientRole_CLIENT_ROLE_TARGET, n.Kind)
		if err != nil {
			return err
		}
		t, err := daemonFor(tx, "target", n.Target, pb.ClientRole_CLIENT_ROLE_SOURCE, n.Kind)
		if err != nil {
			return err
		}
		sourceRoot, err := rootFor(tx, "source_root", s, n.SourceRoot, pb.RootKind_ROOT_KIND_OUTBOX)
		if err != nil {
			return err
		}
		targetRoot, err := rootFor(tx, "target_root", t, n.TargetRoot, pb.RootKind_ROOT_KIND_RECEIVE)
		if err != nil {
			return err
		}
		m := &pb.Route{RouteId: id.String(), Kind: n.Kind, SourceClientId: n.Source.String(), TargetClientId: n.Target.String(),
			Options: n.Options, DisplayName: n.Name, Ways: waysFor(n)}
		if m.Source, m.Target, err = kinds[n.Kind].endpoints(n, sourceRoot, targetRoot); err != nil {
			return err
		}
		if _, taken, err := routeByName(tx, n.Name); err != nil {
			return err
		} else if taken {
			return fault.New(fault.Conflict, "a route named %q exists", n.Name)
		}
		if err := audit.RecordAct(ctx, tx, id.String()); err != nil {
			return err
		}
		return r.begin(tx, &Route{ID: id, Name: n.Name, Message: m, Source: s, Target: t})
	})
	if err != nil {
		return uuid.Nil, err
	}
	return id, nil
}

// begin stores a new route and asks its source for a probe.
func (r *Routes) begin(tx *store.Tx, row *Route) error {
	row.State, row.CreatedAt, row.UpdatedAt = pb.RouteState_ROUTE_STATE_PROVISIONING, tx.Now(), tx.Now()
	if err := insertRoute(tx, row); err != nil {
		return err
	}
	if err := r.probeSource(tx, row); err != nil {
		return err
	}
	return r.settle(tx, row.No)
}

func validNew(n New) error {
	switch {
	case len(n.Name) < 1 || len(n.Name) > 128:
		return fault.Field("name", "1 to 128 bytes, got %d", len(n.Name))
	case !utf8.ValidString(n.Name) || strings.ContainsFunc(n.Name, unicode.IsControl):
		return fault.Field("name", "no control characters, valid UTF-8")
	case n.Source == uuid.Nil:
		return fault.Field("source", "is required")
	case n.Target == uuid.Nil:
		return fault.Field("target", "is required")
	case n.Source == n.Target:
		return fault.Field("target", "must differ from the source")
	case n.Options.GetInPlaceWrites():
		return fault.Field("options.in_place_writes", "only false is valid in this version")
	case len(n.SharedMarker) > 160 || strings.ContainsFunc(n.SharedMarker, unicode.IsControl):
		return fault.Field("shared_marker", "at most 160 bytes without control characters")
	}
	return cmp.Or(validLogin(n), validLimits(n.Options))
}

// daemonFor reads a daemon and checks that it can hold the side; wrong is the role that rules it out.
func daemonFor(tx *store.Tx, field string, id uuid.UUID, wrong pb.ClientRole, k pb.RouteKind) (Daemon, error) {
	stored, err := registry.DaemonByID(tx, id)
	d := Daemon{Ref: stored.Ref(), Name: stored.Name, Online: stored.Online}
	switch {
	case fault.Is(err, fault.NotFound) || !stored.ForgottenAt.IsZero():
		return d, fault.New(fault.NotFound, "there is no daemon %s", id).At(field)
	case err != nil:
		return d, err
	case stored.Role == wrong:
		return d, fault.Field(field, "daemon %s has the role %s only; %s", d.Name, strings.TrimPrefix(stored.Role.String(), "CLIENT_ROLE_"), archive.BothRoles)
	}
	for _, c := range []string{archive.CapRouteProvisioning, archive.RouteCapability(k)} {
		if !slices.Contains(stored.Capabilities, c) {
			return d, fault.New(fault.Conflict, "daemon %s does not offer %s (UNSUPPORTED)", d.Name, c).At(field)
		}
	}
	return d, nil
}

// rootFor checks a root against the daemon's storage as far as it is known, or finds the only one of the kind.
func rootFor(tx *store.Tx, field string, d Daemon, root string, want pb.RootKind) (string, error) {
	entries, err := inventory.SelectStorage(tx, d.Ref.No)
	if err != nil {
		return "", err
	}
	kindText := strings.ToLower(strings.TrimPrefix(want.String(), "ROOT_KIND_"))
	var fit []string
	for _, e := range entries {
		if e.Entry.GetRootKind() == want {
			fit = append(fit, e.Entry.GetRootId())
		}
	}
	switch {
	case root != "" && (len(root) > 160 || strings.ContainsFunc(root, unicode.IsControl)):
		return "", fault.Field(field, "at most 160 bytes without control characters")
	case root != "" && len(entries) > 0 && !slices.Contains(fit, root):
		return "", fault.Field(field, "daemon %s has no %s root %q; it has %s", d.Name, kindText, root, cmp.Or(strings.Join(fit, ", "), "none"))
	case root != "":
		return root, nil
	case len(entries) == 0:
		return "", fault.Field(field, "the storage of daemon %s is not known yet; name its %s root, or rescan its storage first", d.Name, kindText)
	case len(fit) == 1:
		return fit[0], nil
	case len(fit) == 0:
		return "", fault.Field(field, "daemon %s has no %s root", d.Name, kindText)
	}
	return "", fault.Field(field, "daemon %s has several %s roots, name one: %s", d.Name, kindText, strings.Join(fit, ", "))
}

// ask has one side created or probed anew with the nonce.
func (r *Routes) ask(tx *store.Tx, row *Route, role pb.ParticipantRole, nonce string) error {
	daemon := row.Source.Ref
	if role == target {
		daemon = row.Target.Ref
	}
	s, known, err := sideAt(tx, row.No, daemon.No)
	if err != nil {
		return err
	}
	id := uuid.New()
	c := &pb.Command{CommandId: id.String()}
	isThere := known && (s.Creation != s.Latest || s.Accepted || s.LastSequence > 0) && !(s.unasked() && !s.Accepted)
	if err := r.reset(tx, &s); err != nil {
		return err
	}
	if isThere {
		c.Operation = &pb.Command_UpdateRoute{UpdateRoute: &pb.UpdateRoute{Route: row.Message, Side: role,
			ExpectedSequence: s.LastSequence, ProbeNonce: nonce}}
	} else {
		c.Operation = &pb.Command_CreateRoute{CreateRoute: &pb.CreateRoute{Route: row.Message, Side: role, ProbeNonce: nonce}}
		s = Side{RouteNo: row.No, Role: role, Daemon: daemon, Creation: id, State: pb.RouteState_ROUTE_STATE_PROVISIONING}
	}
	s.Latest, s.Nonce, s.Accepted, s.FreshAfter = id, nonce, false, s.LastSequence
	if _, err := r.o.Commands.Enqueue(tx, command.New{Daemon: daemon, Command: c}); err != nil {
		return err
	}
	return putSide(tx, &s)
}

// Test starts a new probe over both sides. Conflict: the probe before has not been answered yet, or the route cannot be
// repaired.
func (r *Routes) Test(ctx context.Context, id uuid.UUID) error {
	return r.store.Update(ctx, "test route", func(tx *store.Tx) error {
		row, err := find(tx, id)
		if err != nil {
			return err
		}
		if row.Broken {
			return fault.New(fault.Conflict, "route %s is broken: %s; remove it and create it again", row.Name, cmp.Or(row.Error.GetMessage(), "its histories disagree"))
		}
		if !row.RemovedAt.IsZero() {
			return fault.New(fault.Conflict, "route %s is removed", row.Name)
		}
		if err := audit.RecordAct(ctx, tx, id.String()); err != nil {
			return err
		}
		sides, err := selectSides(tx, row.No)
		if err != nil {
			return err
		}
		for _, s := range sides {
			if !s.Accepted && s.Error.GetCode() == pb.ErrorCode_ERROR_CODE_TIMEOUT {
				// Nobody knows whether the daemon has the command: only the same one may go out again.
				s.Error = nil
				if err := r.o.Commands.Grant(tx, s.LatestNo, grantAttempts); err != nil {
					return err
				}
				return r.save(tx, &s)
			}
			if !s.Accepted && !s.refused() && !s.unasked() {
				return fault.New(fault.Conflict, "%s has not answered the probe before yet", roleName(s.Role))
			}
		}
		if err := r.probeSource(tx, &row); err != nil {
			return err
		}
		return r.settle(tx, row.No)
	})
}

func find(tx store.Reader, id uuid.UUID) (Route, error) {
	row, ok, err := ByID(tx, id)
	if err == nil && !ok {
		err = fault.New(fault.NotFound, "there is no route %s", id)
	}
	return row, err
}

// Remove ends a route: its name is free at once, and each daemon is told. provisioned has the daemons also remove what they
// set up for it. Conflict: an active job uses it.
func (r *Routes) Remove(ctx context.Context, id uuid.UUID, provisioned bool) error {
	return r.store.Update(ctx, "remove route", func(tx *store.Tx) error {
		row, err := find(tx, id)
		if err != nil {
			return err
		}
		jobs, err := routeJobs(tx, row.No, 3)
		if err != nil {
			return err
		}
		if len(jobs) > 0 {
			return fault.New(fault.Conflict, "route %s is used by active job %s; wait for it or cancel it first", row.Name, jobs[0])
		}
		if err := audit.RecordAct(ctx, tx, id.String()); err != nil {
			return err
		}
		return r.remove(tx, &row, provisioned)
	})
}

func (r *Routes) remove(tx *store.Tx, row *Route, provisioned bool) error {
	if row.RemovedAt.IsZero() {
		row.RemovedAt = tx.Now()
		if err := updateRoute(tx, row); err != nil {
			return err
		}
	}
	sides, err := selectSides(tx, row.No)
	if err != nil {
		return err
	}
	for _, s := range sides {
		if err := r.removeSide(tx, row, &s, provisioned); err != nil {
			return err
		}
		if err := r.clearAlertIfWell(tx, s.Daemon.No); err != nil {
			return err
		}
	}
	return r.settle(tx, row.No)
}

// removeSide has the side's daemon remove it, if the route is removed and the side is not.
func (r *Routes) removeSide(tx *store.Tx, row *Route, s *Side, provisioned bool) error {
	if row.RemovedAt.IsZero() || s.State == pb.RouteState_ROUTE_STATE_REMOVED {
		return nil
	}
	id, err := r.askRemoval(tx, s.Daemon, &pb.RemoveRoute{RouteId: row.ID.String(), Side: s.Role, ExpectedSequence: s.LastSequence,
		RemoveProvisioned: provisioned})
	if err != nil || id == uuid.Nil {
		return err
	}
	s.Remove = id
	return putSide(tx, s)
}

// askRemoval returns the ID of the new command; uuid.Nil if the daemon was asked before and has not answered.
func (r *Routes) askRemoval(tx *store.Tx, daemon archive.DaemonRef, m *pb.RemoveRoute) (uuid.UUID, error) {
	if asked, err := removalAsked(tx, daemon.No, m.GetRouteId()); err != nil || asked {
		return uuid.Nil, err
	}
	queued, err := r.o.Commands.Enqueue(tx, command.New{Daemon: daemon, Command: &pb.Command{Operation: &pb.Command_RemoveRoute{RemoveRoute: m}}})
	return queued.ID, err
}

// alert raises the alert about a daemon's routes.
func (r *Routes) alert(tx *store.Tx, daemonNo int64, route, why string) error {
	if r.o.Alert == nil {
		return nil
	}
	return r.o.Alert(tx, daemonNo, fmt.Sprintf("route %s: %s", route, why))
}

// clearAlertIfWell clears the alert about a daemon's routes when none of them is in quarantine or broken any more.
func (r *Routes) clearAlertIfWell(tx *store.Tx, daemonNo int64) error {
	if r.o.Alert == nil {
		return nil
	}
	if unwell, err := anyUnwell(tx, daemonNo); err != nil || unwell {
		return err
	}
	return r.o.Alert(tx, daemonNo, "")
}

// save stores a side and settles its route.
func (r *Routes) save(tx *store.Tx, s *Side) error {
	if err := putSide(tx, s); err != nil {
		return err
	}
	return r.settle(tx, s.RouteNo)
}

// settle judges the route anew, stores what changed, asks the target when its turn has come, and wakes the watchers.
func (r *Routes) settle(tx *store.Tx, routeNo int64) error {
	row, ok, err := routeByNo(tx, routeNo)
	if err != nil || !ok {
		return err
	}
	f, err := facts(tx, &row)
	if err != nil {
		return err
	}
	if f, err = r.revise(tx, &row, f); err != nil {
		return err
	}
	if turn(f) {
		if err := r.ask(tx, &row, target, f.Source.Side.Nonce); err != nil {
			return err
		}
		if f, err = facts(tx, &row); err != nil {
			return err
		}
	}
	v := Judge(f)
	was := row.State == pb.RouteState_ROUTE_STATE_READY
	if row.State != v.State || !proto.Equal(row.Error, v.Error) {
		row.State, row.Error, row.UpdatedAt = v.State, v.Error, tx.Now()
		if err := updateRoute(tx, &row); err != nil {
			return err
		}
	}
	if was != v.Ready && r.o.OnChange != nil {
		if err := r.o.OnChange(tx, row.No, v.Ready); err != nil {
			return err
		}
	}
	tx.Hint(func() { r.o.Hub.Wake(archive.RouteKey(routeNo)) })
	return r.replaceDropped(tx, &row, f)
}

// turn reports whether the source has left a probe file that the target has not been asked to read. A source that is too full for
// that has still told its key, and its backups can be restored over streams.
func turn(f Facts) bool {
	s, t := f.Source.Side, f.Target.Side
	return !f.Removing && !f.Broken && s != nil && s.Accepted && !s.Quarantined && s.LastSequence > s.FreshAfter &&
		(s.State == pb.RouteState_ROUTE_STATE_READY || s.Error.GetCode() == pb.ErrorCode_ERROR_CODE_NO_SPACE && s.Probe.GetPublicKey() != "") &&
		(t == nil || t.Nonce != s.Nonce && (t.Accepted || t.refused() || t.unasked()) && !t.Quarantined)
}

// facts reads what a route is judged from.
func facts(tx store.Reader, row *Route) (Facts, error) {
	f := Facts{Kind: row.Message.GetKind(), Broken: row.Broken, Removing: !row.RemovedAt.IsZero(),
		Source: SideFacts{Daemon: row.Source.Name, Online: row.Source.Online},
		Target: SideFacts{Daemon: row.Target.Name, Online: row.Target.Online}}
	if row.Broken {
		f.Error = row.Error
	}
	sides, err := selectSides(tx, row.No)
	for i := range sides {
		if sides[i].Role == source {
			f.Source.Side = &sides[i]
		} else {
			f.Target.Side = &sides[i]
		}
	}
	return f, err
}
