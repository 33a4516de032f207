package timeline

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/store"
)

// outcome is what a typed command does, worked out on a scene.
type outcome struct {
	told    map[int64]room.Command // agents that get an event
	replies []reply
	expired bool // the command is too old to be sent to clients

	stop      *cancellation
	elsewhere []threadNotice
}

func saying(text string) outcome { return outcome{replies: []reply{{body: text}}} }

// add takes the result of a step, whose refusal becomes an answer too.
func (o *outcome) add(replies []reply, err error) error {
	if err != nil {
		text, err := said(err)
		o.replies = append(o.replies, reply{body: text, short: "refused"})
		return err
	}
	o.replies = append(o.replies, replies...)
	return nil
}

// threadNotice tells another thread what a command did there.
type threadNotice struct {
	root thread
	body string
}

func (t *Timeline) postInThreads(tx *store.Tx, roomNo int64, notices []threadNotice) (err error) {
	for i := 0; i < len(notices) && err == nil; i++ {
		err = t.postInThread(tx, roomNo, notices[i].root, notices[i].body)
	}
	return err
}

// decision works out an outcome in the command's transaction.
type decision func(*store.Tx, *scene) (outcome, error)

// postTyped carries out what a person typed (rooms D.7). The item is kept in the log as it was typed; only the agents that a
// command is for get an event of it.
//
// What the command asks of the directory happens before the item is stored: when the answer is there, it was done, and
// when storing fails, doing it again changes nothing.
func (t *Timeline) postTyped(ctx context.Context, d Draft, name, args string) (Posted, error) {
	s, err := store.Get(ctx, t.store, func(tx store.Reader) (scene, error) { return t.enter(tx, d) })
	if err != nil {
		return Posted{}, err
	}
	if s.first != nil {
		return Posted{Item: s.first.item, Answers: s.first.answers, Repeated: true, Statuses: map[int64]room.Status{}}, nil
	}
	decide, err := t.plan(ctx, d, &s, name, args)
	if err != nil {
		return Posted{}, err
	}
	var out Posted
	told := map[int64]bool{}
	err = t.store.Update(ctx, "room_command", func(tx *store.Tx) error {
		out = Posted{}
		clear(told)
		s, err := t.enter(tx, d)
		if err != nil {
			return err
		}
		out.cast = s.cast
		if s.first != nil {
			out.Item, out.Answers, out.Repeated = s.first.item, s.first.answers, true
			return nil
		}
		o, err := decide(tx, &s)
		if err != nil {
			return err
		}
		for no := range o.told {
			told[no] = true
		}
		out.Item, err = t.append(tx, s.cast, &s.spot, s.item(d, room.ItemCommand), feed.Audience{Commands: o.told})
		if err != nil {
			return err
		}
		if err := audit.RecordAct(ctx, tx, out.Item.ID.String()); err != nil {
			return err
		}
		out.Answers, err = t.answer(tx, &s, rootOf(out.Item), o.replies)
		if err != nil {
			return err
		}
		if out.Orders, err = currentOrders(tx, s.orders); err != nil {
			return err
		}
		return t.postInThreads(tx, s.cast.Room.No, o.elsewhere)
	})
	if err != nil {
		return Posted{}, err
	}
	out.Statuses = t.statuses(out.cast, told)
	return out, nil
}

// plan prepares the outcome outside the transaction.
func (t *Timeline) plan(ctx context.Context, d Draft, s *scene, name, args string) (decision, error) {
	if command, everyAgent, ok := room.AgentCommand(name); ok {
		return t.planAgentCommand(s, d.Relay, command, everyAgent, args), nil
	}
	var text string
	var err error
	switch name {
	case room.CommandAgain:
		return t.planRepeat(args, d.Relay.Delay), nil
	case room.CommandGo:
		return t.planResume(args), nil
	case room.CommandApprove, room.CommandReject:
		return t.planAnswer(ctx, d, name == room.CommandApprove, args), nil
	case "help":
		text = helpText
	case "roles":
		text = t.rolesText(s.cast)
	case "list-agents":
		text = t.agentsText(s.cast)
	case "invite-agent":
		text, err = t.inviteAgent(ctx, d, s, args)
	case "set-alias":
		text, err = t.setAlias(ctx, d, s, args)
	default:
		return t.planUnknown(name, d), nil
	}
	return func(*store.Tx, *scene) (outcome, error) { return saying(text), nil }, err
}

