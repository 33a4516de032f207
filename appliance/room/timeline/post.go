package timeline

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/item"
	"signalbox/appliance/room/roster"
	"signalbox/store"
)

// Limits of a draft beside the body's.
const (
	maxAttachments = 100
	maxShortText   = 200 // bytes of a request id and of on_behalf_of
)

// Draft is what somebody wants to say in a room.
type Draft struct {
	Actor       room.Actor
	RoomID      uuid.UUID
	Body        string
	ThreadID    string // of any message in the thread; "": top level
	Attachments []room.Attachment
	RequestID   string // idempotency key of the actor in this room; "": none
	TxnID       string // idempotency key of an agent over all its rooms, in place of RequestID; "": none
	OnBehalfOf  string // of a platform message: whom it speaks for
	RefuseNew   error  // what a new message is refused with; a known request is answered all the same. nil: nothing

	RunID uuid.UUID // of an agent: the run that ends with this reply; uuid.Nil: none
	Relay Relay
	Via   room.Via

	targeted bool // see request
}

// Posted is what became of a draft.
type Posted struct {
	Item     room.Item
	Statuses map[int64]room.Status // of the agents addressed, or told a command, by number; as of now, none of a repeated command
	Repeated bool                  // the request was known: Item and Answers are the first answer
	Answers  []room.Item           // what the server said to it in the same transaction
	Orders   []room.Order          // that it has made, paused, resumed or cancelled

	refused map[int64]bool // agents meant whose policy refuses the sender, or beyond the turn limit
	held    map[int64]string
	cast    *room.Cast
}

// Post says something in a room, in one transaction: the item, its events and the automatic answers to it. The actor
// must be a member (Forbidden, naming the room), and the room must not be archived (Conflict). A text of a person that
// starts with ! and a letter and has no attachments is a command (rooms D.7).
//
// A request id makes it idempotent: the same draft again gives the first answer, even after the room was archived; a
// different one is refused with room.CodeRequestReused.
func (t *Timeline) Post(ctx context.Context, d Draft) (Posted, error) {
	if err := t.check(d); err != nil {
		return Posted{}, err
	}
	name, args, isCommand := room.ParseTyped(d.Body)
	if isCommand && d.Actor.Kind == room.KindPerson && len(d.Attachments) == 0 && !d.Relay.Passive {
		return t.postTyped(ctx, d, name, args)
	}
	return t.postMessage(ctx, d)
}

func (t *Timeline) postMessage(ctx context.Context, d Draft) (Posted, error) {
	held, err := t.roleHolders(ctx, d.RoomID)
	if err != nil {
		return Posted{}, err
	}
	var out Posted
	var addressed map[int64]bool
	err = t.store.Update(ctx, "room_post", func(tx *store.Tx) error {
		s, err := t.enter(tx, d)
		if err != nil {
			return err
		}
		out = Posted{cast: s.cast, held: held}
		if s.first != nil {
			addressed, err = s.repeatMessage(tx, &out)
			return err
		}
		if addressed, err = t.storeMessage(tx, &s, d, &out); err != nil {
			return err
		}
		return audit.RecordAct(ctx, tx, out.Item.ID.String())
	})
	if err != nil {
		return Posted{}, err
	}
	out.Statuses = t.statuses(out.cast, addressed)
	return out, nil
}

// repeatMessage gives the first answer to a known request, and returns the agents that it addressed.
func (s *scene) repeatMessage(tx store.Reader, out *Posted) (addressed map[int64]bool, err error) {
	out.Item, out.Answers, out.Repeated = s.first.item, s.first.answers, true
	if out.Orders, err = OrdersOf(tx, out.Item.No); err != nil {
		return nil, err
	}
	r := newRequest(out.Item, chain{sender: s.actor}, out.held)
	verdicts, err := s.judgeAll(tx, &r)
	for no, v := range verdicts {
		verdicts[no] = verdict{refused: v.refused}
	}
	for _, o := range out.Orders {
		verdicts[o.AgentNo] = verdict{isOrder: true}
	}
	addressed, out.refused = withinTurnLimit(out.Item.OverTurnLimit, s.address(&r, verdicts))
	return addressed, err
}

