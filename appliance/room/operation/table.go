// Package operation is the table of operations that agents call (rooms H). One table drives dispatch, the schemas of `GET
// ops`, MCP tools and the documentation, so that they cannot drift apart.
package operation

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/identity"
	"signalbox/appliance/room/media"
	"signalbox/appliance/room/question"
	"signalbox/appliance/room/timeline"
)

// Timeline speaks and reads in rooms; *timeline.Timeline is one.
type Timeline interface {
	Post(ctx context.Context, d timeline.Draft) (timeline.Posted, error)
	PostTargeted(ctx context.Context, d timeline.Draft, t timeline.Targets) (timeline.Posted, map[string]string, error)
	TxnRoom(ctx context.Context, d timeline.Draft) (id uuid.UUID, used bool, err error)
	History(ctx context.Context, actor room.Actor, q timeline.HistoryQuery) (timeline.History, error)
}

// Connections are the live connections; *connection.Registry is one.
type Connections interface {
	Require(agentNo int64, id string) error
	Locate(agentNo int64, id, session string) (room.Ref, error)
	Connect(agentNo int64, id, session string, roomID uuid.UUID) (connection.Connected, error)
	List(agentNo int64) []connection.Info
	Status(agentNo int64, m room.ConnectionModel, roomNo int64) room.Status
	AssumeRole(agentNo int64, id string, roomID uuid.UUID, role string, exclusive bool) error
	ReleaseRole(agentNo int64) (connection.Lease, bool, error)
	HeldRole(agentNo int64) (connection.Lease, bool)
	RoleHolders(roomNo int64) map[int64]string
	Leases(roomNo int64) []connection.Lease
	Baseline(agentNo, roomNo int64) (at int64, known bool)
	SetBaseline(agentNo, roomNo, at int64)
}

// Services are what the operations work with; all of them are needed.
type Services struct {
	Directory   *directory.Directory
	Identity    *identity.Identity
	Timeline    Timeline
	Feed        *feed.Feed
	Media       *media.Media
	Connections Connections
	Questions   *question.Service
	Bridges     *bridge.Service // nil: none
	Version     string          // of the server; "" is unknown
}

// Effect is the most that an operation does.
type Effect int

// The effects.
const (
	Reads      Effect = iota + 1
	Posts             // a message
	Adds              // or makes another change by which nothing is lost
	Overwrites        // or removes
)

// operation is one entry of the table.
type operation struct {
	name, group, description string
	args                     []arg
	aliases                  map[string]string // by argument: another name for it, which schemas do not show
	erasable                 []string          // arguments for which an empty text removes the stored value
	result                   string            // for the documentation
	effect                   Effect
	// bound operations act in the agent's room that room_id names, else in the one that the call is bound to (rooms H.2).
	bound      bool
	repeatable bool // a transaction id makes its repeats one message
	idempotent bool // it does more than read, but a second call changes nothing further
	// forRuns lets a run token call it. Whoever can mention the agent steers a run, guests included, so this is only for
	// operations that read or post in the run's room.
	forRuns bool
	run     func(*request) (any, error)
}

// Table is the table of operations. It never changes; safe for concurrent use.
type Table struct {
	svc       Services
	byName    map[string]*operation
	loadBytes int // content that one call of load_internal_documents returns
	// read is told of every argument that an operation looks at; nil outside of tests.
	read func(op, arg string)
}

// New returns the table on the services.
func New(s Services) *Table {
	t := &Table{svc: s, byName: make(map[string]*operation, len(operations)), loadBytes: 4 << 20}
	for i := range operations {
		t.byName[operations[i].name] = &operations[i]
	}
	return t
}

// operations is the table, in the order in which it is shown.
var operations = table(coreOperations, roomOperations, roleOperations, referenceOperations, documentOperations, linkOperations,
	groupOperations, agentOperations, fileOperations, approvalOperations)

func table(groups ...[]operation) []operation {
	all := slices.Concat(groups...)
	for i := range all {
		if op := &all[i]; op.bound {
			op.args = append(op.args, arg{"room_id", text, false, nil, roomHelp})
		}
	}
	return all
}

// Info is what may be known of an operation.
type Info struct {
	Name, Group, Description string
	InputSchema              json.RawMessage // a JSON schema of type object
	RoomBound                bool            // acts in the room that the call is bound to (rooms H.2)
	Effect                   Effect
	ForRuns                  bool     // a run token may call it
	Idempotent               bool     // it can be called again just to get its result
	Erasable                 []string // arguments for which an empty text removes the stored value
}

// Operations lists the table in its order.
func (t *Table) Operations() []Info {
	list := make([]Info, len(operations))
	for i := range operations {
		op := &operations[i]
		list[i] = Info{op.name, op.group, op.description, op.schema(), op.bound, op.effect, op.forRuns,
			op.idempotent || op.effect == Reads, op.erasable}
	}
	return list
}

// Schemas is the "operations" object of `GET ops` (rooms H.1), with those that the caller may use. It must not be changed.
func (t *Table) Schemas(caller room.Agent) json.RawMessage {
	if caller.Run != nil {
		return runSchemas()
	}
	return allSchemas()
}