// planUnknown also takes the text as a reply to the thread's scripts, since it may be a mistyped stop.
func (t *Timeline) planUnknown(name string, d Draft) decision {
	return func(tx *store.Tx, s *scene) (outcome, error) {
		o := saying(fmt.Sprintf("There is no command !%s. Type !help for those there are.", shorten(name)))
		verdicts := map[int64]verdict{}
		elsewhere, err := t.pauseScripts(tx, s, verdicts, d)
		o.replies = append(o.replies, s.verdictNotices(verdicts)...)
		o.elsewhere = elsewhere
		return o, err
	}
}

// planAgentCommand samples what the live connections say about a command for agents.
func (t *Timeline) planAgentCommand(s *scene, relay Relay, command string, everyAgent bool, args string) decision {
	held := t.presence.RoleHolders(s.cast.Room.No)
	target := s.cast.TargetIn(args)
	meant := func(m *room.Member) bool { return everyAgent || target.Is(m, held[m.Agent.No]) }
	ready := map[int64]bool{}
	for i := range s.cast.Members {
		m := &s.cast.Members[i]
		if a := &m.Agent; (meant(m) || target.Nobody()) && a.Profile.Commands.Of(command) == room.CapabilitySessionDependent {
			ready[a.No] = t.presence.Status(a.No, a.Profile.ConnectionModel, s.cast.Room.No) == room.StatusLive &&
				t.presence.ControlCapabilities(a.No, s.cast.Room.No)[command]
		}
	}
	return func(tx *store.Tx, s *scene) (o outcome, err error) {
		o.told, o.stop = map[int64]room.Command{}, stopBy(s.actor, s.stopTime(tx))
		o.expired = command != room.CommandInterrupt && t.expired(tx, relay.Delay) // a late stop is safer than none
		var covered map[int64][]queuedMention
		if command == room.CommandInterrupt {
			if covered, err = t.coveredMentions(tx, s); err != nil {
				return o, err
			}
		}
		var implied []int64
		if target.Nobody() {
			if implied, err = s.impliedAgents(tx, command); err != nil {
				return o, err
			}
			if !s.coversAllThreads() {
				implied = slices.AppendSeq(implied, maps.Keys(covered))
			}
		}
		isUnnamedStop := command == room.CommandInterrupt && !everyAgent && target.Nobody()
		if isUnnamedStop && (s.coversAllThreads() || len(implied) == 0 && !relay.Answered) {
			if err := t.stopUnnamed(tx, s, &o, args != "", relay.Answered); err != nil {
				return o, err
			}
			if err := t.withdrawOwn(tx, *s, &o); err != nil {
				return o, err
			}
		}
		for i := 0; i < len(s.cast.Members) && err == nil; i++ {
			m := &s.cast.Members[i]
			no := m.Agent.No
			if meant(m) || slices.Contains(implied, no) {
				c := room.Command{Name: command, Args: commandArgs(command, args, held[no])}
				err = t.direct(tx, s, &o, m, c, covered[no], ready[no])
			}
		}
		if s.orders = append(s.orders, o.stop.reached...); len(o.stop.reached) > 0 {
			// The platform replies, because an agent gets no event of its own message and its runner would not wake up.
			o.replies = slices.Insert(o.replies, 0, reply{body: o.stop.notice()})
		}
		if len(o.replies) == 0 && !relay.Answered {
			body := nobodyText(command, everyAgent, target)
			if isUnnamedStop && s.root.no != 0 {
				body = "Nothing is running or queued in this thread." // there a stop needs no name
			}
			o.replies = append(o.replies, reply{body: body, short: "were not named"})
		}
		for _, m := range s.cast.ListedIn(args) {
			if !meant(m) && !target.Nobody() {
				o.replies = append(o.replies, skippedReply(command, &m.Agent))
			}
		}
		return o, err
	}
}

