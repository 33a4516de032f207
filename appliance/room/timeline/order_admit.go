package timeline

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/appliance/room"
	"signalbox/store"
)

// Whether a message is an order depends on its place, its mentions and its sender, and never on what its words mean.

// request is a text as the agents that take orders judge it.
type request struct {
	room.Item       // without a number until it is stored
	threadNo  int64 // of a reply, or of a stored message, which may have begun one; else 0
	hasFiles  bool
	targeted  bool // an agent has named its receivers in a call, not in prose
	chain     chain

	roles    map[int64]string
	mentions room.Mentioned // in its own words
}

func newRequest(it room.Item, c chain, roles map[int64]string) request {
	r := request{Item: it, threadNo: rootOf(it).no, hasFiles: it.Attachments != nil, chain: c, roles: roles}
	if body := room.WithPlainAt(it.Body); strings.Contains(body, "@") {
		r.mentions = room.ReadMentions(room.OwnWords(body))
	}
	return r
}

func (r *request) isReply() bool { return r.ThreadNo != 0 }

// calls reports whether the request mentions the member. A full stop belongs to the name if another member's ends in it.
func (r *request) calls(cast *room.Cast, m *room.Member) bool {
	role := r.roles[m.Agent.No]
	return room.Addressed(room.ChannelPublic, r.mentions, m, role) || r.mentions.Calls(m, role) && named(cast, m.Agent.Name+".") == nil
}

// turnsToAnyAgent reports whether the request begins with the mention of a member.
func (r *request) turnsToAnyAgent(cast *room.Cast) bool {
	return !r.mentions.Nobody() && slices.ContainsFunc(cast.Members, func(m room.Member) bool {
		if !r.calls(cast, &m) {
			return false
		}
		_, isDirected := room.ReadDirective(r.Body, &m, r.roles[m.Agent.No])
		return isDirected
	})
}

// verdict is what a request is to one agent. The zero value says that it is not meant.
type verdict struct {
	isOrder   bool
	isHandOff bool
	hold      room.OrderHold
	holder    room.Actor // who is to confirm it, or has paused it
	refused   bool       // by the agent's policy
	notice    string     // why it is no order
}

// judge decides what a request is to a member that takes orders.
func (s *scene) judge(tx store.Reader, m *room.Member, r *request) (v verdict, err error) {
	a, sender := &m.Agent, r.chain.sender
	if r.IsNotice() || sender.Kind == room.KindAgent && sender.No == a.No || room.StrikesOut(r.Body, m, r.roles[a.No]) {
		return v, nil
	}
	isCalled := r.calls(s.cast, m) || s.cast.Room.Channel == room.ChannelDirect
	mayFollow := a.Mode != room.ModeScript && r.isReply() && sender.Kind == room.KindPerson
	if !isCalled && (!mayFollow || r.turnsToAnyAgent(s.cast)) {
		return v, nil
	}
	inOrdersThread, err := hasOtherOrderInThread(tx, r.threadNo, a.No, r.No, math.MaxInt64)
	if err != nil || !isCalled && !inOrdersThread {
		return v, err
	}
	if excluded := r.chain.excluded(s.cast, a); excluded != nil {
		return s.refuse(tx, m, r, *excluded, isCalled)
	}
	if r.chain.isCancelled() {
		v.notice = fmt.Sprintf("%s did not get this, because the order that led to it was cancelled.", a.Name)
		return v, nil
	}
	if a.Mode == room.ModeScript {
		v.isHandOff, v.notice = r.forScript(s.cast, m, inOrdersThread)
	} else {
		v.notice, err = r.repeatsParent(tx, a)
	}
	if err != nil || v.notice != "" {
		return v, err
	}
	v.isOrder, v.holder = true, r.chain.requester()
	unread, err := r.unreadReply(tx, a)
	switch {
	case err != nil:
		return v, err
	case unread != nil:
		v.hold, v.holder = room.HoldPaused, unread.Requester
		return v, nil
	}
	v.hold, err = s.holdFor(tx, a, r, inOrdersThread)
	return v, err
}

