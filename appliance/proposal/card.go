package proposal

import (
	"fmt"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/notify"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// Result is the outcome so far, and who decided too late.
func (p *Proposal) Result() string {
	text := strings.TrimSpace(p.LeftOut + " " + p.Outcome)
	if p.State == Running {
		text += " Waiting for the result."
	}
	return strings.TrimSpace(text + " " + strings.Join(p.Late, " "))
}

// stateInWords does not call a retry of several tasks failed, since most of them may have succeeded. The result has the counts.
func (p *Proposal) stateInWords() string {
	if p.State == Failed && p.retries() && len(p.IDs) > 1 {
		return "incomplete"
	}
	return string(p.State)
}

// card is all that readers outside the console see. The result is quoted, since it can hold users' names and task ids.
func (s *Service) card(p *Proposal) timeline.Notification {
	headline := fmt.Sprintf("%s proposes to %s. State: %s.", p.AgentName, p.Title, p.stateInWords())
	result := p.Result()
	switch {
	case p.State == Pending:
		headline += fmt.Sprintf("\n\n%s\n\nAn operator can approve or decline this in the console until %s.", p.Effect,
			p.ExpiresAt.UTC().Format("2006-01-02 15:04 MST"))
	case p.State == Declined:
		result = "Declined by " + p.DeciderName + ". " + result
	case p.decidedBy != "":
		result = "Approved by " + p.DeciderName + ". " + result
	}
	return timeline.Notification{RoomID: p.RoomID, Headline: headline, Quote: strings.TrimSpace(result + "\n\n" + p.Subject),
		Link: s.RoomsURL + p.RoomID.String()}
}

// taskDetails returns lines with the tasks' arguments and the first error, masked as the agent's tools mask them.
func (s *Service) taskDetails(tx store.Reader, p *Proposal) (string, error) {
	if p.Action == Resolve || p.Action == Resume {
		return "", nil
	}
	t, err := task.Select(tx, p.Project.No, p.Engine, p.IDs[0])
	if err != nil {
		return "", err
	}
	if len(p.IDs) == 1 {
		return s.arguments(&t) + s.detail("error", t.Error), nil
	}
	list, err := s.listTasks(tx, p, nil)
	return "\n" + list + s.detail("first error", t.Error), err
}

func (s *Service) arguments(t *task.Task) string {
	return s.detail("args", s.maskedJSON(t.Args)) + s.detail("kwargs", s.maskedJSON(t.Kwargs))
}

// detail masks before it cuts, because half a secret may not be recognized.
func (s *Service) detail(label, text string) string {
	switch text {
	case "", "null", "[]", "{}":
		return ""
	}
	return "\n" + label + ": " + line(s.Redactor.Text(text))
}

func (s *Service) maskedJSON(text []byte) string {
	doc, err := rawjson.Parse(text)
	if err != nil {
		return "" // no event carried it
	}
	defer doc.Release()
	return strings.Clone(s.Redactor.JSON(doc.Root()))
}

func (p *Proposal) notification(reason notify.Trigger, summary string) notify.RoomMessage {
	return notify.RoomMessage{Reason: reason, ID: p.ID, RoomID: p.RoomID, ThreadID: p.threadID,
		Anchor: timeline.Anchor(p.threadID, p.position), Room: p.roomName, Sender: p.AgentName, Summary: summary, Series: p.seriesID()}
}

// notifyApprovers notifies the room's members who can decide a new proposal.
func (s *Service) notifyApprovers(tx *store.Tx, p *Proposal) error {
	users, err := notify.Subscribers(tx, p.RoomID)
	if err != nil {
		return err
	}
	resource, project := "commands", &p.Project.ID
	if p.Action == Resume {
		resource, project = "archive", nil
	}
	for _, u := range users {
		who, err := access.PersonPrincipal(tx, u.PersonID)
		if fault.Is(err, fault.Unauthenticated) || fault.Is(err, fault.Forbidden) {
			continue
		}
		if err == nil && access.Authorize(who, resource, true, access.Operator, project) == nil {
			err = s.Notify.NotifyUser(tx, u.PersonID, p.notification(notify.Proposed, p.Title))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) notifyOutcome(tx *store.Tx, p *Proposal) error {
	approver, err := uuid.Parse(p.decidedBy)
	if err != nil {
		return nil // a local session has no channel
	}
	return s.Notify.NotifyUser(tx, approver, p.notification(notify.ProposalOutcome, p.Outcome))
}
