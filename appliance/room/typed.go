package room

import (
	"golang.org/x/text/width"

	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ParseTyped reads what a person typed: a text that starts with ! and a letter is a command and not a message (rooms D.7). The
// name comes in lower case and without the !, and may be unknown; args is the rest, trimmed.
//
// A command for an order that is missed would be taken for a message. So it may also end in punctuation, follow the mention of whom it
// means, or have the space that a phone adds after the !.
func ParseTyped(text string) (name, args string, ok bool) {
	if after, isFullWidth := strings.CutPrefix(text, "！"); isFullWidth {
		if name, args, _ = ParseTyped("!" + width.Fold.String(after)); isOrderControl(name) || isAnswer(name) {
			return name, args, true
		}
	}
	word, rest := cutWord(text)
	if bare := strings.ToLower(strings.TrimRight(rest, punctuation)); word == "!" && isOrderControl(bare) {
		return bare, "", true
	}
	if next, code := cutWord(strings.ToLower(rest)); word == "!" && isAnswer(next) {
		return next, code, true
	}
	target := strings.TrimRight(word, punctuation)
	if len(target) < 2 || target[0] != '@' {
		return parseCommand(word, rest)
	}
	name, args, _ = parseCommand(cutWord(rest))
	if isAnswer(name) {
		return name, args, true
	}
	if !isOrderControl(name) {
		return "", "", false
	}
	return name, strings.TrimSpace(target + " " + args), true
}

func isAnswer(name string) bool { return name == CommandApprove || name == CommandReject }

func isOrderControl(name string) bool {
	command, everyAgent, _ := AgentCommand(name)
	return command == CommandInterrupt && !everyAgent || name == CommandAgain || name == CommandGo
}

const punctuation = ".,:;!?…"

func cutWord(text string) (word, rest string) {
	text = strings.TrimSpace(text)
	end := strings.IndexFunc(text, unicode.IsSpace)
	if end < 0 {
		return text, ""
	}
	return text[:end], strings.TrimSpace(text[end:])
}

func parseCommand(word, rest string) (name, args string, ok bool) {
	name, ok = strings.CutPrefix(word, "!")
	if first, _ := utf8.DecodeRuneInString(name); !ok || !unicode.IsLetter(first) {
		return "", "", false
	}
	name = strings.ToLower(name)
	bare := strings.TrimRight(name, punctuation)
	if command, _, _ := AgentCommand(bare); command == CommandInterrupt || isOrderControl(bare) {
		name = bare
	}
	return name, rest, true
}

// TypedCommand is a command that a person can type, for completion.
type TypedCommand struct{ Name, Arguments, Help string }

// TypedCommands are those that !help names.
var TypedCommands = []TypedCommand{
	{CommandReset, "@agent", "Start a new conversation"},
	{CommandCompact, "@agent", "Have it shorten its context"},
	{CommandInterrupt, "@agent", "Stop what it is doing"},
	{"stop", "@agent", "The same as !interrupt"},
	{CommandAgain, "@agent", "Run this thread's order again"},
	{CommandGo, "", "Go on with a paused order, or confirm one"},
	{CommandApprove, "code", "Say yes to an agent's question"},
	{CommandReject, "code", "Say no to it"},
	{CommandReset + allAgents, "", "Reset every agent here"},
	{CommandCompact + allAgents, "", "Compact every agent here"},
	{CommandInterrupt + allAgents, "", "Interrupt every agent here"},
	{"list-agents", "", "The agents here, and how they are"},
	{"roles", "", "The roles, and who holds them"},
	{"set-alias", "@agent alias", "Another name for it in this room"},
	{"invite-agent", "name", "Add an agent to this room"},
	{"help", "", "List the commands"},
}

// The commands that answer a question.
const (
	CommandApprove = "approve"
	CommandReject  = "reject"
)

// The commands that reach agents (rooms D.7).
const (
	CommandReset     = "reset"
	CommandCompact   = "compact"
	CommandInterrupt = "interrupt"
)

// The commands that start orders.
const (
	CommandAgain = "again"
	CommandGo    = "go"
)

const allAgents = "-all-agents"

// AgentCommand tells which command for agents a typed name stands for, and whether it is for every agent in the room.
func AgentCommand(name string) (command string, everyAgent, ok bool) {
	command, everyAgent = strings.CutSuffix(name, allAgents)
	switch command {
	case CommandReset, CommandCompact, CommandInterrupt:
		return command, everyAgent, true
	case "stop", "cancel", "abort": // the word on the console's button, and those that users guess
		return CommandInterrupt, everyAgent, true
	}
	return "", false, false
}

// Of is what the agent declared about the command.
func (c CommandCapabilities) Of(command string) Capability {
	var declared Capability
	switch command {
	case CommandReset:
		declared = c.Reset
	case CommandCompact:
		declared = c.Compact
	case CommandInterrupt:
		declared = c.Interrupt
	}
	if declared == "" {
		return CapabilityUnsupported
	}
	return declared
}

// Target is whom a typed command names: the first @token of its arguments. The zero value is nobody.
type Target struct{ raw, bare string }

// ParseTarget finds the target in the arguments of a typed command.
func ParseTarget(args string) Target {
	return Target{raw: firstToken(args), bare: firstToken(emphasis.Replace(args))}
}

// TargetIn is ParseTarget that also takes the name or alias of a member without the @, as the first word. Any other word is
// no target, so that "!stop now" stays a plain stop.
func (c *Cast) TargetIn(args string) Target {
	word, _ := cutWord(args)
	if m, target := c.memberCalled(word); m != nil {
		return target
	}
	return ParseTarget(args)
}

// ListedIn returns the members whose names or aliases the arguments begin with, as in "a, b and @c".
func (c *Cast) ListedIn(args string) (listed []*Member) {
	for word := range strings.FieldsSeq(args) {
		m, _ := c.memberCalled(word)
		if m == nil && !strings.EqualFold(word, "and") {
			break
		}
		if m != nil && !slices.Contains(listed, m) {
			listed = append(listed, m)
		}
	}
	return listed
}

// memberCalled returns nil unless the word is a member's name or alias. A name can end in a full stop, so the word is tried as it
// is before it is tried without formatting and punctuation.
func (c *Cast) memberCalled(word string) (*Member, Target) {
	for _, spelling := range []string{word, strings.Trim(word, "*~`"+punctuation)} {
		target := ParseTarget("@" + spelling)
		for i := range c.Members {
			if target.Is(&c.Members[i], "") {
				return &c.Members[i], target
			}
		}
	}
	return nil, Target{}
}

func firstToken(args string) string {
	for rest := range ats(args) {
		if end := strings.IndexFunc(rest, unicode.IsSpace); end >= 0 {
			rest = rest[:end]
		}
		if rest != "" && rest[0] != '@' {
			return rest
		}
	}
	return ""
}

// Nobody reports whether no token names anybody.
func (t Target) Nobody() bool { return t.bare == "" && t.raw == "" }

// String is the token as it was typed, without the @.
func (t Target) String() string { return t.raw }

// Is reports whether the target is the member, by its name, its alias, or the role it live-holds in the room.
func (t Target) Is(member *Member, role string) bool {
	return startsWithName(t.bare, member.Agent.Name) || startsWithName(t.raw, member.Alias) ||
		startsWithName(t.bare, role) && !strings.EqualFold(role, EveryoneName)
}