var (
	allSchemas = sync.OnceValue(func() json.RawMessage { return schemas(false) })
	runSchemas = sync.OnceValue(func() json.RawMessage { return schemas(true) })
)

func schemas(forRun bool) json.RawMessage {
	var b bytes.Buffer
	b.WriteByte('{')
	for i := range operations {
		if forRun && !operations[i].forRuns {
			continue
		}
		if b.Len() > 1 {
			b.WriteByte(',')
		}
		b.WriteString(quote(operations[i].name) + `:{"description":` + quote(operations[i].description) + `,"input_schema":`)
		b.Write(operations[i].schema())
		b.WriteByte('}')
	}
	b.WriteByte('}')
	return b.Bytes()
}

// Call is one call of an operation by an agent.
type Call struct {
	Agent         room.Agent
	ConnectionID  string // with HasConnection: the header X-Switch-Connection-Id
	SessionID     string // "": no session selector
	HasConnection bool
	RoomInDoubt   bool   // several callers move the connection, so its room is no default
	TxnID         string // the header X-Switch-Client-Txn-Id; "": none
	Name          string
	Args          json.RawMessage // a JSON object; empty is {}
	PageBytes     int             // read_context and read_file shorten their page to this much JSON; 0: no limit
}

// Call checks and runs an operation and returns its result, to be encoded as JSON (rooms H.1). NotFound means that there is no
// such operation, Conflict that the connection is not open: a domain's own refusals of these kinds are told as Invalid.
// Nothing is changed by a call that is refused.
func (t *Table) Call(ctx context.Context, c Call) (any, error) {
	op := t.byName[c.Name]
	if op == nil {
		return nil, fault.New(fault.NotFound, "there is no operation %.80q", c.Name)
	}
	if c.Agent.Run != nil { // without a connection it can claim nothing
		if !op.forRuns {
			return nil, fault.New(fault.Forbidden, "a run token cannot call %s; that needs the agent's key", op.name)
		}
		c.ConnectionID, c.SessionID, c.HasConnection = "", "", false
	}
	if c.SessionID != "" && !c.HasConnection {
		return nil, fault.New(fault.Invalid, "a session needs a connection: send the connection id header beside the session's")
	}
	given, err := op.parse(c.Args)
	if err != nil {
		return nil, err
	}
	r := &request{Table: t, ctx: ctx, op: op, Call: c, args: given, actor: c.Agent.Actor()}
	if c.HasConnection {
		if err := t.svc.Connections.Require(c.Agent.No, c.ConnectionID); err != nil {
			return nil, err
		}
	}
	if op.bound {
		if r.room, err = r.boundRoom(); err != nil {
			return nil, refusal(err)
		}
	}
	result, err := op.run(r)
	if err != nil {
		return nil, refusal(err)
	}
	return result, nil
}

// request is a call that runs.
type request struct {
	*Table
	Call
	ctx   context.Context
	op    *operation
	args  *arguments
	actor room.Actor
	room  room.Ref // of bound operations
}

// direct is an error of the connections: its kind is the answer's.
type direct struct{ error }

// refusal is a domain's error as an operation tells it.
func refusal(err error) error {
	if d, ok := err.(direct); ok {
		return d.error
	}
	switch code := fault.CodeOf(err); code {
	case fault.NotFound, fault.Conflict:
		return fault.Wrap(fault.Invalid, err, "%s", fault.Message(err))
	}
	return err
}

// locate finds the room that the call is bound to (rooms H.2).
func (r *request) locate() (room.Ref, error) {
	if run := r.Agent.Run; run != nil {
		return run.Room, nil
	}
	if r.RoomInDoubt {
		return room.Ref{}, fault.Field("room_id", "is required: hosts that share this connection have connected it to different rooms")
	}
	id := ""
	if r.HasConnection {
		id = r.ConnectionID
	}
	ref, err := r.svc.Connections.Locate(r.Agent.No, id, r.SessionID)
	if err != nil {
		return ref, direct{err}
	}
	return ref, nil
}

// boundRoom is where a bound operation acts. A post may be repeated on a new connection that is in no room yet.
func (r *request) boundRoom() (room.Ref, error) {
	if id, named, err := r.optionalID("room_id"); err != nil {
		return room.Ref{}, err
	} else if named {
		m, err := r.memberRoom(id)
		return m.Ref(), err
	}
	ref, nowhere := r.locate()
	if nowhere == nil || !r.op.repeatable || r.TxnID == "" {
		return ref, nowhere
	}
	id, used, err := r.svc.Timeline.TxnRoom(r.ctx, r.draft())
	if err == nil && !used {
		err = nowhere
	}
	return room.Ref{ID: id}, err
}

// roomID is the room that the argument names, else the one that the call is bound to.
func (r *request) roomID(name string) (uuid.UUID, error) {
	id, given, err := r.optionalID(name)
	if err != nil || given {
		return id, err
	}
	ref, err := r.locate()
	return ref.ID, err
}

// quote is a value as JSON, without the escapes for HTML.
func quote(v any) string {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // values of the table, and results
	return strings.TrimSuffix(b.String(), "\n")
}
