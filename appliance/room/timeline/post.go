package timeline

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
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

	RunID        uuid.UUID // of an agent: the run that ends with this reply; uuid.Nil: none
	NeedsMention bool      // with RunID: as in room.RunReport
	Relay        Relay
}

// Posted is what became of a draft.
type Posted struct {
	Item     room.Item
	Statuses map[int64]room.Status // of the agents addressed, or told a command, by number; as of now, none of a repeated command
	Repeated bool                  // the request was known: Item and Answers are the first answer
	Answers  []room.Item           // what the server said to it in the same transaction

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
	name, args, isCommand, err := t.readCommand(ctx, d)
	if err != nil {
		return Posted{}, err
	}
	if isCommand {
		return t.postTyped(ctx, d, name, args)
	}
	posted, err := t.postMessage(ctx, d)
	return posted, t.confirmStop(ctx, err, d.Actor.No, d.RunID, finishedNotice)
}

// readCommand is room.ParseTyped for a draft. A stop in plain words is a command while there is something to stop. If work begins
// before it is stored, it is a remark, and starts no run either.
func (t *Timeline) readCommand(ctx context.Context, d Draft) (name, args string, isCommand bool, err error) {
	if d.Actor.Kind != room.KindPerson || len(d.Attachments) > 0 || d.Relay.Passive {
		return "", "", false, nil
	}
	if name, args, isCommand = room.ParseTyped(d.Body); isCommand {
		return name, args, true, nil
	}
	if !room.HasStopWord(d.Body) {
		return "", "", false, nil
	}
	held, err := t.roleHolders(ctx, d.RoomID)
	if err != nil {
		return "", "", false, err
	}
	err = t.store.View(ctx, func(tx store.Reader) error {
		s, err := t.enter(tx, d)
		if err != nil {
			return err
		}
		stop := ParseStop(d.Body, s.cast.Names()...)
		if stop == nil {
			return nil
		}
		args = stop.args
		switch {
		case s.first != nil:
			isCommand = s.first.item.Kind == room.ItemCommand
		case d.Relay.Answered:
			isCommand = true
		default:
			isCommand, err = t.stopsWork(tx, &s, stop.args, held)
		}
		return err
	})
	return room.CommandInterrupt, args, isCommand, err
}

func (t *Timeline) postMessage(ctx context.Context, d Draft) (Posted, error) {
	held, err := t.roleHolders(ctx, d.RoomID)
	if err != nil {
		return Posted{}, err
	}
	var out Posted
	var addressed map[int64]bool
	err = t.store.Update(ctx, "room_post", func(tx *store.Tx) error {
		out = Posted{}
		s, err := t.enter(tx, d)
		if err != nil {
			return err
		}
		out.cast = s.cast
		if err := s.readAddressees(tx, d, held); err != nil {
			return err
		}
		if s.first != nil {
			out.Item, out.Answers, out.Repeated = s.first.item, s.first.answers, true
			a := s.address(out.Item, held)
			addressed, out.refused = withinTurnLimit(out.Item, a)
			return nil
		}
		d := d // the transaction may be repeated
		if err := answerRun(tx, &s, &d); err != nil {
			return err
		}
		objected, err := t.takeBack(tx, &s, d.Body, d.Relay.Delay, s.cast.Members, held)
		if err != nil {
			return err
		}
		var a room.Addressing
		var ignored bool
		var remarks, withheld, resent []reply
		var remarkErr, withholdErr, resentErr error
		out.Item, err = t.append(tx, s.cast, &s.spot, s.item(d, room.ItemMessage), func(it room.Item) feed.Audience {
			a, ignored = d.Relay.restrict(&s, s.address(it, held))
			remarks, remarkErr = s.withholdRemarks(tx, a.Addressed)
			withheld, withholdErr = t.withhold(tx, &s, d.Relay.Delay, a.Addressed, held)
			withheld = append(withheld, s.withholdRepeats(a.Addressed)...)
			resent, resentErr = s.withholdResent(tx, it, a.Addressed)
			addressed, out.refused = withinTurnLimit(it, a)
			return feed.Audience{Flagged: addressed}
		})
		err = cmp.Or(err, remarkErr, withholdErr, resentErr)
		if err == nil && ignored && d.Relay.Ignored != nil {
			err = d.Relay.Ignored(tx)
		}
		if err != nil {
			return err
		}
		if err := recordStopped(tx, out.Item, s.stopped); err != nil {
			return err
		}
		if err := s.closeRepeated(tx, out.Item, addressed); err != nil {
			return err
		}
		if err := dateRuns(tx, out.Item.No, d.Relay.Delay.WrittenAt); err != nil {
			return err
		}
		paused, err := s.spot.countTurn(tx, out.Item, a)
		if err != nil {
			return err
		}
		if err := audit.RecordAct(ctx, tx, out.Item.ID.String()); err != nil {
			return err
		}
		unclear, err := s.unclearNotice(tx, d.Relay)
		if err != nil {
			return err
		}
		goingOn, err := s.othersOrderNotices(tx, d)
		if err != nil {
			return err
		}
		bypassed, err := s.bystanderNotices(tx, d)
		if err != nil {
			return err
		}
		notices := slices.Concat(paused, objected, remarks, withheld, resent, unclear, goingOn, bypassed, refusals(s.cast, a.Refused, s.actor))
		if out.Answers, err = t.answer(tx, &s, out.Item, notices); err != nil {
			return err
		}
		return t.postInThreads(tx, s.cast.Room.No, s.otherThreads)
	})
	if err != nil {
		return Posted{}, err
	}
	out.held = held
	out.Statuses = t.statuses(out.cast, addressed)
	return out, nil
}