func skippedReply(command string, a *room.Agent) reply {
	body := fmt.Sprintf("A command applies only to its first name. For %s, type `!%s @%s`.", a.Name, command, a.Name)
	return reply{body: body, short: "need a command of their own"}
}

// direct adds what a command does for one agent, and to the mentions that it covers. ready says that a live session of the agent obeys it.
func (t *Timeline) direct(tx *store.Tx, s *scene, o *outcome, m *room.Member, c room.Command, covered []queuedMention, ready bool) (err error) {
	a := &m.Agent
	var done, received bool
	takesOrders := a.Mode != room.ModeClient
	switch {
	case len(covered) > 0:
		done, received, err = t.withdraw(tx, s, o, a, covered)
	case takesOrders && c.Name == room.CommandReset && mayStop(s.cast, s.actor, a.No):
		done, err = true, t.resetConversation(tx, s, o, a)
	}
	if err == nil && c.Name == room.CommandInterrupt { // a Switch client's agent may still have orders from an MCP host
		var stopped bool
		stopped, err = t.stopAgent(tx, s, o.stop, a.No)
		done = done || stopped
	}
	if err != nil {
		return err
	}
	admitted := a.Policy.Admits(&s.cast.Room, s.actor, a)
	capability := a.Profile.Commands.Of(c.Name)
	obeys := admitted && (capability == room.CapabilityAlways || capability == room.CapabilitySessionDependent && ready)
	if received && !obeys {
		o.replies = append(o.replies, receivedReply(a))
	}
	var r reply
	switch {
	case obeys && o.expired && !done:
		r = reply{as: m, body: fmt.Sprintf("%s did not get !%s in time. Type it again to retry.", a.Name, c.Name), short: "did not get it in time"}
	case obeys && !o.expired:
		o.told[a.No] = c
		r = reply{as: m, body: fmt.Sprintf("%s: %s requested by %s.", a.Name, c.Name, s.actor.Name), short: "got the request to " + c.Name}
	case done && !received:
		return nil
	case takesOrders && c.Name == room.CommandInterrupt && mayStop(s.cast, s.actor, a.No):
		r = reply{as: m, body: a.Name + " has nothing running or queued here.", short: "have nothing running or queued here"}
	case !admitted:
		r = refusal(m, s.actor)
	case capability == room.CapabilitySessionDependent:
		r = reply{as: m, body: fmt.Sprintf("%s has no live session here that obeys !%s.", a.Name, c.Name),
			short: "have no live session here that obeys !" + c.Name}
	default:
		r = reply{as: m, body: fmt.Sprintf("%s does not support !%s.", a.Name, c.Name), short: "do not support !" + c.Name}
	}
	o.replies = append(o.replies, r)
	return nil
}

// commandArgs are the args of the event (rooms D.7).
func commandArgs(command, typed, role string) string {
	if command == room.CommandInterrupt {
		return typed
	}
	return role
}

func nobodyText(command string, everyAgent bool, target room.Target) string {
	switch {
	case everyAgent:
		return "There is no agent in this room."
	case target.Nobody() && command == room.CommandInterrupt:
		return "Say whom: !stop @agent, or !stop-all-agents."
	case target.Nobody():
		return fmt.Sprintf("Say whom: !%s @agent, or !%s-all-agents.", command, command)
	}
	return fmt.Sprintf("No agent in this room has the name, alias or role %s.", shorten(target.String()))
}