// storeMessage stores a new message with its orders and answers, and returns the agents that it addresses.
func (t *Timeline) storeMessage(tx *store.Tx, s *scene, d Draft, out *Posted) (addressed map[int64]bool, err error) {
	if err := t.answerRun(tx, s, &d); err != nil {
		return nil, err
	}
	r, err := s.requestOf(tx, d, out.held)
	if err != nil {
		return nil, err
	}
	verdicts, err := s.judgeAll(tx, &r)
	if err != nil {
		return nil, err
	}
	a, ignored := d.Relay.restrict(s, s.address(&r, verdicts), verdicts)
	elsewhere, err := t.pauseScripts(tx, s, verdicts, d)
	if err != nil {
		return nil, err
	}
	withheld, err := t.withhold(tx, s, d.Relay.Delay, a.Addressed, out.held)
	if err != nil {
		return nil, err
	}
	next := s.item(d, room.ItemMessage)
	addressed, out.refused = withinTurnLimit(s.spot.overTurnLimit(next), a)
	out.Item, err = t.append(tx, s.cast, &s.spot, next, feed.Audience{Flagged: addressed})
	if err == nil && ignored && d.Relay.Ignored != nil {
		err = d.Relay.Ignored(tx)
	}
	if err != nil {
		return nil, err
	}
	if err := t.createOrders(tx, s, out.Item, &r, verdicts, addressed); err != nil {
		return nil, err
	}
	paused, err := s.spot.countTurn(tx, out.Item, a)
	if err != nil {
		return nil, err
	}
	notices := slices.Concat(paused, withheld, s.verdictNotices(verdicts), refusals(s.cast, a.Refused, s.actor))
	if out.Answers, err = t.answer(tx, s, rootOf(out.Item), notices); err != nil {
		return nil, err
	}
	if err := t.postInThreads(tx, s.cast.Room.No, elsewhere); err != nil {
		return nil, err
	}
	if err := t.noteReply(tx, s); err != nil {
		return nil, err
	}
	out.Orders, err = currentOrders(tx, s.orders)
	return addressed, err
}

// check applies the rules of a draft that need no database.
func (t *Timeline) check(d Draft) error {
	switch {
	case strings.TrimSpace(d.Body) == "" && len(d.Attachments) == 0:
		return fault.Field("body", "must not be empty")
	case len(d.Body) > t.o.MaxBody:
		return fault.Field("body", "must be at most %d bytes (room.message_size)", t.o.MaxBody)
	case !utf8.ValidString(d.Body):
		return fault.Field("body", "must be UTF-8")
	case len(d.Attachments) > maxAttachments:
		return fault.Field("attachments", "must be at most %d", maxAttachments)
	case len(d.RequestID) > maxShortText || !utf8.ValidString(d.RequestID):
		return fault.Field("requestId", "must be at most %d bytes of UTF-8", maxShortText)
	case len(d.OnBehalfOf) > maxShortText || !utf8.ValidString(d.OnBehalfOf):
		return fault.Field("on_behalf_of", "must be at most %d bytes of UTF-8", maxShortText)
	case d.OnBehalfOf != "" && d.Actor.Kind != room.KindPlatform:
		return fault.Field("on_behalf_of", "only the platform speaks for somebody")
	}
	return nil
}

// scene is a room as a draft finds it.
type scene struct {
	cast   *room.Cast
	spot   Spot
	actor  room.Actor // as the room knows it now
	root   thread     // the thread that the draft goes to
	digest []byte     // of the draft, when it has a request id
	first  *answered  // the request is known

	writtenAt time.Time // of a bridged draft

	stopped map[int64]string // the agents that a later stop keeps the draft from, with the name of whoever gave that
	orders  []order          // that the draft has made or changed
	held    []order          // by the MCP hosts of the agent that posts
}

type thread struct {
	no int64
	id uuid.UUID
}

type answered struct {
	item    room.Item
	answers []room.Item
}

// enter finds the room and checks that the draft may be posted there, in the order: room, membership, repetition,
// archived, RefuseNew, thread. A repeated request is returned as such before the last three are looked at.
func (t *Timeline) enter(tx store.Reader, d Draft) (scene, error) {
	s := scene{actor: d.Actor, writtenAt: d.Relay.Delay.WrittenAt}
	var err error
	if d.RoomID, _, err = txnRoom(tx, d); err != nil {
		return s, err
	}
	if s.spot, s.cast, err = t.findRoom(tx, d.RoomID); err != nil {
		return s, err
	}
	if s.actor, err = t.member(tx, s.cast, d.Actor); err != nil {
		return s, err
	}
	if d.requestID() != "" {
		if s.digest, err = digest(d); err != nil {
			return s, err
		}
		if s.first, err = repeated(tx, &s, d); err != nil || s.first != nil {
			return s, err
		}
	}
	if s.cast.Room.ArchivedAt != nil {
		return s, fault.New(fault.Conflict, "room %q is archived", s.cast.Room.Name)
	}
	if d.RefuseNew != nil {
		return s, d.RefuseNew
	}
	s.root, err = threadRoot(tx, s.spot.RoomNo, d.ThreadID)
	return s, err
}

// item is what the draft becomes.
func (s *scene) item(d Draft, kind room.ItemKind) NewItem {
	return NewItem{Kind: kind, Sender: s.actor, OnBehalfOf: d.OnBehalfOf, Body: d.Body, ThreadNo: s.root.no,
		ThreadID: s.root.id, Attachments: d.Attachments, RequestID: d.requestID(), Digest: s.digest, stored: d.Relay.Stored}
}

