package notify

import (
	"cmp"

	"github.com/google/uuid"

	"signalbox/appliance/condition"
	"signalbox/store"
)

// About is the occurrence of a condition for one subject, in the words of its row. Those name nothing private.
func About(c *condition.Condition, id uuid.UUID) Occurrence {
	o := occurrenceOf(c)
	o.GroupKey = c.Name + " " + id.String()
	o.Title = c.TitleOf(id)
	o.Detail = "Next step: `" + c.RemedyFor(id) + "`"
	o.Links[c.Of+"_id"] = id.String()
	if o.Trigger != SystemTrouble {
		o.Name = id.String()
	}
	return o
}

// ServerTrouble is the occurrence of a condition of the server as a whole.
func ServerTrouble(c *condition.Condition, text string) Occurrence {
	o := occurrenceOf(c)
	o.Title = "Signalbox: " + c.Title
	o.Detail = text
	o.Links["trouble"] = o.Name
	return o
}

func occurrenceOf(c *condition.Condition) Occurrence {
	return Occurrence{Trigger: Trigger(c.Trigger), Name: c.Pattern(), GroupKey: c.Name, Scope: c.Resource, AdminOnly: c.AdminOnly,
		CatchAllsOnly: c.CatchAllsOnly, Links: map[string]string{"condition": c.Name}}
}

// Began collects an occurrence that begins with the transaction.
func (s *Service) Began(tx *store.Tx, o Occurrence) error {
	o.At = tx.Now()
	return s.Collect(tx, o)
}

// isCase reports whether an occurrence is the beginning of a case, of which needs_attention rules learn from the ledger.
func (o *Occurrence) isCase() bool {
	return !o.IsEvent && condition.Named(cmp.Or(o.Links["condition"], string(o.Trigger))) != nil
}
