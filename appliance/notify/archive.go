package notify

import (
	"github.com/google/uuid"

	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// Concern is something that needs a person. Rules tell of it when it begins, and the status lists it while it lasts.
// Projects have no right to the archive, so its words name neither content nor machines.
type Concern struct {
	Trigger Trigger
	Name    string // what patterns of rules are held against
	Of      string // what ID names: job, daemon or route; "" is the appliance
	ID      uuid.UUID
	Title   string
	Next    string // what to do
	Label   string // its name in the archive: for those who may read that
	Group   string // keeps its messages apart from those of other concerns with the same ID; may be empty
	Causes  []Cause
}

// JobConcern is a job that has failed, or is held for a person.
func JobConcern(id uuid.UUID, label, operation string, held bool) Concern {
	c := Concern{Trigger: JobFailed, Name: operation, Of: "job", ID: id, Label: label, Title: "archive job " + short(id) + " failed",
		Next: "signalbox jobs explain " + id.String()}
	if held {
		c.Trigger, c.Title = JobHeld, "archive job "+short(id)+" needs a decision"
	}
	return c
}

// DaemonConcern is a daemon that is offline.
func DaemonConcern(id uuid.UUID, label string) Concern {
	return Concern{Trigger: DaemonOffline, Name: id.String(), Of: "daemon", ID: id, Label: label,
		Title: "archive daemon " + short(id) + " is offline", Next: "signalbox daemons show " + id.String()}
}

// TorrentClientConcern is a daemon whose torrent client is down or refuses it.
func TorrentClientConcern(id uuid.UUID, label string) Concern {
	return Concern{Trigger: SystemTrouble, Name: TroubleArchive, Of: "daemon", ID: id, Label: label,
		Title: "archive daemon " + short(id) + " cannot use its torrent client", Next: "signalbox daemons show " + id.String()}
}

// ContentRootConcern is a daemon that does not find a content root where it was.
func ContentRootConcern(id uuid.UUID, label string) Concern {
	c := TorrentClientConcern(id, label)
	c.Title = "archive daemon " + short(id) + " has a content root that is missing or not mounted"
	return c
}

// RouteConcern is a route that does not work.
func RouteConcern(id uuid.UUID, label string) Concern {
	return Concern{Trigger: RouteBroken, Name: id.String(), Of: "route", ID: id, Label: label,
		Title: "archive route " + short(id) + " is broken", Next: "signalbox routes show " + id.String()}
}

// FallBackConcern is a route whose best way is broken, and which works over another.
func FallBackConcern(id uuid.UUID, label string) Concern {
	c := RouteConcern(id, label)
	c.Title = "archive route " + short(id) + " has fallen back to a slower transport"
	return c
}

// BatchConcern is a batch that has finished with failed items.
func BatchConcern(id uuid.UUID, label string) Concern {
	return Concern{Trigger: SystemTrouble, Name: TroubleArchive, Of: "batch", ID: id, Label: label,
		Title: "archive batch " + short(id) + " has failed items", Next: "signalbox batches items " + id.String() + " --state failed"}
}

// PolicyConcern is a policy that cannot be met.
func PolicyConcern(id uuid.UUID, label string) Concern {
	return Concern{Trigger: SystemTrouble, Name: TroubleArchive, Of: "policy", ID: id, Label: label,
		Title: "archive policy " + short(id) + " cannot be met", Next: "signalbox policies show " + id.String()}
}

// HeldRefreshConcern is a policy whose refresh waits for approval.
func HeldRefreshConcern(id uuid.UUID, label string) Concern {
	c := PolicyConcern(id, label)
	c.Group, c.Title = "refresh-", "archive policy "+short(id)+" has held a refresh: check the source before you approve it"
	return c
}

// AlertConcern is what ArchiveTrouble has told of, for the status.
func AlertConcern(job uuid.UUID, label, title string) Concern {
	c := JobConcern(job, label, TroubleArchive, false)
	c.Trigger, c.Title = SystemTrouble, title
	return c
}

// RotConcern is a copy in which a scrub has found rotten files.
func RotConcern(daemon uuid.UUID, label string) Concern {
	return Concern{Trigger: SystemTrouble, Name: TroubleArchive, Of: "daemon", ID: daemon, Label: label,
		Title: "an archived copy has corrupt files", Next: "signalbox copies --verdict rotten"}
}

// AbsenceConcern is content whose last copy is gone from a daemon, or else a copy there that is gone or lacks files.
func AbsenceConcern(daemon uuid.UUID, label string, lost, onlyInTrash bool) Concern {
	c := Concern{Trigger: SystemTrouble, Name: TroubleArchive, Of: "daemon", ID: daemon, Label: label, Group: "missing-",
		Title: "a copy in the archive is no longer complete", Next: "signalbox copies --missing"}
	if lost {
		c.Group, c.Title, c.Next = "lost-", "content is lost: its last copy was deleted, or its disk is not mounted", "signalbox copies --verdict lost"
	}
	switch {
	case onlyInTrash && lost:
		c.Group, c.Title = "lost-trash-", "content is lost unless you restore it: it survives only in a trash "+
			"(its last copy was deleted, or its disk is not mounted)"
	case onlyInTrash:
		c.Group, c.Title = "missing-trash-", c.Title+": the whole content survives only in a trash, from which you can restore it"
	}
	return c
}

// TroubleConcern is what a Probe has found, for the status.
func TroubleConcern(name, text string) Concern {
	return Concern{Trigger: SystemTrouble, Name: name, Title: troubleTitles[name], Next: text}
}

func short(id uuid.UUID) string { return human.ShortID(id.String()) }

// Began collects a concern of the archive for every project that has a rule about it, in the transaction that stores its
// cause.
func (s *Service) Began(tx *store.Tx, c Concern) error {
	return s.Collect(tx, Occurrence{Trigger: c.Trigger, Name: c.Name, GroupKey: c.Group + c.ID.String(), Title: c.Title,
		Detail: "`" + c.Next + "` shows details.", At: tx.Now(), Links: map[string]string{c.Of + "_id": c.ID.String()},
		Label: c.Label, Causes: c.Causes})
}

// ArchiveTrouble collects a trouble of an archive job for every project that has a rule about it, in the transaction that
// stores its cause.
func (s *Service) ArchiveTrouble(tx *store.Tx, job uuid.UUID, alert, title, text string) error {
	return s.Collect(tx, Occurrence{Trigger: SystemTrouble, Name: TroubleArchive, GroupKey: alert,
		Title: "Signalbox: " + title, Detail: text, At: tx.Now(),
		Links: map[string]string{"trouble": TroubleArchive, "alert": alert, "job_id": job.String()}})
}