// findRoom returns the end of a room's log with its cast, or room.NotFound.
func (t *Timeline) findRoom(tx store.Reader, id uuid.UUID) (Spot, *room.Cast, error) {
	spot, err := selectSpot(tx, id)
	if fault.Is(err, fault.NotFound) {
		err = room.NotFound(id)
	}
	if err != nil {
		return spot, nil, err
	}
	cast, err := t.casts.At(tx, spot.RoomNo, spot.CastRevision)
	return spot, cast, err
}

// member returns the actor as it is now, or the refusal of an outsider. The platform is at home everywhere.
func (t *Timeline) member(tx store.Reader, cast *room.Cast, a room.Actor) (room.Actor, error) {
	switch a.Kind {
	case room.KindPlatform:
		return a, nil
	case room.KindAgent:
		if m := cast.Member(a.No); m != nil {
			a.Name, a.OwnerNo = m.Agent.Name, m.Agent.OwnerNo
			return a, nil
		}
	case room.KindPerson:
		in, err := roster.HasPerson(tx, cast.Room.No, a.No)
		if err != nil || in {
			return a, err
		}
	}
	name := strconv.Quote(cast.Room.Name)
	if a.Kind == room.KindAgent { // a Switch client looks for the id in the text
		name = cast.Room.ID.String()
	}
	return a, room.RefuseOutsider(tx, a, cast.Room.ID, fault.New(fault.Forbidden, "%s is not a member of room %s", a.Name, name))
}

func threadRoot(tx store.Reader, roomNo int64, threadID string) (thread, error) {
	if threadID == "" {
		return thread{}, nil
	}
	unknown := fault.Field("thread_id", "%.80q is no message of this room", threadID)
	id, err := uuid.Parse(threadID)
	if err != nil {
		return thread{}, unknown
	}
	it, err := item.ByID(tx, id)
	switch {
	case fault.Is(err, fault.NotFound), err == nil && it.RoomNo != roomNo:
		return thread{}, unknown
	case err != nil:
		return thread{}, err
	}
	return rootOf(it), nil
}

// rootOf is the thread that a reply to the item belongs to: threads are flat.
func rootOf(it room.Item) thread {
	if it.ThreadNo != 0 {
		return thread{it.ThreadNo, it.ThreadID}
	}
	return thread{it.No, it.ID}
}

// digest stands for all of a draft that a repetition must have in common with it.
func digest(d Draft) ([]byte, error) {
	b, err := json.Marshal([]any{1, d.Body, d.ThreadID, d.Attachments, d.OnBehalfOf})
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "encode the payload of a request")
	}
	sum := sha256.Sum256(b)
	return sum[:], nil
}

// repeated finds the first answer to a request; nil when the request is new.
func repeated(tx store.Reader, s *scene, d Draft) (*answered, error) {
	it, stored, err := item.ByRequest(tx, s.spot.RoomNo, s.actor.Kind, s.actor.No, d.requestID())
	if fault.Is(err, fault.NotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	// An edited or deleted message has lost its digest, and a late repeat must not bring the old text back.
	if it.EditedAt.IsZero() && !it.Deleted() && subtle.ConstantTimeCompare(stored, s.digest) != 1 {
		if d.TxnID != "" {
			return nil, fault.Field("X-Switch-Client-Txn-Id", "was used for another message, %s; each message needs its own", it.ID)
		}
		return nil, room.Refuse(room.CodeRequestReused, "requestId was used in this room for something else")
	}
	// The answers follow their cause at once, being of one transaction with it.
	next, err := item.After(tx, it.RoomNo, it.Position, maxAnswers)
	if err != nil {
		return nil, err
	}
	n := 0
	for n < len(next) && next[n].Automatic && next[n].ThreadNo == rootOf(it).no {
		n++
	}
	return &answered{it, next[:n]}, nil
}

// roleHolders samples who live-holds which role. A room that was not used lately is looked up first.
func (t *Timeline) roleHolders(ctx context.Context, roomID uuid.UUID) (map[int64]string, error) {
	no, known := t.casts.Number(roomID)
	if !known {
		err := t.store.View(ctx, func(tx store.Reader) error {
			spot, _, err := t.findRoom(tx, roomID)
			no = spot.RoomNo
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return t.presence.RoleHolders(no), nil
}

// statuses tells how the agents are, as of now.
func (t *Timeline) statuses(cast *room.Cast, agents map[int64]bool) map[int64]room.Status {
	out := make(map[int64]room.Status, len(agents))
	for no := range agents {
		if m := cast.Member(no); m != nil {
			out[no] = t.presence.Status(no, m.Agent.Profile.ConnectionModel, cast.Room.No)
		}
	}
	return out
}

func set(nos []int64) map[int64]bool {
	out := make(map[int64]bool, len(nos))
	for _, no := range nos {
		out[no] = true
	}
	return out
}