const helpText = `Commands:
!reset @agent, !compact @agent, !interrupt @agent: an agent by its name, alias or role
!stop @agent: the same as interrupt; in a thread it needs no name
!again: runs the order of this thread again
!go: goes on with a paused order, or confirms one
!approve code, !reject code: answer an agent's question
!reset-all-agents, !compact-all-agents, !interrupt-all-agents
!list-agents: the agents of this room and how they are
!roles: the roles of this room and who holds them
!set-alias @agent alias: another name to mention an agent by, in this room; without alias: takes it away
!invite-agent name: adds an agent to this room
!help: this`

func (t *Timeline) rolesText(cast *room.Cast) string {
	if len(cast.Roles) == 0 {
		return "This room has no roles."
	}
	held := t.presence.RoleHolders(cast.Room.No)
	var b strings.Builder
	b.WriteString("Roles of this room:")
	for _, role := range cast.Roles {
		var by []string
		for i := range cast.Members {
			if a := &cast.Members[i].Agent; strings.EqualFold(held[a.No], role) {
				by = append(by, a.Name)
			}
		}
		b.WriteString("\n" + role + ": ")
		if len(by) == 0 {
			b.WriteString("free")
		} else {
			b.WriteString("held by " + strings.Join(by, ", "))
		}
	}
	return b.String()
}

// maxListed bounds the agents that !list-agents tells of.
const maxListed = 100

func (t *Timeline) agentsText(cast *room.Cast) string {
	if len(cast.Members) == 0 {
		return "There is no agent in this room."
	}
	var b strings.Builder
	b.WriteString("Agents of this room:")
	for i := range cast.Members {
		if i == maxListed {
			fmt.Fprintf(&b, "\nand %d more", len(cast.Members)-i)
			break
		}
		m := &cast.Members[i]
		b.WriteString("\n" + m.Agent.Name)
		if m.Alias != "" {
			b.WriteString(", alias " + m.Alias)
		}
		b.WriteString(": " + string(t.presence.Status(m.Agent.No, m.Agent.Profile.ConnectionModel, cast.Room.No)))
	}
	return b.String()
}

const noDirectoryText = "This is not available here."

func (t *Timeline) inviteAgent(ctx context.Context, d Draft, s *scene, args string) (string, error) {
	name := strings.TrimPrefix(args, "@")
	switch {
	case name == "" || strings.ContainsAny(name, " \t\n"):
		return "Say whom: !invite-agent name.", nil
	case t.directory == nil:
		return noDirectoryText, nil
	}
	if err := t.directory.InviteAgent(ctx, s.actor, d.RoomID, name); err != nil {
		return said(err)
	}
	return fmt.Sprintf("%s is in this room.", name), nil
}

func (t *Timeline) setAlias(ctx context.Context, d Draft, s *scene, args string) (string, error) {
	fields := strings.Fields(args)
	if len(fields) == 0 || len(fields) > 2 || !strings.HasPrefix(fields[0], "@") {
		return "Say it like this: !set-alias @agent alias.", nil
	}
	if t.directory == nil {
		return noDirectoryText, nil
	}
	target, alias := room.ParseTarget(fields[0]), ""
	if len(fields) == 2 {
		alias = strings.TrimPrefix(fields[1], "@")
	}
	for i := range s.cast.Members {
		m := &s.cast.Members[i]
		if !target.Is(m, "") {
			continue
		}
		if _, err := t.directory.SetAlias(ctx, s.actor, d.RoomID, m.Agent.ID, alias); err != nil {
			return said(err)
		}
		if alias == "" {
			return fmt.Sprintf("%s has no alias here.", m.Agent.Name), nil
		}
		return fmt.Sprintf("%s is also called %s here.", m.Agent.Name, alias), nil
	}
	return nobodyText("", false, target), nil
}

// said turns a refusal that the person can understand into the answer; any other error stays one.
func said(err error) (string, error) {
	switch fault.CodeOf(err) {
	case fault.Invalid, fault.Conflict, fault.Forbidden, fault.NotFound:
		return "That was refused: " + fault.Message(err) + ".", nil
	}
	return "", err
}

// shorten keeps an echo of what was typed short.
func shorten(s string) string { return truncate.Excerpt(s, 80) }