// refuse explains a policy. A user who only talks to colleagues in the agent's thread reads that once.
func (s *scene) refuse(tx store.Reader, m *room.Member, r *request, excluded room.Actor, isCalled bool) (verdict, error) {
	v := verdict{refused: true}
	if m.Agent.Ignores(r.chain.sender) { // the bridge answers its guests
		return v, nil
	}
	v.notice = refusal(m, excluded).body
	if excluded.Kind != r.chain.sender.Kind || excluded.No != r.chain.sender.No {
		v.notice = fmt.Sprintf("%s asked this for %s. %s", r.chain.sender.Name, excluded.Name, v.notice)
	}
	if isCalled {
		return v, nil
	}
	known, err := hasNotice(tx, r.threadNo, 0, v.notice)
	if known {
		v.notice = ""
	}
	return v, err
}

// forScript returns why the request is no order to a script; "" if it is one.
func (r *request) forScript(cast *room.Cast, m *room.Member, inOrdersThread bool) (isHandOff bool, notice string) {
	a, kind := &m.Agent, r.chain.sender.Kind
	directive, isDirected := room.ReadDirective(r.Body, m, r.roles[a.No])
	isHandOff = kind == room.KindAgent && isDirected && (r.targeted || directive.IsHandOff)
	switch {
	case kind == room.KindAgent && !isHandOff:
		notice = fmt.Sprintf("%s did not run, because an agent's mention starts no script. To hand it work, an agent writes a line "+
			"`%s @%[1]s …` or calls send_targeted_message.", a.Name, room.HandOffCommand)
	case kind == room.KindPerson && inOrdersThread:
		notice = fmt.Sprintf("%s did not run, because a reply starts no script. Reply `!again` to repeat the order, "+
			"or give a new one outside this thread.", a.Name)
	case len(a.Verbs) > 0 && !isDirected && r.calls(cast, m): // the text is about the script, not to it
		notice = usageUnlessVerb(a, room.Directive{})
	case len(a.Verbs) > 0:
		notice = usageUnlessVerb(a, directive)
	case kind == room.KindPerson && !isDirected:
		notice = fmt.Sprintf("%s did not run, because an order to a script begins with its name: `@%[1]s …`.", a.Name)
	}
	return isHandOff, notice
}

// usageUnlessVerb returns "" if the script takes the directive.
func usageUnlessVerb(a *room.Agent, d room.Directive) string {
	if verb, _ := d.Verb(a.Verbs); verb != "" || len(a.Verbs) == 0 {
		return ""
	}
	usage := a.Name + " did not run. It takes:\n"
	for _, verb := range a.Verbs {
		usage += "\n- `@" + a.Name + " " + verb + "`"
	}
	return usage
}

// repeatsParent returns a notice for a reply that mentions an agent which got the same order. A reply often repeats its order,
// which would have that agent do the work twice.
func (r *request) repeatsParent(tx store.Reader, a *room.Agent) (string, error) {
	if r.chain.parent == nil || r.targeted {
		return "", nil
	}
	given, err := isGivenTo(tx, r.chain.parent, a.No)
	if err != nil || !given {
		return "", err
	}
	return fmt.Sprintf("%s already got the message that %s answered, so this answer does not start it again. Mention it if it has more to do.",
		a.Name, r.chain.sender.Name), nil
}

// unreadReply finds a user's reply that still waits for the agent which is handing work to a script; nil for none. It may take
// that work back.
func (r *request) unreadReply(tx store.Reader, a *room.Agent) (*order, error) {
	parent := r.chain.parent
	if a.Mode != room.ModeScript || parent == nil {
		return nil, nil
	}
	open, err := selectOpenOrders(tx, parent.RoomNo, parent.AgentNo, parent.conversationNo())
	at := slices.IndexFunc(open, func(o order) bool {
		return o.State == room.OrderQueued && o.Hold == room.HoldNone && o.Requester.Kind == room.KindPerson
	})
	if at < 0 || parent.No == 0 {
		return nil, err
	}
	return &open[at], err
}

// holdFor decides whether a new order must be confirmed: a script's second from one person, or a message that its sender has sent
// again for lack of an answer. A bridged one is judged by when it was written.
func (s *scene) holdFor(tx store.Reader, a *room.Agent, r *request, inOrdersThread bool) (room.OrderHold, error) {
	by, text := r.chain.requester(), ""
	switch {
	case a.Mode == room.ModeScript && r.chain.sender.Kind == room.KindAgent && inOrdersThread:
		return room.HoldUnconfirmed, nil
	case by.Kind != room.KindPerson || !a.Mode.HasRunner():
		return room.HoldNone, nil
	case a.Mode == room.ModeConversation && (r.isReply() || r.hasFiles || s.cast.Room.Channel == room.ChannelDirect):
		return room.HoldNone, nil
	case a.Mode == room.ModeConversation:
		text = r.Body
	}
	if had, err := hadOpenOrder(tx, a.No, by.No, s.writtenAt, text); err != nil || !had {
		return room.HoldNone, err
	}
	return room.HoldUnconfirmed, nil
}

