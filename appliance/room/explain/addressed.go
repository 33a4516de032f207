package explain

import (
	"fmt"

	"signalbox/appliance/room"
)

// Rule names what made a message addressed, or not.
type Rule string

// The rules (rooms D.8).
const (
	RuleNotice  Rule = "notice"  // the server said it: addresses nobody
	RuleDirect  Rule = "direct"  // the room is direct
	RuleName    Rule = "name"    // it mentions the agent
	RuleAlias   Rule = "alias"   // it mentions the agent's alias in the room
	RuleRole    Rule = "role"    // it mentions the role that the agent holds
	RulePolicy  Rule = "policy"  // it means the agent, whose policy does not let the sender address it
	RuleNone    Rule = "none"    // it does not mean the agent
	RuleEarlier Rule = "earlier" // decided by names, roles or a policy that have changed since

	RuleChannel   Rule = "channel"    // a notification: addresses the agent that its channel names, and no other
	RuleTurnLimit Rule = "turn_limit" // an agent posted it after the room's last allowed turn
)

// Addressed is whether the message was for the agent's notice, and the rule that said so. The value was decided when
// the message was queued; the rule is what today's names, roles and policy make of it.
type Addressed struct {
	Value bool
	Rule  Rule
	Text  string
}

// means finds the rule by which the message means the agent, RuleNone when it does not.
func (e *explanation) means() Rule {
	m := room.ReadMentions(e.Item.Body)
	switch {
	case e.Item.IsNotice() && e.Item.RequestID != "" && !e.Item.Automatic:
		return RuleChannel
	case e.Item.IsNotice():
		return RuleNotice
	case e.Room.Channel == room.ChannelDirect:
		return RuleDirect
	case m.Name(e.Agent.Name), e.Agent.Mode != room.ModeClient && m.Name(e.Agent.Name+"."):
		return RuleName
	case e.Member != nil && m.Alias(e.Member.Alias):
		return RuleAlias
	case m.Name(e.Role):
		return RuleRole
	}
	return RuleNone
}

// whyAddressed explains a message that has addressed the agent.
func (e *explanation) whyAddressed() Addressed {
	name := e.Agent.Name
	switch rule := e.means(); rule {
	case RuleChannel:
		return Addressed{true, rule, fmt.Sprintf("It was addressed: its notification channel mentions %s.", name)}
	case RuleNotice:
		return Addressed{true, rule, fmt.Sprintf("It was addressed: it reports an edit or a repetition for %s.", name)}
	case RuleDirect:
		return Addressed{true, rule, "It was addressed: the room is direct, so every line is for the agent."}
	case RuleName:
		return Addressed{true, rule, fmt.Sprintf("It was addressed: it mentions @%s.", name)}
	case RuleAlias:
		return Addressed{true, rule, fmt.Sprintf("It was addressed: it mentions @%s, which is %s in this room.", e.Member.Alias, name)}
	case RuleRole:
		return Addressed{true, rule, fmt.Sprintf("It was addressed: it mentions @%s, the role that %s holds.", e.Role, name)}
	}
	if e.Order != nil && e.Item.ThreadNo != 0 && e.Item.SenderKind == room.KindPerson {
		return Addressed{true, RuleEarlier, "It was addressed: it is a reply in one of the agent's threads."}
	}
	return Addressed{true, RuleEarlier, "It was addressed, by a name, alias or role that has changed since."}
}

// addressed explains the flag of the event.
func (e *explanation) addressed() Addressed {
	if e.Queued.Flag {
		return e.whyAddressed()
	}
	rule, name := e.means(), e.Agent.Name
	admitted := e.Agent.Policy.Admits(&e.Room, e.Sender, &e.Agent)
	switch {
	case rule == RuleNotice:
		return Addressed{false, rule, "It was not addressed: server notices address nobody."}
	case rule == RuleChannel:
		return Addressed{false, rule, "It was not addressed: a notification addresses only the agent that its channel mentions, " +
			"and only if that agent's policy allows the channel's owner."}
	case e.Item.OverTurnLimit:
		return Addressed{false, RuleTurnLimit, "It was not addressed: the room had reached its turn limit, " +
			"so agents could not address each other until a person posted."}
	case rule == RuleNone && e.Agent.Mode != room.ModeClient:
		return Addressed{false, rule, fmt.Sprintf("It was not addressed: it does not mention @%s or the agent's alias or role. Without that, "+
			"only a user's reply in a conversation's thread is an order, if its policy allows them and it mentions no other agent.", name)}
	case rule == RuleNone:
		return Addressed{false, rule, fmt.Sprintf("It was not addressed: it does not mention @%s or the agent's alias or role. "+
			"A reply in a thread needs a mention too, and @%[1]s. with a full stop is a different name.", name)}
	case e.Sender.IsBridgeGuest():
		return Addressed{false, RulePolicy, fmt.Sprintf("It was not addressed: its sender is a guest of a bridge. They must link their account "+
			"and be in the room, or the owner of %s must allow that bridge's guests, also in its policy.", name)}
	case !admitted && e.Agent.Policy.OwnerOnly():
		return Addressed{false, RulePolicy, fmt.Sprintf("It was not addressed, although it is meant for %s: the agent is owner-only, and %s is not its owner. "+
			"`signalbox roomagents policy %s --open` lets everybody address it.", name, e.Item.SenderName, name)}
	case !admitted:
		return Addressed{false, RulePolicy, fmt.Sprintf("It was not addressed, although it is meant for %s: its policy does not allow %s. "+
			"`signalbox roomagents policy %s` shows the policy.", name, e.Item.SenderName, name)}
	case e.Member != nil && rule != RuleDirect && !room.ReadMentions(room.OwnWords(e.Item.Body)).Calls(e.Member, e.Role):
		return Addressed{false, RuleNone, "It was not addressed: a mention inside code, a quote, strike-through or an address starts no run."}
	case e.Member != nil && room.StrikesOut(e.Item.Body, e.Member, e.Role):
		return Addressed{false, RuleNone, "It was not addressed: its text is struck out."}
	case e.Agent.Mode != room.ModeClient:
		return Addressed{false, RuleNone, "It was not addressed. A notice in its thread gives the reason, unless a bridge fetched it as history."}
	case e.Room.Bridged() && e.Item.SenderKind == room.KindPerson && e.Item.EditedAt.IsZero():
		return Addressed{false, RuleEarlier, "It was not addressed. If a bridge delivered it too late, or a stop withdrew it, a notice " +
			"in the room says so. Otherwise a name, a role or the agent's policy has changed since."}
	case !e.Item.EditedAt.IsZero():
		return Addressed{false, RuleEarlier, "It was not addressed when it was posted. If an edit has reached the agent, " +
			"a notice in its thread says so."}
	}
	return Addressed{false, RuleEarlier, fmt.Sprintf("It was not addressed. Today it would be: a name, a role or the policy of %s has changed since, "+
		"unless a notice in its thread says that a stop withdrew it.", name)}
}
