package notify

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/redact"
)

// RoomKind declares the kind that posts in a room of this server. The composition root adds Target, Send, Revise and Guard.
func RoomKind() ChannelKind {
	return ChannelKind{
		Name: "room",
		Fields: []Field{
			{Name: "room", Required: true, Help: "name or id of a room that you are in; from then on, only its managers add members"},
			{Name: "mention", Help: "name or id of an agent in the room, which messages address; under a needs_attention rule only those about failed tasks"},
		},
		Check: func(s Settings) (Checked, error) {
			if strings.TrimSpace(s.Text("room")) == "" {
				return Checked{}, fault.Field("settings.room", "must be the name or id of a room")
			}
			return Checked{}, nil
		},
	}
}

// hasCard reports whether the subject is a proposal, and the channel leads to the room that has its card.
func (o *outlet) hasCard(x *Subject) bool {
	kind := RoomKind()
	if x.Condition != condition.ProposalPending.Name || o.channel.Kind != kind.Name {
		return false
	}
	settings, ok := kind.open(o.box, o.channel)
	return ok && settings.Text("room") == x.ID.String()
}

func (s *Service) isCatchAll(ruleID string) bool {
	return slices.ContainsFunc(s.index.current()[indexKey{0, NeedsAttention}], func(r IndexRow) bool { return r.RuleID.String() == ruleID })
}

// Post is a message for a destination that has threads, with the server's words kept apart from anybody else's.
type Post struct {
	Trigger  Trigger
	Project  uuid.UUID
	Topic    string // the same for all messages about one thing; "": it stands alone
	Joins    string // the topic under which another rule may have reported the same cause; may be ""
	Headline string // Markdown; names and errors are in code spans
	Quote    string
	Page     string // path below the console

	FailingBridge uuid.UUID // the bridge whose failure it reports; uuid.Nil: none

	Mentions  bool // the channel's agent, if it has one
	InChannel bool // everybody must see it, also if its topic has a thread
	IsEnd     bool // of its topic, or of a part of it
}

var headlines = map[Trigger]string{
	TaskFailed: "Task failed", TaskLost: "Task lost",
	AgentOffline: "Agent offline", WorkerOffline: "Worker offline", QueueUnserved: "Queue has no worker",
	FireBuffered: "Scheduled run waiting", FireExpired: "Scheduled run expired", CommandTimeout: "Command timed out",
	CircuitBreaker: "Schedule disabled", ScheduleOverdue: "Schedule overdue", SystemTrouble: "System problem",
	JobFailed: "Archive job failed", JobHeld: "Archive job needs a decision", DaemonOffline: "Archive daemon offline",
	RouteBroken: "Archive route problem", AutomationStopped: "Automation rule stopped", BrokerUnreachable: "Broker unreachable",
	"command_waiting": "Command waiting", "channel_failing": "Notifications not delivered", "automation_review": "Automation rule needs review",
	"room_agent_deaf": "Room agent not listening", "room_agent_loop": "Room agents in a loop", proposalPending: "Proposal awaits approval",
	"worker_events_off": "Worker sends no task events", "cancel_missed": "Cancelled task ran", "broker_refusing": "Broker refuses tasks",
	"queue_stalled": "Queue stalled or behind", "failure_surge": "Task fails far more than it did", "task_repeating": "Task ran more than once",
	NeedsAttention: "Something needs attention",
	QueueDeep:      "Queue has a backlog", Automation: "Automation rule fired", Test: "Test message", Resolved: "Resolved",
	Closed: "Closed",
}

// Post takes the message apart.
func (m Message) Post() (Post, error) {
	var b body
	if err := json.Unmarshal(m.Body, &b); err != nil {
		return Post{}, fault.Wrap(fault.Internal, err, "decode a notification")
	}
	t := Trigger(b.Type)
	project, err := uuid.Parse(b.Project.ID)
	p := Post{Trigger: t, Project: project, Topic: b.topic(), Headline: b.headline(), Quote: strings.TrimSuffix(m.Text, m.URL+"\n"),
		Page: cmp.Or(Page(t, b.Project.Name, b.Data), deliveryPage(b.Project.Name, m.ID)), Mentions: !m.fromCatchAll}
	if phase := Phase(b.Data["phase"]); phase != "" {
		p.setIncident(&b, phase)
	} else if m.fromCatchAll && (t == SystemTrouble || t == Resolved) { // an event, such as an unclean stop
		p.Headline = inert(strings.TrimPrefix(b.Subject, "["+b.Project.Name+"] "))
	}
	if t != Resolved && t != Closed {
		p.FailingBridge, _ = uuid.Parse(b.Data["bridge_id"]) // most messages have none
	}
	p.Headline = inProject(p.Headline, b.Project)
	return p, err
}

// WithoutDetails leaves only what kind of message it is, and puts the reason in place of the rest.
func (p Post) WithoutDetails(why string) Post {
	p.Headline, p.Quote, p.Page = cmp.Or(headlines[p.Trigger], "Notification"), "The details are left out, because "+why+".", "/"
	return p
}

