package notify

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/printable"
)

// maxSubject is the longest subject, in characters.
const maxSubject = 250

// body is the JSON that webhooks carry and that other channels are told in words. Its members stay the same over all
// attempts.
type body struct {
	SchemaVersion int               `json:"schema_version"`
	ID            string            `json:"id"`
	Type          string            `json:"type"` // the trigger
	Timestamp     time.Time         `json:"timestamp"`
	Project       bodyRef           `json:"project,omitzero"`
	Rule          *bodyRef          `json:"rule"` // null: a test, or a custom message
	Subject       string            `json:"subject"`
	Text          string            `json:"text"`
	Collected     int64             `json:"collected"`
	IsFollowUp    bool              `json:"is_follow_up"`
	FirstAt       time.Time         `json:"first_at"`
	LastAt        time.Time         `json:"last_at"`
	Name          string            `json:"name"`
	Detail        string            `json:"detail"`
	Data          map[string]string `json:"data"`
	URL           *string           `json:"url"` // of its page; null without server.public_url
}

type bodyRef struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// newest decodes the group's sample. One from before 0.4.0 has the trigger and project of its rule.
func (g *Group) newest() (newest sample, err error) {
	if err := json.Unmarshal(g.Sample, &newest); err != nil {
		return newest, fault.Wrap(fault.Internal, err, "sample of a notification group")
	}
	if newest.Trigger == "" {
		newest.Trigger, newest.Audience = g.Trigger, audience{ProjectNo: g.ProjectNo}
	}
	return newest, nil
}

// named adds the label to the title.
func (s sample) named() sample {
	s.Title = s.Label + ": " + s.Title
	return s
}

func (s *Service) bodyOf(g *Group, newest sample, id uuid.UUID, now time.Time) *body {
	title, intro := newest.Title, newest.Title
	switch {
	case g.Key == "":
		title = fmt.Sprintf("%s in other groups of rule %s", human.Count(g.Collected, "occurrence"), g.RuleName)
		intro = fmt.Sprintf("Rule %s: and %s in other groups, too many to report separately. The newest: %s", g.RuleName,
			human.Count(g.Collected, "occurrence"), newest.Title)
	case newest.Trigger == proposalPending: // refresh has counted those that still wait
		if g.Collected > 1 {
			title = fmt.Sprintf("%d proposals wait for approval", g.Collected)
			intro = title
		}
	case g.IsTold:
		title = fmt.Sprintf("%d more of: %s", g.Collected, newest.Title)
		intro = fmt.Sprintf("%d more since the last message. The newest: %s", g.Collected, newest.Title)
	case g.Collected > 1 && newest.Trigger == TaskLost: // grouped by worker, so these are different tasks
		title = newest.Title + ", and " + human.Count(g.Collected-1, "other task")
		intro = title
	case g.Collected > 1:
		title = fmt.Sprintf("%s (%d times)", newest.Title, g.Collected)
		intro = title
	}
	if newest.unretried != "" {
		intro += "\n" + newest.unretried
	}
	subject := cut(oneLine("["+g.ProjectSlug+"] "+title), maxSubject)
	b := body{SchemaVersion: 1, ID: id.String(), Type: string(newest.Trigger), Timestamp: now.UTC(),
		Project: bodyRef{g.ProjectID.String(), g.ProjectSlug}, Rule: &bodyRef{g.RuleID.String(), g.RuleName}, Subject: subject,
		Collected: g.Collected, IsFollowUp: g.IsTold, FirstAt: g.FirstAt.UTC(), LastAt: g.LastAt.UTC(), Name: newest.Name,
		Detail: newest.Detail, Data: newest.Links, URL: s.link(Page(newest.Trigger, g.ProjectSlug, newest.Links))}
	b.Text = words(intro, &b)
	if g.Trigger == NeedsAttention {
		b.Text = eventText(intro, &b)
	}
	return &b
}

// eventText words an event as a needs_attention rule words its incidents, which leave ids to the message's data.
func eventText(intro string, b *body) string {
	paragraphs := []string{intro}
	if !strings.Contains(intro, b.Detail) {
		paragraphs = append(paragraphs, b.Detail)
	}
	if id := b.Data["command_id"]; id != "" {
		paragraphs = append(paragraphs, nextStep("signalbox commands explain "+id+" --project "+b.Project.Name))
	}
	return b.textOf(paragraphs)
}

// textOf joins paragraphs. The link stands alone on the last line, where channels that cut a long text keep it.
func (b *body) textOf(paragraphs []string) string {
	if b.URL != nil {
		paragraphs = append(paragraphs, *b.URL)
	}
	return strings.Join(slices.DeleteFunc(paragraphs, func(p string) bool { return p == "" }), "\n\n") + "\n"
}

func encodeBody(subject string, b *body) (string, []byte, error) {
	if b.Data == nil {
		b.Data = map[string]string{}
	}
	// People read these, and any task or peer may have written parts of them.
	subject, b.Subject, b.Text = printable.Text(subject), printable.Text(b.Subject), printable.Text(b.Text)
	text, err := json.Marshal(b)
	if err != nil {
		return "", nil, fault.Wrap(fault.Internal, err, "encode a notification")
	}
	return subject, text, nil
}

// words is the body as plain text.
func words(intro string, b *body) string {
	var out strings.Builder
	out.WriteString(intro + "\n")
	if b.Detail != "" && !strings.Contains(intro, b.Detail) {
		out.WriteString("\n" + b.Detail + "\n")
	}
	out.WriteString("\n")
	if b.Project.Name != "" {
		out.WriteString("project: " + b.Project.Name + "\n")
	}
	if b.Rule != nil {
		out.WriteString("rule: " + b.Rule.Name + "\n")
	}
	keys := make([]string, 0, len(b.Data))
	for k := range b.Data {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	for _, k := range keys {
		out.WriteString(k + ": " + b.Data[k] + "\n")
	}
	if b.Collected > 1 {
		fmt.Fprintf(&out, "from: %s\nto: %s\n", b.FirstAt.Format(time.RFC3339), b.LastAt.Format(time.RFC3339))
	} else {
		out.WriteString("at: " + b.LastAt.Format(time.RFC3339) + "\n")
	}
	if b.URL != nil { // alone on the last line, where channels that cut a long text keep it
		out.WriteString(*b.URL + "\n")
	}
	return out.String()
}

// message is a row of the outbox as it is sent.
func message(id uuid.UUID, at time.Time, subject string, text []byte) Message {
	var b struct {
		Text string  `json:"text"`
		URL  string  `json:"url"`
		Rule bodyRef `json:"rule"`
		Type Trigger `json:"type"`
		Data struct {
			Incident string `json:"incident_id"`
		} `json:"data"`
	}
	_ = json.Unmarshal(text, &b) // we wrote it; without it the subject says enough
	return Message{ID: id, CreatedAt: at, Subject: subject, Text: b.Text, URL: b.URL, Body: text, ruleID: b.Rule.ID,
		Incident: b.Data.Incident, IsEnd: b.Type == Resolved || b.Type == Closed}
}