// check applies the rules of a draft that need no database.
func (t *Timeline) check(d Draft) error {
	switch {
	case strings.TrimSpace(d.Body) == "" && len(d.Attachments) == 0:
		return fault.Field("body", "must not be empty")
	case len(d.Body) > t.maxBody:
		return fault.Field("body", "must be at most %d bytes (room.message_size)", t.maxBody)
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

	writtenAt     time.Time // of a bridged draft
	toColleague   bool      // see Relay
	interruptedNo int64     // the colleague's message that has made the actor a bystander; 0: none

	follower   int64            // the agent that the draft addresses as a follow-up; 0: none
	unclearFor *room.Member     // the agent that does not get the draft, although it may be a follow-up; nil: none
	bypassed   *room.Member     // the agent that does not get the draft, because a bystander wrote it; nil: none
	quoted     []int64          // the agents that the draft only seems to mean; see meantBy
	remarks    map[int64]remark // by agent
	fellows    []int64          // of a run's reply: the other agents that got its question
	stopped    []int64          // the agents that a later stop in its backlog keeps the draft from

	otherThreads []threadNotice // posted after the answers to the draft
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
	s := scene{actor: d.Actor, writtenAt: d.Relay.Delay.WrittenAt, toColleague: d.Relay.ToColleague}
	var err error
	if d.RoomID, _, err = txnRoom(tx, d); err != nil {
		return s, err
	}
	if s.spot, err = selectSpot(tx, d.RoomID); err != nil {
		return s, noRoom(err, d.RoomID)
	}
	if s.cast, err = t.castAt(tx, s.spot.RoomNo, s.spot.CastRevision); err != nil {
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
		return s, fault.New(fault.Conflict, "room %s is archived", d.RoomID)
	}
	if d.RefuseNew != nil {
		return s, d.RefuseNew
	}
	s.root, err = threadRoot(tx, s.spot.RoomNo, d.ThreadID)
	return s, err
}

// threadNo is the draft's thread, also if its request is known; 0 for none.
func (s *scene) threadNo() int64 {
	if s.first != nil {
		return s.first.item.ThreadNo
	}
	return s.root.no
}

// item is what the draft becomes.
func (s *scene) item(d Draft, kind room.ItemKind) NewItem {
	return NewItem{Kind: kind, Sender: s.actor, OnBehalfOf: d.OnBehalfOf, Body: d.Body, ThreadNo: s.root.no,
		ThreadID: s.root.id, Attachments: d.Attachments, RequestID: d.requestID(), Digest: s.digest, stored: d.Relay.Stored}
}

func noRoom(err error, id uuid.UUID) error {
	if fault.Is(err, fault.NotFound) {
		return room.NotFound(id)
	}
	return err
}

// member returns the actor as it is now, or the refusal of an outsider. The platform is at home everywhere.
func (t *Timeline) member(tx store.Reader, cast *room.Cast, a room.Actor) (room.Actor, error) {
	switch a.Kind {
	case room.KindPlatform:
		return a, nil
	case room.KindAgent:
		if m := memberOf(cast, a.No); m != nil {
			a.Name, a.OwnerNo = m.Agent.Name, m.Agent.OwnerNo
			return a, nil
		}
	case room.KindPerson:
		in, err := hasPerson(tx, cast.Room.No, a.No)
		if err != nil || in {
			return a, err
		}
	}
	return a, room.RefuseOutsider(tx, a, cast.Room.ID,
		fault.New(fault.Forbidden, "%s is not a member of room %s", a.Name, cast.Room.ID))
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
	it, err := selectItem(tx, id)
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
	it, stored, err := selectRequest(tx, s.spot.RoomNo, s.actor.Kind, s.actor.No, d.requestID())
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
	next, err := selectForward(tx, it.RoomNo, it.Position, maxAnswers)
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
	no, known := t.casts.number(roomID)
	if !known {
		err := t.store.View(ctx, func(tx store.Reader) error {
			spot, err := selectSpot(tx, roomID)
			if err != nil {
				return noRoom(err, roomID)
			}
			no = spot.RoomNo
			_, err = t.castAt(tx, spot.RoomNo, spot.CastRevision)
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
		if m := memberOf(cast, no); m != nil {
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