// setIncident is for a message of the ledger, whose first line says what has happened.
func (p *Post) setIncident(b *body, phase Phase) {
	title, rest, _ := strings.Cut(p.Quote, "\n")
	p.Headline, p.Quote, p.InChannel = inert(title), strings.TrimSpace(rest), true
	p.IsEnd = p.Trigger == Resolved || p.Trigger == Closed
	// A message that joins a thread is quiet, and one that takes back an all-clear must not be.
	if id := b.Data["failure_id"]; id != "" && phase == Opened && b.Data[isBackKey] == "" {
		p.Joins = topicOf("failure_id", id)
	}
	isFailure := p.Trigger == TaskFailed || b.Data["failure_id"] != ""
	p.Mentions = (phase == Opened || phase == Worse) && isFailure && b.Data[besideRuleKey] == "" || b.Data[failuresKey] != ""
	if b.Data[incidentKey] == "" { // a summary or a reminder
		p.Topic, p.Page = "", "/"
	}
}

func inProject(headline string, project bodyRef) string { return headline + " (" + project.Name + ")" }

// plainWord matches a word or a number in which no chat finds a link, a mention or markup.
var plainWord = regexp.MustCompile(`^\(?(\pL[\pL\pN]*(['-][\pL\pN]+)*|\d+(\.\d+)?\pL*%?|%)$`)

// inert makes Markdown of a title that holds anybody's names. Only the words that need it become code, so that it reads well as a push.
func inert(title string) string {
	words := joinCalls(printableWords(title))
	for i, word := range words {
		core := strings.TrimRight(word, ",;:.)…")
		for unclosed(strings.TrimPrefix(core, "(")) > 0 && strings.Contains(word[len(core):], ")") {
			core = word[:len(core)+1]
		}
		if core != "" && !plainWord.MatchString(core) {
			words[i] = "`" + core + "`" + word[len(core):]
		}
	}
	line := strings.Join(words, " ")
	var redactor redact.Redactor
	if redactor.Text(line+" next") != line+" next" { // see quoteWords
		return quoteWords("", printableWords(title))
	}
	return line
}

// joinCalls makes one word of those that form a call, such as an exception with its message. One that was cut off takes the rest.
func joinCalls(words []string) (joined []string) {
	for _, word := range words {
		last := len(joined) - 1
		if last >= 0 && unclosed(strings.TrimPrefix(joined[last], "(")) > 0 {
			joined[last] += " " + word
		} else {
			joined = append(joined, word)
		}
	}
	return joined
}

func unclosed(text string) int { return strings.Count(text, "(") - strings.Count(text, ")") }

// headline tells one thread from the next.
func (b *body) headline() string {
	t := Trigger(b.Type)
	title := cmp.Or(headlines[t], "Notification")
	if t == TaskLost && b.Data["state"] == task.Unknown {
		return "Tasks may not have run"
	}
	switch t {
	case TaskFailed:
		return title + codeSpan(": ", b.Name) + codeSpan(" with ", task.Headline(b.Detail)) + retryNote(b.Data)
	case Automation:
		return title + codeSpan(": ", cmp.Or(b.Data["task_name"], b.Name))
	case TaskLost, AgentOffline, WorkerOffline, QueueUnserved, QueueDeep, FireBuffered, FireExpired, CircuitBreaker, ScheduleOverdue,
		CommandTimeout, AutomationStopped:
		return title + codeSpan(": ", b.Name)
	}
	return title
}

// maxSpan keeps a name and an error within a thread's excerpt, in characters.
const maxSpan = 70

// codeSpan quotes anybody's text on one line after a prefix. It returns "" for a blank text.
func codeSpan(prefix, text string) string {
	return quoteWords(prefix, printableWords(cut(text, maxSpan)))
}

func printableWords(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '`' || r == ' ' || !unicode.IsPrint(r) })
}

func quoteWords(prefix string, words []string) string {
	// Messages are masked again when read. After a word such as "Authorization:", that would swallow the end of the span.
	var redactor redact.Redactor
	for n := len(words); n > 0; n-- {
		span := prefix + "`" + strings.Join(words[:n], " ") + "`"
		if strings.HasSuffix(redactor.Text(span+" next"), "` next") {
			return span
		}
	}
	return ""
}

const incidentKey = "incident_id"

func topicOf(key, id string) string { return key + " " + id }

// topic goes by ids where there are any, so that a job which is held and then fails stays in one thread.
func (b *body) topic() string {
	if t := Trigger(b.Type); t == Test || t == Custom {
		return ""
	}
	for _, key := range []string{incidentKey, "failure_id", "job_id", "batch_id", "policy_id", "route_id", "daemon_id", "schedule_id", "worker_id",
		"queue_id", "automation_rule_id"} {
		if id := b.Data[key]; id != "" {
			return topicOf(key, id)
		}
	}
	if Trigger(b.Type) == Resolved { // in the thread of its alert
		return b.Project.ID + " " + string(SystemTrouble) + " " + b.Name
	}
	return b.Project.ID + " " + b.Type + " " + b.Name
}