// judgeAll returns the verdicts of the members that take orders and are meant.
func (s *scene) judgeAll(tx store.Reader, r *request) (map[int64]verdict, error) {
	verdicts := map[int64]verdict{}
	for i := range s.cast.Members {
		m := &s.cast.Members[i]
		if m.Agent.Mode == room.ModeClient {
			continue
		}
		v, err := s.judge(tx, m, r)
		if err != nil {
			return nil, err
		}
		if v != (verdict{}) {
			verdicts[m.Agent.No] = v
		}
	}
	return verdicts, nil
}

// newOrder is the order that a verdict makes of a request.
func (s *scene) newOrder(agentNo int64, r *request, v verdict) order {
	o := order{writtenAt: s.writtenAt, isHandOff: v.isHandOff}
	o.AgentNo, o.MessageNo, o.Requester, o.Hold = agentNo, r.No, r.chain.requester(), v.hold
	if v.hold == room.HoldPaused {
		o.StoppedBy, o.PausedByNo = v.holder.Name, v.holder.No
	}
	if r.chain.parent != nil {
		o.parentNo = r.chain.parent.No
	}
	o.alsoFor = r.chain.otherNos()
	return o
}

// holdNotice repeats a status line, which notifies nobody, because the order does not run until somebody has read it.
func holdNotice(agentName string, hold room.OrderHold, holder room.Actor) reply {
	o := room.Order{AgentName: agentName, Requester: holder, StoppedBy: holder.Name, State: room.OrderQueued, Hold: hold}
	return reply{body: o.Sentence() + " " + o.NextStep(), short: "wait for !go"}
}

// verdictNotices are the answers to a request that is no order, or one that must be confirmed.
func (s *scene) verdictNotices(verdicts map[int64]verdict) (notices []reply) {
	for i := range s.cast.Members {
		m := &s.cast.Members[i]
		switch v := verdicts[m.Agent.No]; {
		case v.hold != room.HoldNone && s.stopped[m.Agent.No] == "":
			notices = append(notices, holdNotice(m.Agent.Name, v.hold, v.holder))
		case v.notice == "":
		case v.refused:
			notices = append(notices, reply{as: m, body: v.notice, short: "may not be directed by " + s.actor.Name})
		default:
			notices = append(notices, reply{body: v.notice, short: "did not run"})
		}
	}
	return notices
}

// requestOf is the request of a new draft.
func (s *scene) requestOf(tx store.Reader, d Draft, roles map[int64]string) (request, error) {
	c, err := s.draftChain(tx)
	it := room.Item{Kind: room.ItemMessage, SenderKind: s.actor.Kind, SenderNo: s.actor.No, OnBehalfOf: d.OnBehalfOf, Body: d.Body,
		ThreadNo: s.root.no}
	r := newRequest(it, c, roles)
	r.hasFiles, r.targeted = len(d.Attachments) > 0, d.targeted
	return r, err
}

// createOrders stores the orders that a new item delivers. One that a later stop has kept from its agent is recorded as cancelled.
func (t *Timeline) createOrders(tx *store.Tx, s *scene, it room.Item, r *request, verdicts map[int64]verdict, addressed map[int64]bool) error {
	for i := 0; i < len(s.cast.Members) && len(verdicts) > 0; i++ {
		no := s.cast.Members[i].Agent.No
		stoppedBy, isStopped := s.stopped[no]
		if !verdicts[no].isOrder || !addressed[no] && !isStopped {
			continue
		}
		o, err := t.create(tx, s.newOrder(no, r, verdicts[no]), it)
		if err == nil && isStopped {
			err = t.cancel(tx, &cancellation{reason: room.ReasonStopped, by: stoppedBy}, o)
		}
		if err != nil {
			return err
		}
		s.orders = append(s.orders, o)
	}
	return nil
}
